//go:build interop

package kafkatools

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
	"klamm/internal/testkit/testcluster"
)

// listedRequests returns the first column of the manual's table of requests that klamm lacks.
func listedRequests(t *testing.T) (names []string) {
	page, err := os.ReadFile("../../docs/reference/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| not served | reason |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.Lines(table) {
		names = append(names, strings.Split(strings.TrimSpace(strings.Split(row, "|")[1]), ", ")...)
	}
	return slices.Sorted(slices.Values(names))
}

func TestEveryRequestAndACLOperationOfKafkaIsServedOrListed(t *testing.T) {
	c := startCluster(t, script{brokers: "1"})
	runKlamm(t, "kafka-client-metrics", []string{"--bootstrap-server", c.addr, "--alter", "--name", "all", "--metrics", "*"}, "")
	var served kadm.BrokerApiVersions
	testcluster.Await(t, "the requests of client metrics are offered", func() (bool, string) {
		brokers, err := c.admin.ApiVersions(t.Context())
		c.must(err)
		served = brokers.Sorted()[0]
		_, ok := served.KeyMaxVersion(kmsg.PushTelemetry.Int16())
		return ok, fmt.Sprint(served.Err)
	})
	missing := map[string]bool{}
	for _, release := range []testcluster.Program{"3.9.1", "4.4.0"} {
		out, err := exec.Command("java", append(testcluster.JavaOptions(testcluster.Jars(t, release)), "Surface.java")...).Output()
		c.must(err)
		for line := range strings.Lines(string(out)) {
			var kind, name string
			var id, low, high int16
			_, _ = fmt.Sscan(line, &kind, &name, &id, &low, &high) // other lines are the JVM's
			switch from, to, ok := served.KeyVersions(id); {
			case kind == "operation":
				on, op := acl.ResourceType(id), acl.Operation(low)
				parsed, _ := klammapi.ParseOperation(name)
				if !slices.Contains(on.Operations(), op) || parsed != kadm.ACLOperation(op) || release == "3.9.1" && on.IsOfKafka4(op) {
					t.Errorf("Kafka %s has %s on %v", release, name, on)
				}
			case kind == "request" && !ok:
				missing[name] = true
			case kind == "request":
				for version := low; version <= high; version++ {
					if version < from || version > to {
						missing[fmt.Sprint(name, " ", version)] = true
					}
				}
			}
		}
	}
	if got, want := slices.Sorted(maps.Keys(missing)), listedRequests(t); !slices.Equal(got, want) {
		t.Errorf("klamm lacks\n%q\nand the manual lists\n%q", got, want)
	}
}
