package testport

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestAPortStaysReservedBetweenItsServers(t *testing.T) {
	addr := Address(t)
	local, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
		if _, err := net.Dial("tcp", addr); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a connection to the port: %v", err)
		}
		if _, err := net.DialTCP("tcp", local, local); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a connection from the port: %v", err)
		}
	}
}
