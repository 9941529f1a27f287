//go:build interop

package containers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/yaml"

	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
)

// Each way in which the last release sets up a cluster is upgraded as docs/guide/maintenance.md says.
func TestTheClustersOfTheLastReleaseUpgradeWithoutDowntime(t *testing.T) {
	old := testcluster.Releases[testcluster.LastRelease].Build(t)
	t.Run("cluster init", func(t *testing.T) { upgradeClusterInit(t, old) })
	t.Run("package", func(t *testing.T) { upgradePackage(t, old) })
	t.Run("compose.yaml", func(t *testing.T) { upgradeCompose(t, old) })
	t.Run("chart", func(t *testing.T) { upgradeChart(t, old) })
}

func sourceOf(p testcluster.Program, name string) string {
	return filepath.Join(filepath.Dir(p.Binary()), name)
}

func upgradeClusterInit(t *testing.T, old testcluster.Program) {
	m, dir := newMachines(t, old), filepath.Join(t.TempDir(), "prod")
	m.initCluster(old, dir, machineNames...)
	backup := volume(t)
	for i := range m.specs {
		appendLines(t, m.files[i], "bucket.url=file:///backup")
		m.specs[i].Mounts = append(m.specs[i].Mounts, mount{From: backup, To: "/backup"})
	}
	added := m.upgrade()
	if want := []string{"bucket.without.encryption=true"}; !slices.Equal(added, want) {
		t.Errorf("the check has asked for %q, want %q", added, want)
	}
}

// The operator has done what the comments in the package's file say.
func upgradePackage(t *testing.T, old testcluster.Program) {
	m := newMachines(t, old)
	for i, name := range machineNames {
		dir := volume(t)
		file, err := os.ReadFile(sourceOf(old, "packaging/server.properties"))
		must(t, err)
		text := strings.NewReplacer("broker.id=1", fmt.Sprint("broker.id=", i+1), "PLAINTEXT://127.0.0.1", "PLAINTEXT://0.0.0.0",
			"#advertised.listeners=PLAINTEXT://kafka1", "advertised.listeners=PLAINTEXT://"+name, ".example.net", "",
			"#etcd.cluster", "etcd.cluster", "factor=1", "factor=3", "replicas=1", "replicas=2", "isr=1", "isr=2").Replace(string(file))
		must(t, os.WriteFile(filepath.Join(dir, "server.properties"), []byte(text), 0o644))
		m.install(i, dir)
	}
	if added := m.upgrade(); added != nil {
		t.Errorf("the check has asked for %q", added)
	}
}

// The operator takes the new compose.yaml, and lets compose create one container after the other again.
func upgradeCompose(t *testing.T, old testcluster.Program) {
	m := newMachines(t, old)
	environment := func(file, name string) (env []string) {
		var compose struct {
			Services map[string]struct{ Environment map[string]any }
		}
		text, err := os.ReadFile(file)
		must(t, errors.Join(err, yaml.Unmarshal(text, &compose)))
		for key, value := range compose.Services[name].Environment {
			env = append(env, fmt.Sprint(key, "=", value))
		}
		return env
	}
	for i, name := range machineNames {
		m.specs[i].Env = environment(sourceOf(old, "compose.yaml"), name)
		m.specs[i].Mounts = append(m.specs[i].Mounts, mount{From: volume(t), To: "/data"})
	}
	m.renew = func(s *spec) { s.Env = environment("../../compose.yaml", s.Hostname) }
	if added := m.upgrade(); added != nil {
		t.Errorf("the check has asked for %q", added)
	}
}

func upgradeChart(t *testing.T, old testcluster.Program) {
	k := startKubernetes(t)
	k.startControllers()
	l := k.startKubelet()
	l.images.Store("old", old)
	options := []kgo.Opt{l.dialer(k.createSecrets()), kgo.SeedBrokers("192.0.2.10:30040", "192.0.2.11:30041"),
		kgo.SASL(scram.Auth{User: "app", Pass: `a "secret"`}.AsSha512Mechanism())}
	k.chart = sourceOf(old, "packaging/chart")
	k.mustHelm(everything+"image: old", "install", "klamm", "--wait")
	l.awaitPods(3)
	l.klamm("topic", "create", "orders", "-p", fmt.Sprint(partitions))
	app := startApplication(t, options...)
	k.chart = ""
	k.mustHelm(everything+"image: new", "upgrade", "klamm")
	l.awaitPods(3)
	l.klamm("cluster", "health", "--wait", "--timeout", patience.String())
	app.finish(func() string { return l.klamm("cluster", "version") })
}

var machineNames = []string{"kafka1", "kafka2", "kafka3"}

// machines are three containers that run a broker each.
type machines struct {
	t       *testing.T
	specs   []spec
	boxes   []*container
	files   []string    // server.properties of each, on the host; "" for none
	options []string    // of commands
	trust   *tls.Config // nil without TLS
	login   []kgo.Opt
	renew   func(*spec) // the changes of the upgrade besides the program; may be nil
}

