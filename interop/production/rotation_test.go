//go:build interop

package production

import (
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/security/certs"
	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/provision"
)

// startInitialized starts the machines with the folders of "klamm cluster init". Their CA is that of the company.
func startInitialized(t *testing.T) *cluster {
	c := newCluster(t)
	hosts := fmt.Sprintf("kafka1.%s,kafka2.%[1]s,kafka3.%[1]s", c.Domain)
	c.run(fmt.Sprintf("cluster init prod --hosts %s --ca %s --ca-key %s", hosts, c.CA.CertFile, c.CA.KeyFile))
	c.copyToBrokers("*")
	for _, m := range c.Machines {
		c.must(os.Symlink(m.Volume.Path, filepath.Join(m.Dir, "data")))
		m.Settings = []string{c.shell("cat prod/" + m.HostName + "/server.properties")}
		m.Launch()
	}
	for _, m := range c.Machines {
		m.AwaitInSync()
	}
	c.run("user password admin --command-config prod/admin.properties") // no restart may take it back
	c.admit()
	return c
}

func (c *cluster) copyToBrokers(files string) {
	c.Helper()
	for _, m := range c.Machines {
		c.shell(fmt.Sprintf("cp prod/%s/%s '%s'", m.HostName, files, m.Dir))
	}
}

// deploy copies the certificates, and waits until the listeners have exactly those.
func (c *cluster) deploy() {
	c.Helper()
	c.copyToBrokers("*.pem")
	inMetrics := regexp.MustCompile(`(?m)^klamm_certificate_expiry.*serial="(\w+)".*use="listener`)
	for _, m := range c.Machines {
		want := map[string]bool{}
		found, err := certs.Trusted(&config.TLS{Trusted: c.shell("cat prod/" + m.HostName + "/*.pem")}, nil)
		c.must(err)
		for _, cert := range found {
			want[cert.SerialNumber.Text(16)] = true
		}
		m.Await("it uses the new files", func() (bool, string) {
			_, metrics := m.Get("/metrics")
			got := map[string]bool{}
			for _, match := range inMetrics.FindAllStringSubmatch(metrics, -1) {
				got[match[1]] = true
			}
			return maps.Equal(got, want), fmt.Sprint(got, want)
		})
	}
}

// renew issues certificates of the company's CA, and waits until the cluster has recovered with them.
func (c *cluster) renew() {
	c.Helper()
	c.run("cluster init prod --renew --ca-key " + c.CA.KeyFile)
	c.deploy()
	c.await("doctor --pause 100ms", "Nothing found")
}

// renewFor issues certificates with a life for which the command has no option. They began an hour ago.
func (c *cluster) renewFor(life time.Duration) {
	c.Helper()
	dir := filepath.Join(c.operator.Dir, "prod")
	plan, err := provision.NewPlan(provision.Options{Dir: dir, Renew: true, Life: life, CAKey: c.CA.KeyFile})
	c.must(err)
	c.must(provision.Write(dir, plan.Files))
}

// restartInPlace makes a broker and the others open new connections.
func (c *cluster) restartInPlace(m *testcluster.Machine) {
	c.Helper()
	c.await(fmt.Sprint("broker can-stop ", slices.Index(c.Machines, m)+1), "")
	m.Stop()
	m.Launch()
	m.AwaitInSync()
}

func TestExpiringCertificatesOfACompanyAreRenewedUnderLoad(t *testing.T) {
	t.Parallel()
	c := startInitialized(t)
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	stop := f.keepWriting(1, 200*time.Millisecond)
	c.renewFor(15 * time.Minute)
	c.copyToBrokers("*.pem")
	c.awaitFinding("certificate-expires [broker 3]", "for etcd expires", "for web expires", "for listener CLIENT expires")
	c.await("cluster health", "")
	c.renew()
	c.restartInPlace(c.Machines[2])
	stop()
	f.verify()

	browser := testcluster.NewBrowser(t, "https://"+c.Machines[0].HostName+":8080", c.CA.Client())
	browser.SignIn(testcluster.Admin, testcluster.Password)
	browser.Await("/topics", "shop.orders")
}

func TestAClusterRecoversFromExpiredCertificates(t *testing.T) {
	t.Parallel()
	c := startInitialized(t)
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	f.write(2)
	f.flush()
	leader := c.etcdLeader()
	c.renewFor(10 * time.Second)
	c.copyToBrokers("peer.pem")
	c.awaitFinding("certificate-expired [broker 1]", "certificate-expired [broker 3]", "for etcd expired")
	c.refuses("broker can-stop 3", "It might not rejoin")
	restart := func(m *testcluster.Machine) { // against that advice
		m.Kill()
		m.Launch()
		c.awaitPage(m.Web+"/readyz", "for etcd expired on", "needs no restart")
	}
	// Sessions are renewed at etcd's leader. A broker that cannot connect to the next one loses its metadata.
	restart(c.Machines[leader])
	others := slices.Delete(slices.Clone(c.Machines), leader, leader+1)
	for _, m := range others {
		c.awaitDoctorAt(m, "TLS with member|is not ready: .* expired on")
	}
	restart(others[1])
	c.copyToBrokers("server.pem")
	c.awaitDoctorAt(others[0], "renew the certificate")

	c.renew()
	f.writers[0] = c.franzWriter()
	f.write(2)
	f.verify()
}

