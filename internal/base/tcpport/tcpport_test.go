package tcpport

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// With SO_REUSEPORT, Linux also lets two programs bind one port.
func TestAPortThatAnotherProgramHasIsRefused(t *testing.T) {
	sharing := &net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		reuse := func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) }
		return errors.Join(c.Control(reuse), err)
	}}
	reserved, err := Reserve()
	if err != nil {
		t.Fatal(err)
	}
	defer reserved.Release()
	addr := reserved.Addr
	other, err := listenIfSilent(t.Context(), sharing, "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	_, port, _ := net.SplitHostPort(addr)
	for _, addr := range []string{addr, ":" + port} {
		if _, err := listenIfSilent(t.Context(), sharing, "tcp", addr); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("%s: %v", addr, err)
		}
	}
}
