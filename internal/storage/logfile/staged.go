package logfile

import (
	"encoding/hex"
	"strconv"

	"klamm/internal/protocol/cluster"
)

// StagedDir is the information in the name of a log that is being filled from a backup:
//
//	<topic>-<partition>.download_<topic id, 32 hex digits>_<source>_<end>_<segment>_<position>-delete
//
// Numbers are in base 36. Kafka and releases before 0.5.0 remove such a directory, like that of a deleted partition.
type StagedDir struct {
	cluster.TopicPartition // the topic is cut off if it is very long
	ID                     cluster.TopicID
	Source                 int64 // a hash of the restore point's name
	// The records below End are durable. They end at a position in the segment with a base offset.
	End, Segment, Position int64
}

const stagedMark = "download"

func (s *StagedDir) numbers() []*int64 { return []*int64{&s.Source, &s.End, &s.Segment, &s.Position} }

// Name returns the name of the directory.
func (s StagedDir) Name() string {
	fields := []string{stagedMark, hex.EncodeToString(s.ID[:])}
	for _, n := range s.numbers() {
		fields = append(fields, strconv.FormatInt(*n, 36))
	}
	return deletedName(s.TopicPartition, fields)
}

// ParseStagedDir parses the name of such a directory. ok is false for other deleted directories.
func ParseStagedDir(name string) (s StagedDir, ok bool) {
	tp, fields := deletedFields(name)
	if len(fields) != 2+len(s.numbers()) || fields[0] != stagedMark {
		return s, false
	}
	s.TopicPartition, s.ID, ok = parseReplica(tp, fields[1])
	return s, ok && parseNumbers(fields[2:], s.numbers()...)
}
