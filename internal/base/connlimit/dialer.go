package connlimit

import (
	"context"
	"fmt"
	"net"
	"sync"
)

// Dialer limits the connections that a part of the process has open to others.
type Dialer struct {
	net.Dialer
	open chan struct{} // has a value for each connection
}

// NewDialer returns a Dialer for at most max connections.
func NewDialer(max int, d net.Dialer) *Dialer { return &Dialer{d, make(chan struct{}, max)} }

// DialContext is like that of net.Dialer. It fails at once at the limit.
func (d *Dialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	select {
	case d.open <- struct{}{}:
	default:
		return nil, fmt.Errorf("all %d connections that the limit of open files leaves for this are in use; "+
			"raise it (ulimit -n, LimitNOFILE=)", cap(d.open))
	}
	leave := sync.OnceFunc(func() { <-d.open })
	c, err := d.Dialer.DialContext(ctx, network, addr)
	if err != nil {
		leave()
		return nil, err
	}
	return &conn{Conn: c, leave: leave}, nil
}
