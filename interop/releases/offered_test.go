//go:build interop

package releases

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"klamm/internal/testkit/testcluster"
)

// A line of offered.txt is one of:
//
//	command topic list
//	option topic list --all
//	setting broker log.dirs
//	route /api/v1/topics
//	field /api/v1/topics .partitions.leader
//	field topic list .name
//	metric klamm_findings
//	go func Brokers(n int) Option
//	chart .tls.secret

var (
	routes = []string{"/healthz", "/readyz", "/metrics", "/api/v1/", "/api/v1/broker", "/api/v1/controller", "/api/v1/findings", "/api/v1/topics",
		"/api/v1/topics/orders", "/api/v1/deletions", "/api/v1/leftovers", "/api/v1/trash", "/api/v1/transactions/open",
		"/insyncz", "/api/v1/version", "/api/v1/bucket"}
	jsonCommands = []string{"topic list", "topic show orders", "group list", "group show billing", "broker list", "broker show 1", "cluster show",
		"controller show", "config show topic/orders", "acl list", "user list", "quota list", "trash list", "txn list", "audit", "doctor",
		"context list", "consume orders --last 1", "topic delete payments --dry-run", "trash restore deleted --dry-run", "reassign plan",
		"cluster version", "cluster health", "cluster balance --dry-run", "broker can-stop 1", "engine status",
		"partition list", "txn show payer", "group show shipping", "group show workers", "config show group/workers",
		"undo list", "bucket status", "bucket restore orders --as back --dry-run", "bucket prune --dry-run",
		"bucket list", "bucket list orders",
		"topic export orders offered.jsonl", "topic import orders offered.jsonl --dry-run"}

	// listedCommand matches a command in the lists of the help, and usedCommand one in the lines of usage.
	listedCommand = regexp.MustCompile(`(?m)^  ([a-z][a-z.-]+) +[A-Z]`)
	usedCommand   = regexp.MustCompile(`(?m)^(?:Usage:)? +klamm ((?:[a-z][a-z-]+ ?)+)`)
	listedOption  = regexp.MustCompile(`(?m)^ *(?:-\w, )?(--[a-z][a-z.-]+)`)
	metricName    = regexp.MustCompile(`(?m)^# TYPE (\S+)`)
	goDeclaration = regexp.MustCompile(`(?m)^(func .*|(type|const|var) \w+)`)
)

// offered returns the interface of a running broker that fill has filled, in order.
func (b *broker) offered() []string {
	lines := b.answers()
	b.addSourceInterface(lines)
	var visit func(command string)
	visit = func(command string) {
		help, err := b.klamm(strings.Fields(command + " --help")...).CombinedOutput()
		if command == "" && strings.Contains(string(help), "klamm help all") {
			help, err = b.klamm("help", "all").CombinedOutput()
		}
		if lines["command "+command] || command != "" && err != nil && !strings.HasSuffix(command, ".sh") {
			return
		}
		lines["command "+command] = true
		for _, m := range listedOption.FindAllStringSubmatch(string(help), -1) {
			lines[strings.Join(strings.Fields("option "+command+" "+m[1]), " ")] = true
		}
		if _, list, ok := strings.Cut(string(help), "Commands:\n"); ok {
			for _, m := range listedCommand.FindAllStringSubmatch(list, -1) {
				visit(strings.TrimSpace(command + " " + m[1]))
			}
			return
		}
		for _, m := range usedCommand.FindAllStringSubmatch(string(help), -1) {
			if used := strings.TrimSpace(m[1]); command == "" || strings.HasPrefix(used, command) && !strings.Contains(string(help), "Flags:") {
				visit(used)
			}
		}
	}
	visit("")
	delete(lines, "command ")
	return slices.Sorted(maps.Keys(lines))
}

// addSourceInterface adds what users take from this tree instead of the binary: klammtest, and the chart's values.
func (b *broker) addSourceInterface(lines map[string]bool) {
	doc, err := exec.Command("go", "doc", "-all", "klamm/klammtest").Output()
	b.must(err)
	for _, declaration := range goDeclaration.FindAllString(string(doc), -1) {
		lines["go "+declaration] = true
	}
	values, err := os.ReadFile("../../packaging/chart/values.yaml")
	b.must(err)
	values, err = yaml.YAMLToJSON(values)
	b.must(err)
	addFields(lines, "chart ", string(values))
}

// answers returns the part of the interface that a running broker shows.
func (b *broker) answers() map[string]bool {
	lines := map[string]bool{}
	_, admin := b.client()
	_, err := admin.ListTopics(b.Context(), "nosuch") // the metrics of errors only exist after the first one
	b.must(err)
	for _, route := range routes {
		status, body := b.Get(route)
		if status != http.StatusOK {
			continue
		}
		lines["route "+route] = true
		addFields(lines, "field "+route+" ", body)
		for _, m := range metricName.FindAllStringSubmatch(body, -1) {
			if !strings.HasPrefix(m[1], "go_") { // those follow the release of Go
				lines["metric "+m[1]] = true
			}
		}
	}
	for _, command := range jsonCommands {
		out, _ := b.run(command + " -o json") // the fields of a command that fails are missed
		addFields(lines, "field "+command+" ", out)
	}
	ofBroker, err := admin.DescribeBrokerConfigs(b.Context(), 1)
	b.must(err)
	ofTopic, err := admin.DescribeTopicConfigs(b.Context(), "orders")
	b.must(err)
	for _, c := range ofBroker[0].Configs {
		lines["setting broker "+c.Key] = true
	}
	for _, c := range ofTopic[0].Configs {
		lines["setting topic "+c.Key] = true
	}
	ofGroup, _ := b.run("config show group/workers -o name")
	for name := range strings.FieldsSeq(ofGroup) {
		lines["setting group "+name] = true
	}
	return lines
}

var fieldName = regexp.MustCompile(`^[a-z][A-Za-z_]*$`) // other keys are data, such as the names of events

// addFields adds the paths of the fields in a text, if it is JSON.
func addFields(lines map[string]bool, prefix, text string) {
	var add func(path string, v any)
	add = func(path string, v any) {
		switch v := v.(type) {
		case []any:
			for _, item := range v {
				add(path, item)
			}
		case map[string]any:
			for key, value := range v {
				if fieldName.MatchString(key) {
					lines[path+"."+key] = true
					add(path+"."+key, value)
				}
			}
		}
	}
	var v any
	if json.Unmarshal([]byte(text), &v) == nil {
		add(prefix, v)
	}
}

func TestWhatEachReleaseHasOfferedIsStillOffered(t *testing.T) {
	b := newBroker(t, testcluster.Klamm, 1)
	b.useBucket()
	b.Start()
	b.fill("")
	b.mustRun("context add prod --careful -b " + b.Addr)
	// The web API leaves this field out if there are access rules, because it names topics.
	now := map[string]bool{"field /api/v1/controller .events.detail": true}
	for _, line := range b.offered() {
		now[line] = true
	}
	files, err := filepath.Glob("testdata/*/offered.txt") // only the releases whose programs must keep working have one
	b.must(err)
	if len(files) == 0 {
		t.Fatal("no release has an offered.txt")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		b.must(err)
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); !now[line] {
				t.Errorf("%s has a line that this release lacks: %s", file, line)
			}
		}
	}
}
