package inplace

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/compat/convert"
	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// Survey reads the directories. The caller adds what klamm's configuration and its store say.
func (n *Node) Survey() (r convert.Report, err error) {
	r = convert.Report{Direction: n.Direction, Node: n.Kafka.ID, IsBroker: n.Kafka.IsBroker, Clean: true}
	inUse := map[cluster.TopicPartition]string{}
	for _, d := range n.dirs {
		if err := n.identify(d, &r); err != nil {
			return r, err
		}
		if d.hasLogs {
			if err := n.surveyLogs(d, &r, inUse); err != nil {
				return r, err
			}
		}
	}
	if n.Direction == convert.FromKRaft && n.Kafka.IsController {
		log, err := replay(n.metadata)
		if err != nil {
			return r, err
		}
		r.State = convert.StateOfLog(log, n.Kafka.Voters)
	}
	slices.Sort(r.StreamsGroups)
	return r, nil
}

// identify checks that a directory belongs to this node, and to the program that it is taken from.
func (n *Node) identify(d *dir, r *convert.Report) error {
	m, err := d.meta()
	source, _ := n.versions()
	switch {
	case err != nil:
		return err
	case m.Version == noMeta && !d.hasLogs && (n.Direction == convert.ToKRaft || d != n.metadata):
		return nil
	case m.Version == noMeta:
		return convert.Refuse("%s has no %s, so %s has not used it. Mount its disk, or correct the configuration", d.Path(), logfile.Meta, n.Direction.Source())
	case m.Version == logfile.MetaInMigration:
		return convert.Refuse("another migration of %s was interrupted. Run its command again, with the same configuration", d.Path())
	case m.Version == logfile.MetaOfKRaft && source != m.Version && !d.hasLogs:
		return convert.Refuse("%s is formatted for Kafka already. Use an empty directory, without kafka-storage.sh format", d.Path())
	case m.Version != source:
		return convert.Refuse("%s does not belong to %s: its %s has version %d", d.Path(), n.Direction.Source(), logfile.Meta, m.Version)
	case m.BrokerID != n.Kafka.ID:
		return convert.Refuse("%s belongs to node %d, but node.id=%d is configured", d.Path(), m.BrokerID, n.Kafka.ID)
	case r.ClusterID != "" && r.ClusterID != m.ClusterID:
		return convert.Refuse("%s belongs to cluster %s, and another directory to cluster %s", d.Path(), m.ClusterID, r.ClusterID)
	}
	if r.ClusterID = m.ClusterID; n.Direction == convert.FromKRaft {
		r.LogDirs = append(r.LogDirs, m.DirectoryID)
	}
	return nil
}

// partitionDir is a directory with records.
type partitionDir struct {
	name string
	convert.Replica
}

// partitions lists the directories of a log dir that either program would use or delete, apart from deleted ones.
func (n *Node) partitions(d *dir) (out []partitionDir, err error) {
	entries, err := d.ReadDir(".")
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		p := partitionDir{name: e.Name()}
		tp, suffix, isPartition := logfile.ParseDir(p.name)
		trashed, isTrashed := logfile.ParseTrashedDir(p.name)
		_, isJournal := logfile.ParseJournalName(p.name)
		switch {
		case isJournal && n.Direction == convert.ToKRaft:
			return nil, convert.Refuse("%s was not closed cleanly, and Kafka would lack the records in %s. "+
				"Start klamm and stop it cleanly", d.Path(), p.name)
		case e.Type()&fs.ModeSymlink != 0 && isPartition:
			return nil, convert.Refuse("%s/%s is a symbolic link. Replace it with the directory that it points to", d.Path(), p.name)
		case !e.IsDir() || p.name == d.etcd || p.name == kraft.LogDir || p.name == "remote-log-index-cache":
			continue
		case !isPartition && n.Direction == convert.ToKRaft:
			return nil, convert.Refuse("Kafka does not start with %s/%s, which is not the directory of a partition. Move it out of the log dir", d.Path(), p.name)
		case isTrashed:
			p.TopicPartition, p.ID, p.Place = trashed.TopicPartition, trashed.ID, convert.Trashed
		case isPartition && (suffix == "" || suffix == logfile.FutureDirSuffix):
			if p.TopicPartition = tp; suffix != "" {
				p.Place = convert.Moving
			}
			if err := p.read(d); err != nil {
				return nil, fmt.Errorf("%s/%s: %w; start %s and stop it cleanly, which repairs the file", d.Path(), p.name, err, n.Direction.Source())
			}
		default:
			continue
		}
		out = append(out, p)
	}
	return out, nil
}

func (p *partitionDir) read(d *dir) error {
	meta, err := readOptional(d, path.Join(p.name, logfile.PartitionMeta))
	if err == nil {
		p.ID, err = logfile.DecodePartitionMeta(meta)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", logfile.PartitionMeta, err)
	}
	var epochs []logfile.EpochStart
	data, err := readOptional(d, path.Join(p.name, logfile.LeaderEpochs))
	if err == nil {
		epochs, err = logfile.DecodeEpochs(data)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", logfile.LeaderEpochs, err)
	}
	if p.Epoch = cluster.NoLeaderEpoch; len(epochs) > 0 {
		p.Epoch = epochs[len(epochs)-1].Epoch
	}
	return nil
}

