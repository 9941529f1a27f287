package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/hostport"
	"klamm/internal/base/spelling"
	"klamm/internal/base/textfile"
)

// ClientWarnings returns the reasons to doubt that a client's properties have the effect that was meant. Other programs
// share such files, so it names only unknown keys that resemble one about the connection.
func ClientWarnings(props map[string]string) []string {
	known := slices.Concat(tokenLoginKeys, []string{"security.protocol", "sasl.mechanism", "bootstrap.servers", "client.id", providersKey, "klamm.ssl.crl.location"})
	for _, d := range securityKeys {
		if strings.HasPrefix(d.Name, "ssl.") || strings.HasPrefix(d.Name, "sasl.") {
			known = append(known, d.Name)
		}
	}
	var out []string
	for _, key := range slices.Sorted(maps.Keys(props)) {
		if slices.Contains(known, key) {
			continue
		}
		near := librdkafkaKeys[key]
		if near == "" {
			near = spelling.Nearest(strings.ToLower(key), known)
			// Keys such as group.id and client.rack are near to client.id, and right.
			if near == "client.id" && !strings.EqualFold(strings.NewReplacer("_", ".", "-", ".").Replace(key), near) {
				continue
			}
		}
		if _, set := props[near]; near != "" && !set {
			out = append(out, fmt.Sprintf("unknown key %s is ignored; did you mean %s?", key, near))
		}
	}
	if m, err := ParseLoginModule(props[jaasKey]); err == nil && m.Class == loginModules[oauthBearer] {
		isOther := func(name string) bool { return !strings.HasPrefix(name, strimziPrefix) }
		if names := slices.DeleteFunc(slices.Sorted(maps.Keys(m.Options)), isOther); len(names) > 0 {
			out = append(out, fmt.Sprintf("klamm ignores these options of %s: %s", jaasKey, describeOptions(names)))
		}
	}
	if _, set := props["security.protocol"]; !set && out == nil {
		for _, key := range []string{jaasKey, "sasl.mechanism", "ssl.truststore.location", "ssl.truststore.certificates", "ssl.keystore.location", "ssl.keystore.key"} {
			if props[key] != "" {
				return []string{key + " has no effect, and the connection has neither TLS nor authentication, because security.protocol is not set"}
			}
		}
	}
	return out
}

// librdkafkaKeys has Java's names for the keys in the files of kcat and of clients in other languages.
var librdkafkaKeys = map[string]string{
	"sasl.mechanisms": "sasl.mechanism", "sasl.username": jaasKey, "sasl.password": jaasKey, "metadata.broker.list": "bootstrap.servers",
	"ssl.ca.location": "ssl.truststore.location", "ssl.certificate.location": "ssl.keystore.location", "ssl.key.location": "ssl.keystore.location",
}

// BootstrapServers returns bootstrap.servers of a client's properties as host:port,host:port, or "".
func BootstrapServers(props map[string]string) string {
	resolved, _ := resolveProperties(props) // ParseClient reports the faults
	servers := textfile.List(resolved["bootstrap.servers"])
	for i, s := range servers {
		servers[i] = hostport.Server(s)
	}
	return strings.Join(servers, ",")
}
