package zkdoctor

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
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
	data, err := os.ReadFile(filepath.Join(d.Path, logfile.Meta))
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	meta, err := logfile.DecodeMeta(data)
	d.Broker, d.ClusterID = meta.BrokerID, meta.ClusterID
	return err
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
		out.Kept = out.Kept || f.Name() == logfile.Keep
		switch {
		case f.IsDir() && strings.HasPrefix(f.Name(), logfile.CutPrefix):
			out.Cut = append(out.Cut, readNote(path, f.Name()))
		case f.IsDir() && strings.HasPrefix(f.Name(), logfile.LostPrefix):
			out.Lost = append(out.Lost, readNote(path, f.Name()))
		}
		if info, err := f.Info(); err == nil {
			out.Bytes += info.Size()
		} else if !os.IsNotExist(err) {
			return out, err
		}
	}
	// Both files are written late, and may be missing or partly written.
	if data, err := os.ReadFile(filepath.Join(path, logfile.LeaderEpochs)); err == nil {
		if epochs, _ := logfile.DecodeEpochs(data); len(epochs) > 0 {
			out.Epoch = epochs[len(epochs)-1].Epoch
		}
	}
	if data, err := os.ReadFile(filepath.Join(path, logfile.PartitionMeta)); err == nil {
		out.TopicID, _ = logfile.DecodePartitionMeta(data)
	}
	return out, nil
}

func readNote(dir, name string) NotedRecords {
	about, err := os.ReadFile(filepath.Join(dir, name, logfile.About))
	if err != nil {
		about = []byte(err.Error())
	}
	return NotedRecords{name, strings.ReplaceAll(strings.TrimSpace(string(about)), "\n", "; ")}
}