func newMachines(t *testing.T, program testcluster.Program) *machines {
	m, hosts := &machines{t: t, files: make([]string, len(machineNames))}, filepath.Join(t.TempDir(), "hosts")
	text := "127.0.0.1 localhost\n"
	for _, name := range machineNames {
		s := spec{Program: program, Hostname: name, Address: newAddress(), Mounts: []mount{{From: hosts, To: "/etc/hosts"}}}
		m.specs, text = append(m.specs, s), text+s.Address+" "+name+"\n"
	}
	must(t, os.WriteFile(hosts, []byte(text), 0o644))
	return m
}

// install lets a machine run its broker as the package's unit does, with a folder as /etc/klamm.
func (m *machines) install(i int, dir string) {
	s := &m.specs[i]
	s.Command, m.files[i] = []string{"klamm", "serve", "/etc/klamm/server.properties"}, filepath.Join(dir, "server.properties")
	s.Mounts = append(s.Mounts, mount{From: dir, To: "/etc/klamm"}, mount{From: volume(m.t), To: "/var/lib/klamm"})
}

// initCluster runs klamm cluster init for the first machines, and deploys their folders.
func (m *machines) initCluster(program testcluster.Program, dir string, hosts ...string) {
	out, err := exec.Command(program.Binary(), "cluster", "init", dir, "--hosts", strings.Join(hosts, ",")).CombinedOutput()
	m.t.Logf("%s", out)
	must(m.t, errors.Join(err, exec.Command("chown", "-R", fmt.Sprint(imageUser), dir).Run()))
	for i, name := range hosts {
		if m.files[i] == "" {
			m.install(i, filepath.Join(dir, name))
			m.specs[i].Mounts = append(m.specs[i].Mounts, mount{From: dir, To: "/prod"})
		}
	}
	admin, _, err := config.ReadProperties(filepath.Join(dir, "admin.properties"))
	must(m.t, err)
	_, password, _ := strings.Cut(admin["sasl.jaas.config"], `password="`)
	m.login = []kgo.Opt{kgo.SASL(scram.Auth{User: "admin", Pass: strings.TrimSuffix(password, `";`)}.AsSha512Mechanism())}
	m.options, m.trust = []string{"--command-config", "/prod/admin.properties"}, trustOf(m.t, filepath.Join(dir, "ca.pem"))
}

// klamm runs a command against a machine's broker.
func (m *machines) klamm(i int, args ...string) string {
	m.t.Helper()
	command := slices.Concat([]string{"klamm"}, args, m.options, []string{"-b", machineNames[i] + ":9092"})
	out, err := m.boxes[i].exec(m.t.Context(), command...)
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return out
}

// upgraded returns the specification of a machine with this tree's klamm.
func (m *machines) upgraded(i int) spec {
	s := m.specs[i]
	if s.Program = testcluster.Klamm; m.renew != nil {
		m.renew(&s)
	}
	return s
}

// check runs the new release's check beside a machine's broker, and returns the lines that it asks for.
func (m *machines) check(i int) []string {
	s := m.upgraded(i)
	s.Address, s.Command = newAddress(), []string{"klamm", "serve", "--check"}
	if m.files[i] != "" {
		s.Command = append(s.Command, "/etc/klamm/server.properties")
	}
	box := run(m.t, s)
	<-box.ended
	m.t.Log(box.logs())
	_, lines, _ := strings.Cut(box.logs(), "add these lines to the configuration:\n")
	lines, _, _ = strings.Cut(lines, "\nThen ")
	if failed := !box.cmd.ProcessState.Success(); failed != (lines != "") {
		m.t.Fatalf("the check fails: %t, with the lines %q", failed, lines)
	}
	return slices.Collect(strings.FieldsSeq(lines))
}

func (m *machines) clientOptions() []kgo.Opt {
	addresses, trust := map[string]string{}, m.trust
	for _, s := range m.specs {
		addresses[s.Hostname] = s.Address
	}
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, port, _ := net.SplitHostPort(addr)
		addr, d := net.JoinHostPort(addresses[host], port), &net.Dialer{Timeout: 5 * time.Second}
		if trust == nil {
			return d.DialContext(ctx, network, addr)
		}
		return (&tls.Dialer{NetDialer: d, Config: &tls.Config{RootCAs: trust.RootCAs, ServerName: host}}).DialContext(ctx, network, addr)
	}
	return append([]kgo.Opt{kgo.Dialer(dial), kgo.SeedBrokers("kafka1:9092", "kafka2:9092")}, m.login...)
}