// etcdLeader returns the index of the machine whose member leads.
func (c *cluster) etcdLeader() (index int) {
	c.Helper()
	testcluster.Await(c, "etcd has a leader", func() (bool, string) {
		out, _ := c.try("cluster members")
		index = slices.IndexFunc(c.Machines, func(m *testcluster.Machine) bool {
			return regexp.MustCompile(regexp.QuoteMeta(m.HostName) + `:2380\s+leader`).MatchString(out)
		})
		return index >= 0, out
	})
	return index
}

func (c *cluster) awaitDoctorAt(m *testcluster.Machine, pattern string) {
	c.Helper()
	testcluster.Await(c, "the doctor says "+pattern, func() (bool, string) {
		out, _ := c.try("doctor --pause 100ms --timeout 10s --command-config " + c.adminConfig + " -b " + m.Addr)
		c.Log(out)
		return regexp.MustCompile(pattern).MatchString(out), out
	})
}

func brokerLogin(user, password string) string {
	return fmt.Sprintf("listener.name.client.scram-sha-512.sasl.jaas.config="+
		"org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password)
}

func TestTheBrokersPasswordIsReplacedUnderLoad(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "inter.broker.listener.name=CLIENT", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
		brokerLogin("broker", "old"))
	for _, m := range c.Machines {
		m.Set("ssl.truststore.location="+c.CA.CertFile,
			"super.users=User:admin;User:broker;User:broker2;User:CN="+c.Machines[0].HostName)
	}
	c.start()
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	stop := f.keepWriting(1, 200*time.Millisecond)
	c.refuses("user create broker", "would lock out brokers 1,2,3")
	c.shell("echo old | klamm user create broker")
	c.refuses("user password broker", "would lock out")

	steps := manual.Examples(t, "guide/certificates.md", "The brokers' password")
	c.shell("echo new | " + steps[0].Command)
	for _, m := range c.Machines {
		c.refuses("user delete broker --yes", "would lock out")
		m.Set(brokerLogin("broker2", "new"))
		c.restartInPlace(m)
		c.refuses("user delete broker2 --yes", "would lock out")
	}
	c.shell(steps[1].Command)
	c.restartInPlace(c.Machines[0])
	stop()
	f.verify()

	last := c.Machines[2]
	last.Stop()
	last.Set(brokerLogin("broker2", "old"))
	last.Launch()
	c.awaitFinding("broker-password-stale [broker 3]")
	c.refuses("broker can-stop 1", "stale password")
}

func TestProbesHaveTheLastError(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "super.users=User:admin")
	first, second := c.Machines[0], c.Machines[1]
	readyz := func(m *testcluster.Machine) string { return fmt.Sprintf("http://%s:8080/readyz", m.Host.IP) }
	for _, m := range c.Machines[:2] {
		m.Set("etcd.cluster=1@" + first.HostName + ":2380")
		m.Launch()
	}
	c.awaitPage(readyz(first), "User:CN="+first.HostName+" is not in super.users")
	second.Kill()
	second.Launch() // its first error may be from before the member has listened
	c.awaitPage(readyz(second), "tls: bad certificate", "etcd.tls.allowed.names")

	first.Kill()
	first.Set("listener.name.broker.ssl.truststore.location=" + testcluster.NewCA(t).CertFile)
	first.Launch()
	c.awaitPage(readyz(first), "cannot connect to itself", "unknown authority")
}

func TestNoChangeOfACLsOrCertificatesLocksTheBrokersOut(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "super.users=User:admin", "allow.everyone.if.no.acl.found=true",
		"listener.name.broker.ssl.principal.mapping.rules=RULE:^CN=kafka.*$/broker/,DEFAULT")
	c.refuses("acl allow mira describe cluster -y", "User:broker would lose CLUSTER_ACTION")
	c.run("acl allow broker cluster-action cluster -y")
	c.run("acl allow mira describe cluster -y")
	c.awaitOnAll("acl list", c.adminConfig, "mira")
	c.refuses("acl remove broker cluster-action cluster -y", "would lock the brokers out")

	m := c.Machines[0]
	serverOnly := &x509.Certificate{DNSNames: []string{m.HostName}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for reason, next := range map[string]testcluster.Certificate{
		"unknown authority":     testcluster.NewCA(t).Issue(m.HostName, m.HostName),
		"valid for other.test":  c.CA.Issue(m.HostName, "other.test"),
		"is not in super.users": c.CA.Issue("other", m.HostName),
		"key usage":             c.CA.Sign(serverOnly),
	} {
		c.refuses("config set broker/1 -y listener.name.broker.ssl.keystore.location="+next.KeyStore, reason)
	}
	c.must(os.Rename(c.CA.Issue("other", m.HostName).KeyStore, m.Certificate.KeyStore))
	c.awaitFinding("task-failing", "would lock the brokers out")
	c.run("acl allow CN=other cluster-action cluster -y") // the file does not change again
	c.await("doctor --pause 100ms", "Nothing found")
}
