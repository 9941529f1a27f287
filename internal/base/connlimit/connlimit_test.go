package connlimit

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"testing"
)

func TestOneAddressCannotTakeAllConnections(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { _, _ = rw.Write([]byte("ok")) })}
	go func() { _ = srv.Serve(New(inner, 20, 10)) }()
	defer srv.Close()
	dial := func(from string) net.Conn {
		c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).Dial("tcp", inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	answers := func(c net.Conn) bool {
		_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		n, _ := c.Read(make([]byte, 100))
		return n > 0
	}
	var held []net.Conn
	for range 10 {
		c := dial("127.0.0.1")
		if !answers(c) {
			t.Fatalf("connection %d is not served", len(held)+1)
		}
		held = append(held, c)
	}
	if answers(dial("127.0.0.1")) {
		t.Error("a connection beyond the limit is served")
	}
	if runtime.GOOS == "linux" && !answers(dial("127.0.0.2")) { // macOS has only one such address
		t.Error("another address is not served")
	}
	_ = held[0].Close()
	for !answers(dial("127.0.0.1")) { // until the server has seen the end of the first
	}
}

func TestOneIPv6NetworkCannotTakeAllConnections(t *testing.T) {
	l := New(nil, 20, 10)
	for i := range 20 {
		l.enter(fmt.Sprintf("2001:db8::%x", i))
	}
	if !l.enter("2001:db8:0:1::1") {
		t.Error("another network is not served")
	}
}

func TestNetworksOfHosts(t *testing.T) {
	for host, want := range map[string]string{
		"192.0.2.1": "192.0.2.1", "::ffff:192.0.2.1": "::ffff:192.0.2.1", "64:ff9b::c000:201": "64:ff9b::c000:201", "pipe": "pipe",
		"2001:db8:1:2:3:4:5:6": "2001:db8:1:2::/64", "fe80::1%eth0": "fe80::/64",
	} {
		if got := Network(host); got != want {
			t.Errorf("the network of %s is %s, want %s", host, got, want)
		}
	}
}
