package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// MetaMismatchError reports that a log dir belongs to another cluster or broker, or that its version is not supported.
type MetaMismatchError struct {
	File   string
	Key    string // cluster.id, broker.id or version
	Stored string
	Wanted string
}

// Error returns a message with the file and both values.
func (e *MetaMismatchError) Error() string {
	text := fmt.Sprintf("%s: stored %s %q does not match the configured %q", e.File, e.Key, e.Stored, e.Wanted)
	switch {
	case e.Key == "version" && e.Stored == strconv.Itoa(logfile.MetaOfKRaft):
		text += ": this log dir belongs to a cluster of KRaft. To take over its data, stop all its nodes and run `klamm migrate from-kraft` (docs/guide/kafka-4.md). " +
			"For a new cluster, set log.dirs to an empty folder, without kafka-storage.sh format"
	case e.Key == "version" && e.Stored == strconv.Itoa(logfile.MetaInMigration):
		text += ": `klamm migrate to-kraft` or `from-kraft` was interrupted. Run it again, or with --undo"
	}
	return text
}

// readMetaOf reads one dir's file. found is false if there is none.
func readMetaOf(fsys vfs.FS) (m logfile.MetaProperties, found bool, err error) {
	data, err := vfs.ReadFile(fsys, logfile.Meta)
	if isNotExist(err) {
		return logfile.MetaProperties{BrokerID: cluster.NoBroker}, false, nil
	}
	if err != nil {
		return m, false, err
	}
	file := fsys.Path() + "/" + logfile.Meta
	if m, err = logfile.DecodeMeta(data); err != nil {
		return m, false, fmt.Errorf("%s: %w", file, err)
	}
	if m.Version != 0 {
		return m, false, &MetaMismatchError{File: file, Key: "version", Stored: strconv.Itoa(m.Version), Wanted: "0"}
	}
	return m, true, nil
}

// ReadMeta reads meta.properties of all dirs before the manager opens, to determine the stored broker id and cluster
// id. It skips dirs that are offline or have no file, and those that cannot be read if another one has the file. found
// is false if no dir has one. It returns a *MetaMismatchError if two dirs disagree, or if a file has the KRaft version
// 1.
func ReadMeta(dirs []DirSpec) (m logfile.MetaProperties, found bool, err error) {
	m.BrokerID = cluster.NoBroker
	var unread error
	for _, d := range dirs {
		if d.FS == nil {
			continue
		}
		one, there, err := readMetaOf(d.FS)
		if pe := new(fs.PathError); errors.As(err, &pe) { // Open takes that dir offline
			unread = err
		} else if err != nil {
			return m, false, err
		}
		if !there {
			continue
		}
		if !found {
			m, found = one, true
			continue
		}
		if err := metaMustMatch(one, d.FS, m.ClusterID, m.BrokerID); err != nil {
			return m, false, err
		}
	}
	if !found {
		return m, false, unread
	}
	return m, true, nil
}

// metaMustMatch compares the file with the expected values. Absent values match any.
func metaMustMatch(m logfile.MetaProperties, fsys vfs.FS, clusterID string, broker cluster.BrokerID) error {
	file := fsys.Path() + "/" + logfile.Meta
	if m.ClusterID != "" && clusterID != "" && m.ClusterID != clusterID {
		return &MetaMismatchError{File: file, Key: "cluster.id", Stored: m.ClusterID, Wanted: clusterID}
	}
	if m.BrokerID != cluster.NoBroker && broker != cluster.NoBroker && m.BrokerID != broker {
		return &MetaMismatchError{File: file, Key: "broker.id", Stored: strconv.Itoa(int(m.BrokerID)), Wanted: strconv.Itoa(int(broker))}
	}
	return nil
}

// claimMeta checks a dir's file against this broker, opens the dir's register, and writes the file if it is missing or
// incomplete. A dir without the file is new. The register records that durably before the file is written.
func claimMeta(fsys vfs.FS, clusterID string, broker cluster.BrokerID, openRegister func(isNew bool) error) error {
	m, found, err := readMetaOf(fsys)
	if err != nil {
		return err
	}
	if err := metaMustMatch(m, fsys, clusterID, broker); err != nil {
		return err
	}
	if err := openRegister(!found); err != nil {
		return err
	}
	want := logfile.MetaProperties{ClusterID: clusterID, BrokerID: broker, DirectoryID: m.DirectoryID}
	if found && m == want {
		return nil
	}
	return vfs.WriteFileAtomic(fsys, logfile.Meta, want.Encode(time.Now()))
}
