package node

import (
	"net"
	"strconv"
	"syscall"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/testkit/testcluster"
)

// TestBrokersGiveUpConnectionsAsConfigured connects to a port with a full backlog, where connections are neither
// accepted nor refused.
func TestBrokersGiveUpConnectionsAsConfigured(t *testing.T) {
	cfg, _, err := config.FromProperties(map[string]string{
		"broker.id": "1", "socket.connection.setup.timeout.ms": "50", "socket.connection.setup.timeout.max.ms": "100",
	})
	if err != nil {
		t.Fatal(err)
	}
	b := &entrance{base: &base{cfg: cfg, opts: Options{Machine: Options{}.realMachine()}}}
	b.access = &access{listeners: map[string]*listenerSecurity{"PLAINTEXT": {}}}
	addr := fullPort(t)
	began := time.Now()
	if conn, err := b.dialer("PLAINTEXT")(t.Context(), addr); err == nil {
		_ = conn.Close()
		t.Fatal("the connection was made")
	}
	took := time.Since(began)
	if took < 50*time.Millisecond {
		t.Errorf("given up after %v", took)
	}
	testcluster.Promise(t, "giving up", took, 5*time.Second)
}

// fullPort listens without accepting connections, and fills the backlog.
func fullPort(t *testing.T) string {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	name, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(name.(*syscall.SockaddrInet4).Port))
	for {
		conn, err := net.DialTimeout("tcp", addr, 200*time.Millisecond)
		if err != nil {
			return addr
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
}
