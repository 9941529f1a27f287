package testcluster

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// MainProduction is the TestMain of a package that uses Production.
func MainProduction(m *testing.M) {
	MainIsolated(m, func() error {
		conn, err := net.ListenPacket("udp4", ":53")
		if err != nil {
			return err
		}
		go names.serve(conn)
		// The file must outlast the tests, because nothing can be mounted on a deleted one.
		file, err := writeNew(os.Getenv(isolatedVariable), "resolv.conf", "nameserver 127.0.0.1\n")
		if err != nil {
			return err
		}
		return syscall.Mount(file, "/etc/resolv.conf", "", syscall.MS_BIND, "")
	})
}

// Production is three brokers under the conditions of a real cluster:
//
//   - Each has a host with a name, its own certificate of a private CA, and a small ext4 volume.
//   - Each gets a new address at each restart, behind a name server that caches.
//   - Clients use TLS and SCRAM, and need ACLs. Brokers and their etcd members use certificates.
//   - The environment names an HTTP proxy, which fails the test if brokers use it among each other.
type Production struct {
	Machines []*Machine // the broker's id is the index plus one
	Domain   string
	CA       *CA
	Proxy    *Proxy
	// TTL is the time for which the name server keeps returning an old address.
	TTL time.Duration

	t testing.TB
}

// Machine is a broker of Production. Its Addr is that of the listener CLIENT.
type Machine struct {
	*Broker
	Host        *Host
	HostName    string // the full name
	Certificate Certificate
	Volume      *Disk // has the log dir and etcd's data

	cluster *Production
}

// The properties of Production.
const (
	Admin       = "admin" // a super user
	Password    = "correct horse"
	VolumeBytes = 1 << 30
)

var lastDomain atomic.Int32

// NewProduction prepares the brokers, with more settings.
func NewProduction(t testing.TB, settings ...string) *Production {
	t.Helper()
	if os.Getenv(isolatedVariable) == "" {
		t.Fatal("TestMain must call MainProduction")
	}
	network := NewNetwork(t)
	p := &Production{t: t, CA: NewCA(t), Proxy: StartProxy(t, network.Gateway()), TTL: 3 * time.Second}
	p.Domain = fmt.Sprintf("site%d.test", lastDomain.Add(1))
	members, superUsers := []string{}, []string{"User:" + Admin}
	for id := 1; id <= 3; id++ {
		m := p.newMachine(network, id)
		p.Machines = append(p.Machines, m)
		members = append(members, fmt.Sprintf("%d@%s:2380", id, m.HostName))
		superUsers = append(superUsers, "User:CN="+m.HostName)
	}
	for _, m := range p.Machines {
		m.Set("etcd.cluster="+strings.Join(members, ","), "super.users="+strings.Join(superUsers, ";"))
		m.Set(settings...)
	}
	return p
}

// withOwnFiles runs its arguments with the files of name resolution that the directory $0 has.
const withOwnFiles = `mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/resolv.conf" /etc/resolv.conf && exec "$@"`