// surveyLogs adds the replicas of a log dir to the report. inUse has the log dir of each partition so far.
func (n *Node) surveyLogs(d *dir, r *convert.Report, inUse map[cluster.TopicPartition]string) error {
	partitions, err := n.partitions(d)
	if err != nil {
		return err
	}
	r.Clean = r.Clean && exists(d, logfile.CleanShutdown)
	listed, err := n.listed(d, r)
	if err != nil {
		return err
	}
	for _, p := range partitions {
		if p.Place == convert.InUse {
			if other := inUse[p.TopicPartition]; other != "" {
				return convert.Refuse("%s is in %s and in %s. Start %s, which decides between them or names the next step", p.name, other, d.Path(), n.Direction.Source())
			}
			inUse[p.TopicPartition], p.Missing = d.Path(), min(listed[p.TopicPartition].doubt, cluster.EndMissing)
			delete(listed, p.TopicPartition)
		}
		r.Replicas = append(r.Replicas, p.Replica)
		if p.Place == convert.InUse && p.Topic == cluster.GroupOffsetsTopic && n.Direction == convert.ToKRaft {
			r.StreamsGroups = append(r.StreamsGroups, streamsGroups(d, p.name)...)
		}
	}
	for _, tp := range slices.SortedFunc(maps.Keys(listed), cluster.TopicPartition.Compare) {
		gone := convert.Replica{TopicPartition: tp, ID: listed[tp].id, Place: convert.Nowhere, Missing: listed[tp].doubt}
		if listed[tp].hadDir {
			gone.Missing = cluster.AllMissing
		}
		if gone.Missing != cluster.NothingMissing { // otherwise it has never had a record
			r.Replicas = append(r.Replicas, gone)
		}
	}
	return nil
}

// listing is what the files at the top of a log dir say about a replica.
type listing struct {
	id     cluster.TopicID
	doubt  cluster.MissingRecords
	hadDir bool
}

// listed reads klamm's register and the checkpoints, and adds the name of the dir's last start to the report.
func (n *Node) listed(d *dir, r *convert.Report) (map[cluster.TopicPartition]listing, error) {
	out := map[cluster.TopicPartition]listing{}
	if n.Direction == convert.FromKRaft {
		return out, nil
	}
	data, err := readOptional(d, logfile.Replicas)
	if err = cmp.Or(err, logfile.CheckVersion(path.Join(d.Path(), logfile.Replicas), data)); err != nil {
		return nil, err
	}
	start, held, _ := logfile.DecodeRegister(data)
	r.LogDirs = append(r.LogDirs, start.ID)
	for _, name := range []string{logfile.RecoveryPoints, logfile.HighWatermarks} {
		data, err := readOptional(d, name)
		if err != nil {
			return nil, err
		}
		offsets, _ := logfile.DecodeOffsets(data) // both programs start without it
		for tp, offset := range offsets {
			// A checkpoint has no topic ids, and may still list a deleted topic. The register does not.
			if _, isHeld := held[tp]; offset > 0 && (isHeld || !start.Whole) {
				out[tp] = listing{hadDir: true}
			}
		}
	}
	for tp, entry := range held {
		out[tp] = listing{entry.ID, entry.Missing, out[tp].hadDir}
	}
	return out, nil
}

// readFile calls read with the content of a file.
func readFile(fsys vfs.FS, name string, read func(io.Reader) error) error {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		err = read(io.NewSectionReader(f, 0, size))
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("%s: %w", path.Join(fsys.Path(), name), err)
	}
	return nil
}

// segments returns the segments of a log in their order, and its newest snapshot of KRaft, or "".
func segments(fsys vfs.FS, log string) (names []string, snapshot string, err error) {
	entries, err := fsys.ReadDir(log)
	for _, e := range entries {
		if _, suffix, ok := logfile.ParseName(e.Name()); ok && suffix == logfile.LogSuffix {
			names = append(names, path.Join(log, e.Name()))
		} else if _, ok := kraft.ParseSnapshotName(e.Name()); ok {
			snapshot = max(snapshot, e.Name())
		}
	}
	slices.Sort(names)
	return names, snapshot, err
}

func replay(d *dir) (*kraft.Replay, error) {
	log := kraft.NewReplay()
	names, snapshot, err := segments(d, kraft.LogDir)
	if errors.Is(err, fs.ErrNotExist) { // the controller has never run
		return log, nil
	}
	if end, ok := kraft.ParseSnapshotName(snapshot); ok && err == nil {
		err = readFile(d, path.Join(kraft.LogDir, snapshot), func(r io.Reader) error { return log.Snapshot(r, end) })
	}
	for i := 0; i < len(names) && err == nil; i++ {
		err = readFile(d, names[i], func(r io.Reader) error { return log.Segment(r, i == len(names)-1) })
	}
	return log, err
}
