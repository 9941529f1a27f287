// Package testport reserves ports for tests. A port that was only free a moment ago can go to any other listener or
// connection before its server starts, or while that is down.
package testport

import (
	"net/netip"
	"testing"

	"klamm/internal/base/tcpport"
)

// Host is the address of all ports.
const Host = "127.0.0.1"

// Address returns a loopback address that is reserved until the test ends.
func Address(t testing.TB) string {
	t.Helper()
	p, err := Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Release)
	return p.Addr
}

// Number is like Address, but returns only the port.
func Number(t testing.TB) uint16 {
	t.Helper()
	return netip.MustParseAddrPort(Address(t)).Port()
}

// Port is a free port that stays reserved while its server is down.
type Port = tcpport.Reserved

// Reserve returns a port that no other socket has.
func Reserve() (*Port, error) { return tcpport.Reserve() }
