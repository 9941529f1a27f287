package logfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/protocol/cluster"
)

// MetaProperties is the contents of a log dir's meta.properties.
type MetaProperties struct {
	Version     int
	ClusterID   string           // "" if absent
	BrokerID    cluster.BrokerID // NoBroker if absent
	DirectoryID string           // "" if absent; kept when the file is rewritten
}

// Encode returns the file as Kafka writes it in ZooKeeper mode: an empty comment, the date as a comment, then the
// properties.
func (m MetaProperties) Encode(now time.Time) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "#\n#%s\n", now.UTC().Format("Mon Jan 02 15:04:05 MST 2006"))
	fmt.Fprintf(&b, "broker.id=%d\nversion=%d\n", m.BrokerID, m.Version)
	if m.DirectoryID != "" {
		fmt.Fprintf(&b, "directory.id=%s\n", m.DirectoryID)
	}
	fmt.Fprintf(&b, "cluster.id=%s\n", m.ClusterID)
	return b.Bytes()
}

// DecodeMeta parses the simple Java properties that Kafka writes to this file: comments, and lines with key=value or
// key:value.
func DecodeMeta(data []byte) (MetaProperties, error) {
	m := MetaProperties{BrokerID: cluster.NoBroker}
	sc := bufio.NewScanner(bytes.NewReader(data))
	for sc.Scan() {
		line := strings.TrimSpace(sc.Text())
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		sep := strings.IndexAny(line, "=:")
		if sep < 0 {
			return m, fmt.Errorf("line %q is not key=value", line)
		}
		key, value := strings.TrimSpace(line[:sep]), strings.TrimSpace(line[sep+1:])
		switch key {
		case "version":
			v, err := strconv.Atoi(value)
			if err != nil || v < 0 {
				return m, fmt.Errorf("version %q is not a number", value)
			}
			m.Version = v
		case "broker.id", "node.id":
			id, err := strconv.ParseInt(value, 10, 32)
			if err != nil {
				return m, fmt.Errorf("%s %q is not a number", key, value)
			}
			m.BrokerID = cluster.BrokerID(id)
		case "cluster.id":
			m.ClusterID = value
		case "directory.id":
			m.DirectoryID = value
		}
	}
	return m, sc.Err()
}

// EncodePartitionMeta returns the contents of partition.metadata, without a newline at the end, as in Kafka.
func EncodePartitionMeta(id cluster.TopicID) []byte {
	return []byte("version: 0\ntopic_id: " + id.String())
}

// DecodePartitionMeta parses partition.metadata. It returns the zero id for an empty file, which a crash can leave.
func DecodePartitionMeta(data []byte) (cluster.TopicID, error) {
	if len(data) == 0 {
		return cluster.TopicID{}, nil
	}
	lines := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	if len(lines) != 2 {
		return cluster.TopicID{}, fmt.Errorf("%d lines, not 2", len(lines))
	}
	version := strings.Fields(lines[0])
	if len(version) != 2 || version[0] != "version:" {
		return cluster.TopicID{}, fmt.Errorf("malformed line %q", lines[0])
	}
	if v, err := strconv.Atoi(version[1]); err != nil || v < 0 {
		return cluster.TopicID{}, fmt.Errorf("unknown version %q", version[1])
	}
	topic := strings.Fields(lines[1])
	if len(topic) != 2 || topic[0] != "topic_id:" {
		return cluster.TopicID{}, fmt.Errorf("malformed line %q", lines[1])
	}
	id, err := cluster.ParseTopicID(topic[1])
	if err != nil {
		return id, err
	}
	if id.IsZero() {
		return id, fmt.Errorf("the zero topic id is not allowed")
	}
	return id, nil
}

// cleanMark is the content of CleanShutdown. Kafka reads the first two fields (Kafka: CleanShutdownFileHandler).
type cleanMark struct {
	Version     int    `json:"version"`
	BrokerEpoch int64  `json:"brokerEpoch"`
	Ends        []byte `json:"klammEnds"` // in little-endian order
}

// EncodeCleanShutdown returns the mark of a clean shutdown, with a table of the logs' ends.
func EncodeCleanShutdown(ends []int64) []byte {
	mark := cleanMark{BrokerEpoch: -1}
	for _, word := range ends {
		mark.Ends = binary.LittleEndian.AppendUint64(mark.Ends, uint64(word))
	}
	data, _ := json.Marshal(mark) // numbers and bytes cannot fail
	return data
}

// DecodeCleanShutdown returns the table of ends in the mark, or nil if there is none. Kafka writes none, and a power
// cut may leave an incomplete file after the logs were synced.
func DecodeCleanShutdown(data []byte) (ends []int64) {
	var mark cleanMark
	if json.Unmarshal(data, &mark) != nil || len(mark.Ends)%8 != 0 {
		return nil
	}
	for word := range slices.Chunk(mark.Ends, 8) {
		ends = append(ends, int64(binary.LittleEndian.Uint64(word)))
	}
	return ends
}
