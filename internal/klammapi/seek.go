package klammapi

import (
	"encoding/json"
	"strings"

	"klamm/internal/base/shell"
)

// NoOffset means that a group has no committed offset in a partition. Its auto.offset.reset decides where it begins.
const NoOffset = -1

// Offsets has the next offset of a group for each topic and partition.
type Offsets map[string]map[int32]int64

// Add sets the offset of one partition.
func (o Offsets) Add(topic string, partition int32, offset int64) {
	if o[topic] == nil {
		o[topic] = map[int32]int64{}
	}
	o[topic][partition] = offset
}

// Len returns the number of partitions.
func (o Offsets) Len() (n int) {
	for _, partitions := range o {
		n += len(partitions)
	}
	return n
}

// String returns the offsets as JSON, which `klamm group seek --to` accepts.
func (o Offsets) String() string {
	text, _ := json.Marshal(o) // strings and numbers have no errors
	return string(text)
}

// SeekCommand returns the command that moves a group to the given position. The audit log stores it, and every
// release must be able to parse it, so it has the first name of `klamm group reset-offsets`.
func SeekCommand(group, to string) string {
	return shell.Command("klamm group seek", group, shell.Option("--to", to))
}

// OffsetsOf returns the offsets in a command that SeekCommand has made for the group, or "".
func OffsetsOf(command, group string) string {
	if of, to := ParseSeekCommand(command); of == group && strings.HasPrefix(to, "{") {
		return to
	}
	return ""
}

// ParseSeekCommand returns the arguments of SeekCommand, or "" twice for another command.
func ParseSeekCommand(command string) (group, to string) {
	switch w := shell.Words(command); {
	case !strings.HasPrefix(command, "klamm group seek "):
	case len(w) == 6 && w[4] == "--to":
		return w[3], w[5]
	case len(w) == 7 && w[3] == "--to" && w[5] == "--":
		return w[6], w[4]
	}
	return "", ""
}
