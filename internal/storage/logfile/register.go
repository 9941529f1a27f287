package logfile

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"klamm/internal/protocol/cluster"
)

// The register, the file Replicas, lists the replicas in a log dir, including those without records, which have no
// directory. Each line has a checksum, followed by one of these:
//
//	begin 1 <start> <start before> <boot> whole|partial    one line, the first; 1 is the version
//	boot <boot>                                            the machine's start in which the dir is used, from here on
//	+ <topic id> <partition> <topic>                       the dir holds the replica
//	? <topic id> <partition> <topic>                       it does, but records may be missing from it
//	! <topic id> <partition> <topic>                       it does, but its files were lost
//	- <topic id> <partition> <topic>                       it does not any more
//
// A start replaces the file. After that, lines are only appended. The last line about a partition is the valid one. "-"
// is an unknown value.

const noValue = "-"

// RegisterStart is the first line of a register.
type RegisterStart struct {
	ID, Before string // random names of this start and the last one that the store has; "" if unknown
	Boot       string // the machine's boot together with this copy of the dir; "" if unknown
	// Whole is set if the register lists every replica of the dir. If it was created next to the data of another
	// program, it does not do so until the controller has named all replicas of this broker.
	Whole bool
}

// Line returns the line of the register.
func (s RegisterStart) Line() string {
	extent := "partial"
	if s.Whole {
		extent = "whole"
	}
	return withChecksum(fmt.Sprint("begin 1 ", cmp.Or(s.ID, noValue), " ", cmp.Or(s.Before, noValue), " ", cmp.Or(s.Boot, noValue), " ", extent))
}

// BootLine returns the line that replaces RegisterStart.Boot.
func BootLine(boot string) string { return withChecksum("boot " + boot) }

// Registered is the entry of a register for one partition.
type Registered struct {
	ID cluster.TopicID
	// Missing is NothingMissing, EndMissing or AllMissing.
	Missing cluster.MissingRecords
}

// Line returns the line that enters the replica.
func (r Registered) Line(tp cluster.TopicPartition) string {
	switch r.Missing {
	case cluster.NothingMissing:
		return r.line("+", tp)
	case cluster.AllMissing:
		return r.line("!", tp)
	}
	return r.line("?", tp)
}

// LeftLine returns the line that removes the replica.
func (r Registered) LeftLine(tp cluster.TopicPartition) string { return r.line(noValue, tp) }

func (r Registered) line(sign string, tp cluster.TopicPartition) string {
	return withChecksum(fmt.Sprintf("%s %s %d %s", sign, r.ID, tp.Partition, tp.Topic))
}

// DecodeRegister parses a register. damaged is the number of unreadable lines. A power cut may leave one at the end.
func DecodeRegister(data []byte) (start RegisterStart, replicas map[cluster.TopicPartition]Registered, damaged int) {
	replicas = map[cluster.TopicPartition]Registered{}
	for line := range strings.Lines(string(data)) {
		text, ok := checkedLine(line)
		switch f := strings.Fields(text); {
		case !ok:
			damaged++
		case len(f) == 6 && f[0] == "begin" && f[1] == "1":
			known := func(v string) string { return strings.TrimPrefix(v, noValue) }
			start = RegisterStart{ID: known(f[2]), Before: known(f[3]), Boot: known(f[4]), Whole: f[5] == "whole"}
		case len(f) == 2 && f[0] == "boot":
			start.Boot = f[1]
		case len(f) != 4 || !applyEntry(replicas, f):
			damaged++
		}
	}
	start.Whole = start.Whole && damaged == 0
	return start, replicas, damaged
}

// applyEntry applies the four fields of a line about a replica, and reports whether they are valid.
func applyEntry(replicas map[cluster.TopicPartition]Registered, f []string) bool {
	id, err := cluster.ParseTopicID(f[1])
	p, perr := strconv.ParseInt(f[2], 10, 32)
	if err != nil || perr != nil {
		return false
	}
	switch tp := (cluster.TopicPartition{Topic: f[3], Partition: int32(p)}); f[0] {
	case noValue:
		delete(replicas, tp)
	case "+":
		replicas[tp] = Registered{id, cluster.NothingMissing}
	case "!":
		replicas[tp] = Registered{id, cluster.AllMissing}
	default:
		replicas[tp] = Registered{id, cluster.EndMissing}
	}
	return true
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// withChecksum returns a line that begins with the CRC-32C of its text in hex.
func withChecksum(text string) string {
	return fmt.Sprintf("%08x %s\n", crc32.Checksum([]byte(text), castagnoli), text)
}

// checkedLine returns the text of a line from withChecksum, and reports whether its checksum is right.
func checkedLine(line string) (text string, ok bool) {
	sum, text, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
	want, err := strconv.ParseUint(sum, 16, 32)
	return text, ok && err == nil && uint32(want) == crc32.Checksum([]byte(text), castagnoli)
}
