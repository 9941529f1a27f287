package provision

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
)

//go:embed server.properties
var serverTemplate string

// notPlain matches the characters of a folder's name that a properties file may read as something else.
var notPlain = lazy.Regexp(`[^\w.-]`)

// replicationLines spells the defaults out. Only a min.insync.replicas that is set proves to the controller that two
// replicas have all records between them, which it needs after a restore of the metadata.
func replicationLines(replicas, minISR int) string {
	return fmt.Sprintf(`# Keep these equal on all brokers.
default.replication.factor=%[1]d
offsets.topic.replication.factor=%[1]d
transaction.state.log.replication.factor=%[1]d
min.insync.replicas=%[2]d
transaction.state.log.min.isr=%[2]d
share.coordinator.state.topic.min.isr=%[2]d
`, replicas, minISR)
}

// members returns the etcd.cluster of the first n hosts.
func (s *state) members(n int) string {
	voters := addresses(s.Hosts[:n], "2380")
	for i, addr := range voters {
		voters[i] = fmt.Sprint(i+1, "@", addr)
	}
	return strings.Join(voters, ",")
}

// serverProperties returns the first configuration of a broker.
func (s *state) serverProperties(host string) []byte {
	members, template := 1, serverTemplate // a second member would only be a second way to lose the quorum
	if s.Founders >= 3 {
		members, template = 3, template+"\n"+replicationLines(3, 2)
	}
	if s.NoAutoCreation {
		template += "auto.create.topics.enable=false\n"
	}
	if s.HasBackupKey {
		template += backupKeyLine
	}
	if s.HasRegistry {
		template += registryLines(host)
	}
	return []byte(strings.NewReplacer(
		"@ID@", strconv.Itoa(s.id(host)), "@HOST@", inAddress(host), "@NAME@", notPlain().ReplaceAllString(s.Name, "-"),
		"@BIND@", bindAddress(host), "@MEMBERS@", s.members(members),
	).Replace(template))
}

func inAddress(host string) string { return strings.TrimSuffix(net.JoinHostPort(host, ""), ":") }

// bindAddress is not the host itself. A name may lead to loopback on its own machine, and an address may be that of a
// NAT.
func bindAddress(host string) string { return inAddress(cmp.Or(loopbackOf(host), "0.0.0.0")) }

const prometheusTemplate = `# klamm cluster init writes this file again. Copy the job into the configuration of your Prometheus,
# and ca.pem and metrics.token beside that. docs/guide/monitoring.md has the alerts.
scrape_configs:
  - job_name: %s
    scheme: https
    tls_config: {ca_file: ca.pem}
    authorization: {credentials_file: metrics.token}
    static_configs:
      - targets: %s
        labels: {cluster: %s}
`

func prometheusJob(cluster string, hosts []string) []byte {
	quote := func(v any) []byte {
		text, _ := json.Marshal(v) // of strings
		return text
	}
	return fmt.Appendf(nil, prometheusTemplate, quote("klamm-"+cluster), quote(addresses(hosts, "8080")), quote(cluster))
}

// updateAdmin puts the present hosts and CAs into admin.properties. The rest may have been edited, and stays.
func (p *Plan) updateAdmin(hosts []string) error {
	text, err := textfile.ReadCommented(p.path(AdminFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it is kept in a safer place
	}
	const bootstrap = "bootstrap.servers="
	known := addresses(slices.Concat(p.before.Hosts, p.state.Hosts), "9092")
	isEdited := func(addr string) bool { return !slices.Contains(known, addr) }
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		servers, isBootstrap := strings.CutPrefix(line, bootstrap)
		switch {
		case isBootstrap && !slices.ContainsFunc(strings.Split(servers, ","), isEdited):
			lines[i] = bootstrap + strings.Join(addresses(hosts, "9092"), ",")
		case strings.HasPrefix(line, trustKey) && !strings.HasSuffix(line, `\`):
			lines[i] = trustLine(p.serverCAs)
		}
	}
	p.add(AdminFile, []byte(strings.Join(lines, "\n")), secret)
	return err
}
