package logfile

import (
	"crypto/rand"
	"encoding/hex"
	"strconv"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/protocol/cluster"
)

// Suffixes of directories that are not used as replicas.
const (
	DeleteDirSuffix = "-delete"
	StrayDirSuffix  = "-stray"
	FutureDirSuffix = "-future"
)

// MaxName is the usual limit of file systems for a name, in bytes.
const MaxName = 255

// Kafka: LocalLog.DeleteDirPattern and its siblings.
var specialDirPattern = lazy.Regexp(`^(\S+)-(\S+)\.(\S+)-(delete|future|stray)$`)

// Name returns the 20-digit name of a segment's or snapshot's file.
func Name(offset int64, suffix string) string {
	var b [48]byte
	digits := strconv.AppendInt(b[:0], offset, 10)
	out := make([]byte, 0, 20+len(suffix))
	for range 20 - len(digits) {
		out = append(out, '0')
	}
	out = append(out, digits...)
	return string(append(out, suffix...))
}

// ParseName splits a name at the first dot after its digits. ok is false if the name does not start with an offset.
func ParseName(name string) (offset int64, suffix string, ok bool) {
	dot := strings.IndexByte(name, '.')
	if dot < 1 || name[0] < '0' || name[0] > '9' { // also spares most other files the error of ParseInt
		return 0, "", false
	}
	offset, err := strconv.ParseInt(name[:dot], 10, 64)
	return offset, name[dot:], err == nil
}

// ParsePartitionDir parses "topic-partition".
func ParsePartitionDir(name string) (cluster.TopicPartition, bool) {
	dash := strings.LastIndexByte(name, '-')
	if dash < 1 {
		return cluster.TopicPartition{}, false
	}
	p, err := strconv.ParseInt(name[dash+1:], 10, 32)
	if err != nil || p < 0 || name[dash+1] == '+' || cluster.ValidateTopicName(name[:dash]) != nil {
		return cluster.TopicPartition{}, false
	}
	return cluster.TopicPartition{Topic: name[:dash], Partition: int32(p)}, true
}

// SuffixedDirName returns a new unique name "<topic>-<p>.<uuid>-delete", or one with another suffix. It shortens the
// topic if the name would be too long for a file system (Kafka: LocalLog.logDirNameWithSuffixCappedLength).
func SuffixedDirName(tp cluster.TopicPartition, suffix string) string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // crypto/rand.Read never fails
	tail := "-" + strconv.Itoa(int(tp.Partition)) + "." + hex.EncodeToString(id[:]) + suffix
	return tp.Topic[:min(len(tp.Topic), MaxName-len(tail))] + tail
}

// FutureDirName returns a new unique name "<topic>-<p>.<uuid>-future". It does not shorten the topic, because the name
// identifies the partition (Kafka: LocalLog.logFutureDirName).
func FutureDirName(tp cluster.TopicPartition) string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // crypto/rand.Read never fails
	return tp.String() + "." + hex.EncodeToString(id[:]) + FutureDirSuffix
}

// ParseFutureDir parses "<topic>-<p>.<uuid>-future".
func ParseFutureDir(name string) (cluster.TopicPartition, bool) {
	if !IsSpecialDir(name, FutureDirSuffix) {
		return cluster.TopicPartition{}, false
	}
	return ParsePartitionDir(name[:strings.LastIndexByte(name, '.')])
}

// IsSpecialDir reports whether a name has the form "<topic>-<p>.<uuid><suffix>".
func IsSpecialDir(name, suffix string) bool {
	return strings.HasSuffix(name, suffix) && specialDirPattern().MatchString(name)
}

// ParseDir parses the name of any directory of a partition. suffix is "" for a replica that is in use. The topic of a
// deleted or stray one may be cut off.
func ParseDir(name string) (tp cluster.TopicPartition, suffix string, ok bool) {
	for _, s := range []string{DeleteDirSuffix, StrayDirSuffix, FutureDirSuffix} {
		if IsSpecialDir(name, s) {
			name, suffix = name[:strings.LastIndexByte(name, '.')], s
			break
		}
	}
	tp, ok = ParsePartitionDir(name)
	return tp, suffix, ok
}
