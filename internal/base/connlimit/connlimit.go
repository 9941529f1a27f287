// Package connlimit limits the connections to listeners whose clients do not log in, or log in late.
package connlimit

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"time"
)

// Listener closes connections beyond its limits at once, so that they do not use up the open files of the process.
type Listener struct {
	net.Listener
	max, perAddress int

	mu        sync.Mutex
	total     int
	byAddress map[string]int
	byNetwork map[string]int
}

// New returns a listener that has at most max connections open, and at most perAddress of them from one address.
// A Network may have three quarters of max, because all machines of a cluster can be in one.
func New(l net.Listener, max, perAddress int) *Listener {
	return &Listener{Listener: l, max: max, perAddress: perAddress, byAddress: map[string]int{}, byNetwork: map[string]int{}}
}

// acceptPause is the wait for a free file.
const acceptPause = 50 * time.Millisecond

// IsCrowded reports whether more than half of the connections are open.
func (l *Listener) IsCrowded() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total > l.max/2
}

// Accept returns the next connection that is within the limits.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) { // callers would repeat at once, or give up
			time.Sleep(acceptPause)
			continue
		} else if err != nil {
			return nil, err
		}
		host := c.RemoteAddr().String()
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		if l.enter(host) {
			return &conn{Conn: c, leave: sync.OnceFunc(func() { l.leave(host) })}, nil
		}
		_ = c.Close()
	}
}

func (l *Listener) enter(host string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	network := Network(host)
	if l.total >= l.max || l.byAddress[host] >= l.perAddress || l.byNetwork[network] >= max(l.perAddress, l.max*3/4) {
		return false
	}
	l.total++
	l.byAddress[host]++
	l.byNetwork[network]++
	return true
}

func (l *Listener) leave(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	Uncount(l.byAddress, host)
	Uncount(l.byNetwork, Network(host))
}

// Uncount subtracts one from the count of a key, and removes the key at 0.
func Uncount(counts map[string]int, key string) {
	if counts[key]--; counts[key] == 0 {
		delete(counts, key)
	}
}

type conn struct {
	net.Conn
	leave func()
}

// Close closes the connection and frees its place.
func (c *conn) Close() error {
	defer c.leave()
	return c.Conn.Close()
}
