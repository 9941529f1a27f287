package connlimit

import "net/netip"

// translated has the addresses that stand for IPv4 addresses behind a translator (RFC 6052).
var translated = netip.PrefixFrom(netip.AddrFrom16([16]byte{0, 0x64, 0xff, 0x9b}), 96)

// Network returns the name under which limits count a host. For an IPv6 address that is its /64 network, because one
// machine can use all addresses in it. For other hosts it is the host itself.
func Network(host string) string {
	a, err := netip.ParseAddr(host)
	if err != nil || a.Unmap().Is4() || translated.Contains(a) {
		return host
	}
	return netip.PrefixFrom(a, 64).Masked().String()
}