// upgrade starts the cluster and an application, and replaces one broker after the other. It returns the lines that the
// files have needed.
func (m *machines) upgrade() (added []string) {
	for _, s := range m.specs {
		m.boxes = append(m.boxes, run(m.t, s))
	}
	for _, box := range m.boxes {
		box.awaitLog(m.t, "is ready after")
	}
	timeout := []string{"--wait", "--timeout", patience.String()}
	m.klamm(0, append([]string{"cluster", "health"}, timeout...)...)
	m.klamm(0, "topic", "create", "orders", "-p", fmt.Sprint(partitions))
	app := startApplication(m.t, m.clientOptions()...)
	for i := range m.specs {
		if added = m.check(i); added != nil {
			appendLines(m.t, m.files[i], added...)
			if more := m.check(i); more != nil {
				m.t.Fatalf("after %q, the check asks for %q", added, more)
			}
		}
	}
	for i := range m.specs {
		m.klamm(i, append([]string{"broker", "can-stop", fmt.Sprint(i + 1)}, timeout...)...)
		if code := m.boxes[i].stop(syscall.SIGTERM); code != 0 {
			m.t.Fatalf("broker %d has ended with %d", i+1, code)
		}
		app.awaitProgress()
		m.boxes[i] = run(m.t, m.upgraded(i))
		m.boxes[i].awaitLog(m.t, "is ready after")
		m.klamm(i, append([]string{"cluster", "health"}, timeout...)...)
	}
	app.finish(func() string { return m.klamm(0, "cluster", "version") })
	return added
}

func appendLines(t *testing.T, path string, lines ...string) {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	must(t, err)
	_, err = fmt.Fprintln(f, strings.Join(lines, "\n"))
	must(t, errors.Join(err, f.Close()))
}

func trustOf(t *testing.T, path string) *tls.Config {
	text, err := os.ReadFile(path)
	must(t, err)
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(text)
	return trust
}

// application writes to the topic orders all the time, and reads it in a group. It ends at its first error, and at a
// record that is not where it was acknowledged.
type application struct {
	t             *testing.T
	admin         *kadm.Client
	written, read atomic.Int64
	stop          context.CancelFunc
	running       context.Context
	parts         *errgroup.Group
}

func startApplication(t *testing.T, options ...kgo.Opt) *application {
	producer := newClient(t, append(slices.Clone(options), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	reader := newClient(t, append(slices.Clone(options), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))...)
	a := &application{t: t, admin: kadm.NewClient(producer)}
	a.running, a.stop = context.WithCancel(t.Context())
	a.parts, a.running = errgroup.WithContext(a.running)
	a.parts.Go(func() error {
		for ; wait.Sleep(a.running, 10*time.Millisecond); a.written.Add(1) {
			n, began := a.written.Load(), time.Now()
			r := &kgo.Record{Topic: "orders", Partition: int32(n % partitions), Value: fmt.Append(nil, n)}
			if err := producer.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				return err
			}
			if took := time.Since(began); took > time.Second {
				testcluster.Promise(t, "the pause of a producer", took, 7*time.Second)
			}
		}
		return nil
	})
	a.parts.Go(func() error {
		next := map[int32]int64{}
		for fetches := reader.PollFetches(a.running); a.running.Err() == nil; fetches = reader.PollFetches(a.running) {
			for _, r := range fetches.Records() {
				if string(r.Value) != fmt.Sprint(r.Offset*partitions+int64(r.Partition)) || r.Offset > next[r.Partition] {
					return fmt.Errorf("partition %d has %s at offset %d, where %d is next", r.Partition, r.Value, r.Offset, next[r.Partition])
				}
				if r.Offset == next[r.Partition] {
					next[r.Partition]++
					a.read.Add(1)
				}
			}
		}
		return nil
	})
	a.awaitProgress()
	return a
}

// awaitProgress waits until each partition has taken a new record, and the group has read it.
func (a *application) awaitProgress() {
	a.t.Helper()
	want := a.written.Load() + 2*partitions
	testcluster.Await(a.t, "the application goes on", func() (bool, string) {
		if a.running.Err() != nil {
			a.t.Fatal(a.parts.Wait())
		}
		return a.read.Load() >= want, fmt.Sprint(a.written.Load(), " records are written, and ", a.read.Load(), " read")
	})
}

// finish checks the upgraded cluster, and ends the application. version returns the output of klamm cluster version.
func (a *application) finish(version func() string) {
	a.t.Helper()
	testcluster.Await(a.t, "the cluster's version rises", func() (bool, string) {
		out := version()
		return strings.Contains(out, fmt.Sprint("has version ", coord.KlammVersion)), out
	})
	a.awaitProgress()
	described, err := a.admin.DescribeTopicConfigs(a.t.Context(), "orders")
	must(a.t, err)
	want := map[string]string{"flush.messages": "1", config.MinISRKey: "2"}
	for _, c := range described[0].Configs {
		if c.MaybeValue() == want[c.Key] {
			delete(want, c.Key)
		}
	}
	if len(want) > 0 {
		a.t.Errorf("the topic lacks %v", want)
	}
	a.stop()
	must(a.t, a.parts.Wait())
}
