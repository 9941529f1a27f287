//go:build interop

package guides

import (
	"bufio"
	"fmt"
	"net"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/tests3"
)

const (
	domain     = ".example.net" // only the test's name server is reachable
	brokerUser = 900
)

// site is what the guides take for granted: machines with the package, ssh, sudo, systemctl, and an S3 server.
type site struct {
	t        *testing.T
	dir      string // has a folder for each host, and bin with the programs
	network  *testcluster.Network
	env      []string           // of all hosts
	proxy    *testcluster.Proxy // leads to the S3 server
	publicCA *testcluster.CA
	hosts    map[string]*host
	calls    chan net.Conn // of systemctl
}

// host is a machine with its own network, /etc and disk. The process of its node is the broker.
type host struct {
	*testcluster.Node
	cable *testcluster.Host
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newSite(t *testing.T) *site {
	s := &site{t: t, dir: t.TempDir(), network: testcluster.NewNetwork(t), hosts: map[string]*host{}}
	must(t, os.CopyFS(s.bin(), os.DirFS("testdata")))
	must(t, exec.Command("cp", testcluster.Binary(), filepath.Join(s.bin(), "klamm")).Run())

	_, endpoint, _ := strings.Cut(tests3.Start(t).URL, "endpoint=")
	s3, err := url.Parse(endpoint)
	must(t, err)
	s.publicCA, s.proxy = testcluster.NewCA(t), testcluster.StartProxy(t, s.network.Gateway())
	s.proxy.Serve("s3"+domain, s.publicCA, httputil.NewSingleHostReverseProxy(s3))
	s.env = append(s.proxy.Env(), "PATH=/opt:/usr/bin:/bin", "STORY_SYSTEMD="+s.listenForSystemctl())
	return s
}

func (s *site) bin() string { return filepath.Join(s.dir, "bin") }

func (s *site) listenForSystemctl() (addr string) {
	l, err := net.Listen("tcp", netip.AddrPortFrom(s.network.Gateway(), 0).String())
	must(s.t, err)
	s.t.Cleanup(func() { _ = l.Close() })
	s.calls = make(chan net.Conn, 1)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			s.calls <- conn
		}
	}()
	return l.Addr().String()
}

// install adds machines on which the package is installed.
func (s *site) install(names ...string) {
	for _, name := range names {
		name += domain
		root := filepath.Join(s.dir, name)
		s.writeFiles(root)
		disk := testcluster.NewExt4(s.t, filepath.Join(root, "lib", "klamm"), testcluster.VolumeBytes)
		must(s.t, os.Chown(disk.Path, brokerUser, brokerUser))

		h := &host{Node: testcluster.NewNode(s.t, name), cable: s.network.AddHost()}
		h.cable.SetName(name)
		h.cable.Publish(name)
		h.Enter = []string{"sh", filepath.Join(root, "enter")}
		mounts := fmt.Sprintf("mount --bind %s /opt && mount --rbind %s/lib /var/lib && mount --bind %[2]s/etc /etc",
			s.bin(), root)
		enter := fmt.Sprintf(`exec %s unshare --mount sh -c '%s && cd / && exec env -i "$@"' sh %s "$@"`,
			strings.Join(h.cable.Enter(), " "), mounts, strings.Join(s.env, " "))
		must(s.t, os.WriteFile(h.Enter[1], []byte(enter), 0o600))
		s.hosts[name] = h
	}
}

func (s *site) writeFiles(root string) {
	example, err := os.ReadFile("../../packaging/server.properties")
	must(s.t, err)
	for name, text := range map[string]string{
		"passwd":      fmt.Sprintf("root:x:0:0::/:\nklamm:x:%d:%[1]d::/var/lib/klamm:\noperator:x:1000:1000::/:", brokerUser),
		"group":       fmt.Sprintf("root:x:0:\nklamm:x:%d:\noperator:x:1000:", brokerUser),
		"hosts":       "127.0.0.1 localhost\n127.0.1.1 " + filepath.Base(root), // as Debian's installer writes it
		"resolv.conf": fmt.Sprint("nameserver ", s.network.Gateway()),

		"ssl/certs/ca-certificates.crt": s.publicCA.CertPEM,
		"klamm/server.properties":       string(example),
	} {
		file := filepath.Join(root, "etc", name)
		must(s.t, os.MkdirAll(filepath.Dir(file), 0o755))
		must(s.t, os.WriteFile(file, []byte(text+"\n"), 0o644))
	}
	must(s.t, os.Mkdir(filepath.Join(root, "lib"), 0o755))
}

// systemctl serves one call of the stand-in.
func (s *site) systemctl(conn net.Conn) {
	defer conn.Close()
	line, err := bufio.NewReader(conn).ReadString('\n')
	must(s.t, err)
	name, command, _ := strings.Cut(strings.TrimSpace(line), " ")
	stops := slices.Contains([]string{"restart klamm", "disable --now klamm"}, command)
	starts := slices.Contains([]string{"restart klamm", "enable --now klamm"}, command)
	if !stops && !starts {
		s.t.Fatalf("the test does not know systemctl %s", command)
	}
	h := s.hosts[name]
	if stops && h.Stop() != 0 {
		s.t.Errorf("%s has stopped with %v", name, h.Cmd.ProcessState)
	}
	if starts && !h.Running() {
		s.start(h)
	}
	fmt.Fprintln(conn, "done")
}

// start returns as early as systemd would: when the broker has notified it.
func (s *site) start(h *host) {
	socket := filepath.Join(s.dir, h.Name, "lib", "notify")
	notifications, err := net.ListenPacket("unixgram", socket)
	must(s.t, err)
	defer os.Remove(socket)
	defer notifications.Close()
	must(s.t, os.Chown(socket, brokerUser, brokerUser))
	h.Exec("NOTIFY_SOCKET=/var/lib/notify", "sudo", "-u", "klamm", "klamm", "serve", "/etc/klamm/server.properties")
	h.Await("it notifies systemd", func() (bool, string) {
		must(s.t, notifications.SetReadDeadline(time.Now().Add(time.Second)))
		text := make([]byte, 1024)
		n, _, err := notifications.ReadFrom(text)
		return strings.Contains(string(text[:max(n, 0)]), "READY=1"), fmt.Sprint(err)
	})
}

// lose takes machines away at the same moment, with their disks.
func (s *site) lose(names ...string) {
	for _, name := range names {
		s.hosts[name+domain].Freeze()
	}
	for _, name := range names {
		h := s.hosts[name+domain]
		h.cable.Unplug()
		h.Kill()
		must(s.t, os.Remove(h.Enter[1]))
		delete(s.hosts, h.Name)
	}
}
