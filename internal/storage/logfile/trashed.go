package logfile

import (
	"crypto/rand"
	"encoding/hex"
	"strconv"
	"strings"

	"klamm/internal/protocol/cluster"
)

// TrashedDir is the information in the name of a replica's directory in the trash:
//
//	<topic>-<partition>.<topic id, 32 hex digits>_<time>_<start>_<high watermark>_<recovery point>_<cleaned>_<random>-delete
//
// Numbers are in base 36. Kafka treats such a directory like that of any deleted partition. A later version of the name
// has "v<version>_" after the dot.
type TrashedDir struct {
	cluster.TopicPartition // the topic is cut off if it is very long
	ID                     cluster.TopicID
	SinceMs                int64 // by the wall clock
	// These are the log's values in the checkpoints of its log dir.
	Start, HighWatermark, RecoveryPoint, Cleaned int64
	// Missing is NothingMissing, EndMissing or AllMissing. A doubt replaces the last character of <random> with a mark.
	// Earlier releases ignore that field.
	Missing cluster.MissingRecords
}

const trashedFields = 7

// The marks of EndMissing and AllMissing. They are no hex digits.
const (
	endMissingMark = "x"
	allMissingMark = "z"
)

// Name returns a new unique name of the directory.
func (t TrashedDir) Name() string {
	var unique [4]byte
	_, _ = rand.Read(unique[:]) // crypto/rand.Read never fails
	fields := []string{hex.EncodeToString(t.ID[:])}
	for _, n := range []int64{t.SinceMs, t.Start, t.HighWatermark, t.RecoveryPoint, t.Cleaned} {
		fields = append(fields, strconv.FormatInt(n, 36))
	}
	fields = append(fields, hex.EncodeToString(unique[:]))
	return WithDoubt(deletedName(t.TopicPartition, fields), t.Missing)
}

// deletedName is the reverse of deletedFields.
func deletedName(tp cluster.TopicPartition, fields []string) string {
	tail := "-" + strconv.Itoa(int(tp.Partition)) + "." + strings.Join(fields, "_") + DeleteDirSuffix
	return tp.Topic[:min(len(tp.Topic), MaxName-len(tail))] + tail
}

// WithDoubt returns the name of a directory in the trash with the mark of a doubt, if there is one. Its length stays.
func WithDoubt(name string, missing cluster.MissingRecords) string {
	mark := endMissingMark
	switch missing {
	case cluster.NothingMissing:
		return name
	case cluster.AllMissing:
		mark = allMissingMark
	}
	return name[:len(name)-len(mark+DeleteDirSuffix)] + mark + DeleteDirSuffix
}

// deletedFields splits the name of a deleted directory at its last dot. fields is nil for other names.
func deletedFields(name string) (partition string, fields []string) {
	rest, deleted := strings.CutSuffix(name, DeleteDirSuffix)
	dot := strings.LastIndexByte(rest, '.')
	if !deleted || dot < 0 {
		return "", nil
	}
	return rest[:dot], strings.Split(rest[dot+1:], "_")
}

// ParseTrashedDir parses the name of a directory in the trash. ok is false for other deleted directories.
func ParseTrashedDir(name string) (t TrashedDir, ok bool) {
	tp, fields := deletedFields(name)
	if len(fields) != trashedFields || fields[trashedFields-1] == "" {
		return t, false
	}
	t.TopicPartition, t.ID, ok = parseReplica(tp, fields[0])
	if random := fields[trashedFields-1]; strings.HasSuffix(random, endMissingMark) {
		t.Missing = cluster.EndMissing
	} else if strings.HasSuffix(random, allMissingMark) {
		t.Missing = cluster.AllMissing
	}
	return t, ok && parseNumbers(fields[1:], &t.SinceMs, &t.Start, &t.HighWatermark, &t.RecoveryPoint, &t.Cleaned)
}

// parseReplica parses "<topic>-<partition>", and a topic id in hex digits.
func parseReplica(name, hexID string) (tp cluster.TopicPartition, id cluster.TopicID, ok bool) {
	dash := strings.LastIndexByte(name, '-')
	partition, err := strconv.ParseInt(name[dash+1:], 10, 32)
	if dash < 0 || err != nil || len(hexID) != 2*len(id) {
		return tp, id, false
	}
	_, err = hex.Decode(id[:], []byte(hexID))
	return cluster.TopicPartition{Topic: name[:dash], Partition: int32(partition)}, id, err == nil && !id.IsZero()
}

func parseNumbers(fields []string, into ...*int64) (ok bool) {
	for i, to := range into {
		n, err := strconv.ParseInt(fields[i], 36, 64)
		if err != nil || n < 0 {
			return false
		}
		*to = n
	}
	return true
}

// CheckDirVersion returns a *VersionError if a path names a directory in the trash in a later version. It would be
// removed like that of any deleted partition.
func CheckDirVersion(path string) error {
	_, fields := deletedFields(path)
	if len(fields) < 2 || !strings.HasPrefix(fields[0], "v") {
		return nil
	}
	if v, err := strconv.Atoi(fields[0][1:]); err == nil && v > Version {
		return &VersionError{File: path, Version: v}
	}
	return nil
}
