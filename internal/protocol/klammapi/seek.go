package klammapi

import (
	"encoding/json"
	"strings"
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

// String returns the offsets as JSON, which `klamm group seek --to` accepts.
func (o Offsets) String() string {
	text, _ := json.Marshal(o) // strings and numbers have no errors
	return string(text)
}

// SeekCommand returns the command that moves a group to the given position.
func SeekCommand(group, to string) string {
	if strings.HasPrefix(group, "-") { // it would be taken for an option
		return "klamm group seek --to " + ShellWord(to) + " -- " + ShellWord(group)
	}
	return "klamm group seek " + ShellWord(group) + " --to " + ShellWord(to)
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
	switch w := ShellWords(command); {
	case !strings.HasPrefix(command, "klamm group seek "):
	case len(w) == 6 && w[4] == "--to":
		return w[3], w[5]
	case len(w) == 7 && w[3] == "--to" && w[5] == "--":
		return w[6], w[4]
	}
	return "", ""
}

// ShellWord quotes a text for a shell, if it needs that.
func ShellWord(s string) string {
	if s != "" && strings.IndexFunc(s, func(r rune) bool {
		return !strings.ContainsRune("-_.,:/+@%=", r) && (r < '0' || r > 'z' || r > '9' && r < 'A' || r > 'Z' && r < 'a')
	}) < 0 {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// ShellWords splits a line as a shell does, for quotes and for backslashes outside of them.
func ShellWords(line string) []string {
	var out []string
	var word strings.Builder
	quote, open, escaped := rune(0), false, false
	for _, r := range line {
		switch {
		case escaped:
			escaped = false
			word.WriteRune(r)
		case quote == 0 && r == '\\':
			escaped = true
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '\'' || r == '"'):
			quote, open = r, true
		case quote == 0 && r == ' ':
			if open || word.Len() > 0 {
				out = append(out, word.String())
			}
			word.Reset()
			open = false
		default:
			word.WriteRune(r)
		}
	}
	if open || word.Len() > 0 {
		out = append(out, word.String())
	}
	return out
}
