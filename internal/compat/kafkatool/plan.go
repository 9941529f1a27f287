package kafkatool

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/textfile"
)

type planPartition struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Replicas  []int32  `json:"replicas"`
	LogDirs   []string `json:"log_dirs,omitempty"`
	Offset    int64    `json:"offset,omitempty"` // up to which records are deleted
}

// plan is the JSON file in which the tools take a list of partitions.
type plan struct {
	Version    int             `json:"version"`
	Partitions []planPartition `json:"partitions"`
}

func (p planPartition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// readPlan reads a file whose entries have a topic, a partition and the other fields. A missing field is an error,
// because its zero value would name partition 0 or cancel a reassignment.
func readPlan(path string, fields ...string) (plan, error) {
	p := plan{Version: 1}
	var given struct{ Partitions []map[string]any }
	if err := readJSON(path, &p, &given); err != nil {
		return plan{}, err
	}
	if p.Version != 1 {
		return plan{}, says("Not supported version field value %d", p.Version)
	}
	if given.Partitions == nil {
		return plan{}, says("The file %s has no field `partitions`", path)
	}
	seen := map[string]bool{}
	for i, x := range p.Partitions {
		for _, field := range append([]string{"topic", "partition"}, fields...) {
			if given.Partitions[i][field] == nil {
				return plan{}, says("No such field exists: `%s` in entry %d of %s", field, i+1, path)
			}
		}
		if replicas, _ := given.Partitions[i]["replicas"].([]any); slices.Contains(replicas, nil) {
			return plan{}, says("The replicas in entry %d of %s have null where the id of a broker belongs", i+1, path)
		}
		if seen[x.String()] {
			return plan{}, says("The file %s contains duplicate topic partitions: %s", path, x)
		}
		seen[x.String()] = true
	}
	return p, nil
}

// readJSON reads a file once, because it may be a pipe, and decodes it into each of the values.
func readJSON(path string, values ...any) error {
	text, err := textfile.Read(path)
	for _, v := range values {
		if err == nil {
			err = textfile.JSON(path, text, v)
		}
	}
	return err
}

// anyDir leaves the choice of a log dir to the broker.
const anyDir = "any"

// add adds a partition with its replicas in any log dirs.
func (p *plan) add(topic string, partition int32, replicas []int32) {
	p.Partitions = append(p.Partitions, planPartition{Topic: topic, Partition: partition, Replicas: replicas, LogDirs: slices.Repeat([]string{anyDir}, len(replicas))})
}

func (p plan) String() string { return compactJSON(p) }

// compactJSON returns a value on one line. Like Kafka's library, it does not escape the characters of HTML.
func compactJSON(v any) string {
	var b strings.Builder
	out := json.NewEncoder(&b)
	out.SetEscapeHTML(false)
	if err := out.Encode(v); err != nil {
		panic(err) // plain structs
	}
	return strings.TrimSuffix(b.String(), "\n")
}
