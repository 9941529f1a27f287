package provision

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
)

// hostsMax is far above the clusters that people copy folders for.
const hostsMax = 1000

var hostName = lazy.Regexp(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// parseHosts returns names and addresses in their usual form.
func parseHosts(texts []string) (hosts []string, err error) {
	if len(texts) > hostsMax {
		return nil, fmt.Errorf("there are %d hosts, and the limit is %d", len(texts), hostsMax)
	}
	machines := map[string]bool{}
	for _, text := range texts {
		host, err := parseHost(text)
		if err != nil {
			return nil, err
		}
		machine := cmp.Or(loopbackOf(host), host)
		if machines[machine] {
			return nil, fmt.Errorf("the host %s is named twice. For brokers on one machine, use 127.0.0.1,127.0.0.2,127.0.0.3",
				machine)
		}
		machines[machine], hosts = true, append(hosts, host)
		if (loopbackOf(host) == "") != (loopbackOf(hosts[0]) == "") {
			return nil, fmt.Errorf("%s and %s cannot reach each other: either all hosts are on loopback, or none", hosts[0], host)
		}
	}
	return hosts, nil
}

func parseHost(text string) (string, error) {
	host := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(text)), ".")
	if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		if ip = ip.Unmap(); ip.Zone() != "" || !ip.IsGlobalUnicast() && !ip.IsLoopback() {
			return "", fmt.Errorf("clients cannot connect to %q: use an address or a name of the machine", text)
		}
		return ip.String(), nil
	}
	isNumeric := strings.Trim(host[strings.LastIndexByte(host, '.')+1:], "0123456789") == ""
	if len(host) > 253 || !hostName().MatchString(host) || isNumeric || slices.Contains(ownFiles, host) {
		return "", fmt.Errorf("%.300q is neither a host name nor an IP address: write kafka1.example.net or 10.0.0.1, without a port",
			text)
	}
	return host, nil
}

// loopbackOf returns the address of a host on loopback, or "".
func loopbackOf(host string) string {
	switch {
	case host == "localhost" || strings.HasSuffix(host, ".localhost"):
		return "127.0.0.1"
	case net.ParseIP(host).IsLoopback():
		return host
	}
	return ""
}

// folderOf returns the folder of a host. scp would take a colon for the end of a host.
func folderOf(host string) string { return strings.ReplaceAll(host, ":", "_") }

func addresses(hosts []string, port string) (out []string) {
	for _, host := range hosts {
		out = append(out, net.JoinHostPort(host, port))
	}
	return out
}
