package testcluster

import (
	"fmt"
	"net/netip"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// Network is a switch with hosts, each in its own network namespace. The test has an address in it, too. Nothing of it
// outlasts the test's process. It needs Linux and root.
type Network struct {
	t      testing.TB
	subnet byte // the third byte of 198.18.0.0/16, which is reserved for tests (RFC 2544)
	last   byte // the fourth byte of the latest address
	bridge namespace
	hosts  []*Host
}

// Host is a machine of a network.
type Host struct {
	IP      netip.Addr
	network *Network
	space   namespace
	port    string // its interface at the switch
}

// namespace is the command that runs its arguments in a namespace; nil for that of the test.
type namespace []string

// newNamespace starts a process that holds a network and a host name until its input is closed.
func newNamespace(t testing.TB) (space namespace, pid string) {
	t.Helper()
	cmd := exec.Command("unshare", "--net", "--uts", "sh", "-c", "echo; exec cat")
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
	})
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal("unshare cannot create a network namespace: run this test as root")
	}
	pid = strconv.Itoa(cmd.Process.Pid)
	return namespace{"nsenter", "--target", pid, "--net", "--uts"}, pid
}

func (s namespace) run(input string, args ...string) error {
	args = append(s[:len(s):len(s)], args...)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %q: %w: %s", strings.Join(args, " "), input, err, out)
	}
	return nil
}

func (s namespace) ip(commands ...string) error {
	return s.run(strings.Join(commands, "\n")+"\n", "ip", "-batch", "-")
}

// NewNetwork returns a network without hosts.
func NewNetwork(t testing.TB) *Network {
	t.Helper()
	var own namespace
	bridge, pid := newNamespace(t)
	n := &Network{t: t, bridge: bridge}
	// The name of the test's interface reserves the subnet, also against other processes.
	var link string
	for {
		n.subnet++
		link = fmt.Sprint("klamm", n.subnet)
		err := own.ip("link add " + link + " type veth peer name uplink netns " + pid)
		if err == nil {
			break
		}
		if n.subnet == 255 {
			t.Fatal(err)
		}
	}
	must(t, bridge.ip("link add br0 up type bridge", "link set uplink master br0 up"))
	must(t, own.ip(fmt.Sprintf("addr add %s/24 dev %s", n.Gateway(), link), "link set "+link+" up"))
	return n
}

// Gateway returns the address of the test.
func (n *Network) Gateway() netip.Addr { return netip.AddrFrom4([4]byte{198, 18, n.subnet, 254}) }

// AddHost plugs a new host into the switch.
func (n *Network) AddHost() *Host {
	n.t.Helper()
	space, pid := newNamespace(n.t)
	h := &Host{network: n, space: space, port: fmt.Sprint("port", len(n.hosts))}
	n.hosts = append(n.hosts, h)
	must(n.t, n.bridge.ip("link add "+h.port+" up master br0 type veth peer name eth0 netns "+pid))
	must(n.t, space.ip("link set lo up", "link set eth0 up"))
	h.ChangeIP()
	return h
}

// Enter returns the value of Node.Enter for this host.
func (h *Host) Enter() []string { return h.space }

// SetName sets the kernel's host name.
func (h *Host) SetName(name string) {
	h.network.t.Helper()
	must(h.network.t, h.space.run("", "hostname", name))
}

// ChangeIP gives the host an address that no host has had. Packets to the old one get no response.
func (h *Host) ChangeIP() {
	n := h.network
	n.t.Helper()
	n.last++
	h.IP = netip.AddrFrom4([4]byte{198, 18, n.subnet, n.last})
	if h.IP == n.Gateway() {
		n.t.Fatal("the network has no more addresses")
	}
	must(n.t, h.space.ip("addr flush dev eth0", fmt.Sprintf("addr add %s/24 dev eth0", h.IP)))
}

// Drop drops the packets from this host to another. Neither gets an error.
func (h *Host) Drop(to *Host) {
	const nobody = "02:00:00:00:00:99" // a link-layer address without an interface
	h.network.t.Helper()
	must(h.network.t, h.space.ip(fmt.Sprintf("neigh replace %s lladdr %s nud permanent dev eth0", to.IP, nobody)))
}

// Heal reverts Drop from and to this host.
func (h *Host) Heal() {
	h.network.t.Helper()
	for _, other := range h.network.hosts {
		must(h.network.t, h.space.ip(fmt.Sprintf("neigh flush to %s nud permanent", other.IP)))
		must(h.network.t, other.space.ip(fmt.Sprintf("neigh flush to %s nud permanent", h.IP)))
	}
}

// Unplug pulls the host's cable.
func (h *Host) Unplug() {
	h.network.t.Helper()
	must(h.network.t, h.network.bridge.ip("link set "+h.port+" down"))
}

// Plug reverts Unplug.
func (h *Host) Plug() {
	h.network.t.Helper()
	must(h.network.t, h.network.bridge.ip("link set "+h.port+" up"))
}
