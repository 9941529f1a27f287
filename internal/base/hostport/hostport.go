// Package hostport reads addresses as Java programs do. For them the port follows the last colon, so an IPv6 address
// needs no brackets, and a template such as ${POD_IP}:9092 works with both families.
package hostport

import (
	"net"
	"net/netip"
	"strings"
)

// Bracket returns host:port in the form that package net reads, with brackets around an IPv6 address. It returns other
// text unchanged.
func Bracket(addr string) string {
	i := strings.LastIndexByte(addr, ':')
	if i < 0 || !IsIPv6(addr[:i]) {
		return addr
	}
	return net.JoinHostPort(addr[:i], addr[i+1:])
}

// IsIPv6 reports whether a host is an IPv6 address without brackets. It may have a zone.
func IsIPv6(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Is6()
}

// Server returns an entry of a list of servers in the form that package net reads. It drops a prefix NAME://.
func Server(entry string) string {
	if _, addr, found := strings.Cut(entry, "://"); found {
		entry = addr
	}
	return Bracket(entry)
}

// IP parses an IP address, which may have brackets. All spellings of an address give the same result, without a zone.
func IP(host string) (netip.Addr, bool) {
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	ip, err := netip.ParseAddr(host)
	return ip.Unmap().WithZone(""), err == nil
}