func (p *Production) newMachine(network *Network, id int) *Machine {
	name := fmt.Sprint("kafka", id)
	m := &Machine{Broker: NewBroker(p.t), Host: network.AddHost(), HostName: name + "." + p.Domain, cluster: p}
	m.Addr, m.Certificate, m.Env = m.HostName+":9092", p.CA.Issue(m.HostName, m.HostName), p.Proxy.Env()
	m.Enter = slices.Concat(m.Host.Enter(), []string{"unshare", "--mount", "sh", "-c", withOwnFiles, m.Dir})
	m.Host.SetName(name)
	m.Write("resolv.conf", fmt.Sprint("nameserver ", network.Gateway()), "search "+p.Domain)
	m.announce()
	m.Volume = NewExt4(p.t, filepath.Join(m.Dir, "volume"), VolumeBytes)
	m.Settings = []string{
		fmt.Sprint("broker.id=", id),
		"log.dirs=" + filepath.Join(m.Volume.Path, "log"),
		"etcd.data.dir=" + filepath.Join(m.Volume.Path, "etcd"),
		"listeners=CLIENT://:9092,BROKER://:9093",
		"listener.security.protocol.map=CLIENT:SASL_SSL,BROKER:SSL",
		"inter.broker.listener.name=BROKER",
		"sasl.enabled.mechanisms=SCRAM-SHA-512",
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + m.Certificate.KeyStore,
		"listener.name.broker.ssl.truststore.type=PEM",
		"listener.name.broker.ssl.truststore.location=" + p.CA.CertFile,
		"listener.name.broker.ssl.client.auth=required",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
		"etcd.tls.ca=" + p.CA.CertFile,
		"etcd.tls.cert=" + m.Certificate.CertFile,
		"etcd.tls.key=" + m.Certificate.KeyFile,
		"web.listen=0.0.0.0:8080",
		"web.tls.cert=" + m.Certificate.CertFile,
		"web.tls.key=" + m.Certificate.KeyFile,
		"default.replication.factor=3",
		"min.insync.replicas=2",
		"auto.create.topics.enable=false",
		"group.initial.rebalance.delay.ms=0",
	}
	return m
}

// announce publishes the host's address. Like a pod, the host itself knows it at once.
func (m *Machine) announce() {
	short, _, _ := strings.Cut(m.HostName, ".")
	m.Write("hosts", "127.0.0.1 localhost", fmt.Sprint(m.Host.IP, " ", m.HostName, " ", short))
	names.set(m.HostName, m.Host.IP, m.cluster.TTL)
}

// Start starts all brokers for the first time, and creates the user Admin.
func (p *Production) Start() {
	p.t.Helper()
	for _, m := range p.Machines {
		m.Launch()
	}
	for _, m := range p.Machines {
		m.AwaitInSync()
	}
	first := p.Machines[0]
	asBroker := first.Write("broker.properties", "security.protocol=SSL", "ssl.truststore.location="+p.CA.CertFile,
		"ssl.keystore.location="+first.Certificate.KeyStore)
	cmd := first.Command(Binary(), "user", "create", Admin, "-b", first.HostName+":9093", "--command-config", asBroker)
	cmd.Stdin = strings.NewReader(Password)
	if out, err := cmd.CombinedOutput(); err != nil {
		p.t.Fatalf("create the user %s: %v\n%s", Admin, err, out)
	}
}

// Addrs returns the addresses for clients.
func (p *Production) Addrs() (addrs []string) {
	for _, m := range p.Machines {
		addrs = append(addrs, m.Addr)
	}
	return addrs
}

// ClientConfig writes Kafka's client properties for a user with Password, and returns their path.
func (p *Production) ClientConfig(user string) string {
	p.t.Helper()
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
	return NewNode(p.t, user).Write("client.properties",
		"bootstrap.servers="+strings.Join(p.Addrs(), ","), "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
		fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%q;", module, user, Password),
		"ssl.truststore.type=PEM", "ssl.truststore.location="+p.CA.CertFile)
}

// FlushNames empties the cache of the name server.
func (p *Production) FlushNames() {
	for _, m := range p.Machines {
		names.set(m.HostName, m.Host.IP, 0)
	}
}

// Relaunch starts a broker that has ended at a new address, and does not wait for it.
func (m *Machine) Relaunch() {
	m.t.Helper()
	m.Host.ChangeIP()
	m.announce()
	m.Launch()
}

// AwaitInSync waits until the broker is ready and in the ISRs of its partitions, as a rolling restart does. Then Web is
// valid.
func (m *Machine) AwaitInSync() {
	m.t.Helper()
	must(m.t, m.Ready())
	m.Web = fmt.Sprintf("http://%s:8080", m.Host.IP)
	m.Await("it is in sync", func() (bool, string) {
		status, reason := m.Get("/insyncz")
		return status == http.StatusOK, reason
	})
}
