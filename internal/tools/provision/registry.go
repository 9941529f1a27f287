package provision

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"klamm/internal/base/textfile"
	"klamm/internal/config"
)

const registryKey, registryPort = "schema.registry.listen", "8081"

func registryLines(host string) string {
	return "\n# The schema registry has the certificate of the console, and the users and ACLs of clients.\n" +
		registryKey + "=" + bindAddress(host) + ":" + registryPort + "\n"
}

// RegistryURL returns the URL of the schema registry in the first settings of a host, or "".
func (p *Plan) RegistryURL(host string) string {
	if !p.state.HasRegistry {
		return ""
	}
	return "https://" + net.JoinHostPort(host, registryPort)
}

// lacksRegistry reports whether this run must add the registry to a host's file. An address of the operator stays.
func (p *Plan) lacksRegistry(file []byte) bool {
	text, _ := textfile.DecodeCommented(settingsFile, file) // checkSettings has judged it
	settings, _ := config.ParseProperties(text)
	return p.o.Registry && strings.TrimSpace(settings[registryKey]) == ""
}

func withRegistry(host string, file []byte) []byte {
	text, _ := textfile.DecodeCommented(settingsFile, file) // likewise
	return []byte(text + registryLines(host))
}

// checkRegistryPort returns an error if the operator has given the registry's port to something else.
func (p *Plan) checkRegistryPort(hosts []string) error {
	if !p.o.Registry {
		return nil
	}
	hasPort := func(address string) bool { return strings.HasSuffix(address, ":"+registryPort) }
	for _, host := range slices.Concat(hosts, slices.Sorted(maps.Values(p.replaced))) {
		h, err := p.readSettings(host)
		if err != nil || strings.TrimSpace(h.now[registryKey]) != "" { // a new host has no file
			continue
		}
		for _, key := range []string{"listeners", "etcd.listen", "web.listen"} {
			if slices.ContainsFunc(textfile.List(h.now[key]), hasPort) {
				return fmt.Errorf("%s of %s has port %s, which the schema registry would use: set %s there with another port",
					key, p.path(folderOf(host), settingsFile), registryPort, registryKey)
			}
		}
	}
	return nil
}
