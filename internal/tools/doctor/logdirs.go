package doctor

import (
	"bufio"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/lazy"
	"klamm/internal/protocol/cluster"
)

// LogDir has the contents of a log dir on this machine.
type LogDir struct {
	Path      string
	Err       string           // the reason why it cannot be read; "" if it can
	Broker    cluster.BrokerID // the broker in meta.properties, or NoBroker
	ClusterID string           // from meta.properties; "" if unknown
	Entries   []LogDirEntry    // its directories, by name
}

// LogDirEntry is a directory in a log dir.
type LogDirEntry struct {
	Name    string
	TopicID cluster.TopicID // from partition.metadata; zero if unknown
	Bytes   int64
	Changed time.Time           // when it was renamed, or a file in it was created or removed
	Epoch   cluster.LeaderEpoch // the latest one of the log; NoLeaderEpoch if unknown
	Kept    bool                // klamm keeps it, because the store did not know it or was older
	Cut     []NotedRecords      // cut off the log by klamm's recovery, and kept
	Lost    []NotedRecords      // in segments that were missing when the replica became the leader
}

// NotedRecords are records that klamm describes in a directory inside the partition's directory.
type NotedRecords struct {
	Name  string // of their directory
	About string // the text of about.txt, on one line
}

// ReadLogDirs reads log dirs and changes nothing. Errors are in Err of the result.
func ReadLogDirs(paths []string) []LogDir {
	var out []LogDir
	for _, path := range paths {
		d := LogDir{Path: path, Broker: cluster.NoBroker}
		if err := d.read(); err != nil {
			d.Err = err.Error()
		}
		out = append(out, d)
	}
	return out
}

func (d *LogDir) read() error {
	entries, err := os.ReadDir(d.Path)
	if err != nil {
		return err
	}
	if err := d.readMeta(); err != nil {
		return err
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		entry, err := readEntry(d.Path, e)
		if os.IsNotExist(err) {
			continue // removed meanwhile
		}
		if err != nil {
			return err
		}
		d.Entries = append(d.Entries, entry)
	}
	return nil
}

// readMeta reads the broker and the cluster of the dir. KRaft's brokers are called nodes.
func (d *LogDir) readMeta() error {
	data, err := os.ReadFile(filepath.Join(d.Path, "meta.properties"))
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(bytes.NewReader(data)); lines.Scan(); {
		key, value, _ := strings.Cut(strings.TrimSpace(lines.Text()), "=")
		switch key {
		case "broker.id", "node.id":
			id, err := strconv.ParseInt(value, 10, 32)
			if err != nil {
				return err
			}
			d.Broker = cluster.BrokerID(id)
		case "cluster.id":
			d.ClusterID = value
		}
	}
	return nil
}

func readEntry(dir string, e fs.DirEntry) (LogDirEntry, error) {
	out := LogDirEntry{Name: e.Name(), Epoch: cluster.NoLeaderEpoch}
	info, err := e.Info()
	if err != nil {
		return out, err
	}
	out.Changed = changed(info)
	path := filepath.Join(dir, e.Name())
	files, err := os.ReadDir(path)
	if err != nil {
		return out, err
	}
	for _, f := range files {
		out.Kept = out.Kept || f.Name() == "keep"
		switch {
		case f.IsDir() && strings.HasPrefix(f.Name(), "cut-"):
			out.Cut = append(out.Cut, readNote(path, f.Name()))
		case f.IsDir() && strings.HasPrefix(f.Name(), "lost-"):
			out.Lost = append(out.Lost, readNote(path, f.Name()))
		}
		if info, err := f.Info(); err == nil {
			out.Bytes += info.Size()
		} else if !os.IsNotExist(err) {
			return out, err
		}
	}
	epochs, err := os.ReadFile(filepath.Join(path, "leader-epoch-checkpoint"))
	if err == nil {
		out.Epoch = latestEpoch(string(epochs))
	}
	meta, err := os.ReadFile(filepath.Join(path, "partition.metadata"))
	if err != nil {
		return out, nil // it is written late, and not by old releases
	}
	if _, id, ok := strings.Cut(string(meta), "topic_id:"); ok {
		out.TopicID, _ = cluster.ParseTopicID(strings.TrimSpace(id)) // a partly written file has no valid id
	}
	return out, nil
}

func readNote(dir, name string) NotedRecords {
	about, err := os.ReadFile(filepath.Join(dir, name, "about.txt"))
	if err != nil {
		about = []byte(err.Error())
	}
	return NotedRecords{name, strings.ReplaceAll(strings.TrimSpace(string(about)), "\n", "; ")}
}

// latestEpoch reads the last entry of a leader-epoch-checkpoint: a version, a count, and lines of an epoch and its
// first offset.
func latestEpoch(text string) cluster.LeaderEpoch {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	if len(lines) < 3 {
		return cluster.NoLeaderEpoch
	}
	epoch, _, _ := strings.Cut(lines[len(lines)-1], " ")
	n, err := strconv.ParseInt(epoch, 10, 32)
	if err != nil {
		return cluster.NoLeaderEpoch
	}
	return cluster.LeaderEpoch(n)
}

// suffixed matches directories that are not used as replicas (Kafka: LocalLog.DeleteDirPattern and similar ones).
var suffixed = lazy.Regexp(`^(\S+)\.\S+-(delete|stray|future)$`)

// kindOf parses a directory's name. kind is "" for a replica. ok is false if Kafka makes no such directory.
func kindOf(name string) (tp cluster.TopicPartition, kind string, ok bool) {
	if m := suffixed().FindStringSubmatch(name); m != nil {
		name, kind = m[1], m[2]
	}
	dash := strings.LastIndexByte(name, '-')
	if dash < 1 {
		return tp, kind, false
	}
	n, err := strconv.ParseInt(name[dash+1:], 10, 32)
	return cluster.TopicPartition{Topic: name[:dash], Partition: int32(n)}, kind, err == nil && n >= 0
}
