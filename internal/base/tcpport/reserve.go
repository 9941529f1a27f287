package tcpport

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
)

const loopback = "127.0.0.1"

// Reserved is a free port that stays reserved while its server is down. The socket is bound but does not listen. So
// connections are refused, and Linux gives the port to nobody who asks for any free one.
type Reserved struct {
	Addr   string // host:port
	socket int    // -1 after Release
}

// Reserve returns a port of 127.0.0.1 that no other socket has.
func Reserve() (*Reserved, error) {
	syscall.ForkLock.RLock()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(socket)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	p := &Reserved{socket: socket}
	if p.Addr, err = bindAny(socket); err != nil {
		p.Release()
		return nil, fmt.Errorf("reserve a port of %s: %w", loopback, err)
	}
	if runtime.GOOS != "linux" { // other systems do not let the server share the port
		p.Release()
	}
	return p, nil
}

func bindAny(socket int) (addr string, err error) {
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return "", err
	}
	// Only after the choice, so that the port is not one that another socket with this option has.
	if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return "", err
	}
	bound, err := syscall.Getsockname(socket)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(loopback, ":", bound.(*syscall.SockaddrInet4).Port), nil
}

// Release ends the reservation. It may be called twice, and for nil.
func (p *Reserved) Release() {
	if p != nil && p.socket >= 0 {
		_ = syscall.Close(p.socket) // it has no data
		p.socket = -1
	}
}
