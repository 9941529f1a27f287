// Package tcpport opens a port only if no other program has it.
//
// macOS lets one program bind 127.0.0.1:8080 and another *:8080. The first then gets the local clients of both.
package tcpport

import (
	"context"
	"net"
	"runtime"
	"syscall"
	"time"
)

// Listen is net.Listen. Its error for a port that another program has is syscall.EADDRINUSE.
func Listen(ctx context.Context, network, addr string) (net.Listener, error) {
	if runtime.GOOS == "linux" { // the system refuses it, and a service mesh may accept connections to any port
		return (&net.ListenConfig{}).Listen(ctx, network, addr)
	}
	return listenIfSilent(ctx, &net.ListenConfig{}, network, addr)
}

func listenIfSilent(ctx context.Context, lc *net.ListenConfig, network, addr string) (net.Listener, error) {
	local, err := net.ResolveTCPAddr(network, addr)
	if err != nil {
		return nil, err
	}
	if local.IP == nil || local.IP.IsUnspecified() {
		local.IP = net.IPv4(127, 0, 0, 1)
	}
	if local.Port != 0 && local.IP.IsLoopback() {
		if conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", local.String()); err == nil {
			_ = conn.Close() // it was only a check
			return nil, &net.OpError{Op: "listen", Net: network, Addr: local, Err: syscall.EADDRINUSE}
		}
	}
	return lc.Listen(ctx, network, addr)
}
