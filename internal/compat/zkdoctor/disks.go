package zkdoctor

import (
	"fmt"
	"strconv"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// removalGrace is how long a directory may wait for its removal: log.segment.delete.delay.ms is a minute by default.
const removalGrace = 10 * time.Minute

// disks compares the contents of log dirs with the store.
func (v *view) disks(dirs []LogDir) []finding.Finding {
	var out []finding.Finding
	for i := range dirs {
		out = append(out, v.disk(&dirs[i])...)
	}
	return out
}

func (v *view) disk(d *LogDir) []finding.Finding {
	if d.Err != "" {
		return []finding.Finding{{
			Code: "log-dir-unreadable", Severity: finding.Error, Subject: d.Path,
			What:     fmt.Sprintf("Log dir %s cannot be read.", d.Path),
			Evidence: []finding.Evidence{{Where: d.Path, Value: d.Err}},
			Means:    "Its disk may have failed, it may not exist, or this user may not read it.",
			Next:     "Run the doctor on the broker's machine as the broker's user. Check the system's log for disk errors.",
		}}
	}
	if f, foreign := v.foreign(d); foreign {
		return []finding.Finding{f}
	}
	out := append(lostRecords(d), cutRecords(d)...)
	if d.Broker == cluster.NoBroker {
		return append(out, finding.Finding{
			Code: "log-dir-without-owner", Severity: finding.Info, Subject: d.Path,
			What:     fmt.Sprintf("Log dir %s has no meta.properties, so its broker is unknown and its replicas are not checked.", d.Path),
			Evidence: []finding.Evidence{{Where: d.Path, Value: count(len(d.Entries), "folder")}},
			Means:    "A broker writes the file at its first start.",
			Next:     "If a broker has used it, find out why the file is missing.",
		})
	}
	return append(out, v.directories(d)...)
}

// foreign reports whether a dir belongs to another cluster.
func (v *view) foreign(d *LogDir) (finding.Finding, bool) {
	n := v.node(coord.ClusterIDPath)
	if n == nil || d.ClusterID == "" {
		return finding.Finding{}, false
	}
	id, err := coord.DecodeClusterID(n.Data)
	if err != nil || id == d.ClusterID {
		return finding.Finding{}, false
	}
	return finding.Finding{
		Code: "log-dir-of-another-cluster", Severity: finding.Error, Subject: d.Path,
		What:     fmt.Sprintf("Log dir %s belongs to another cluster.", d.Path),
		Evidence: []finding.Evidence{v.see(coord.ClusterIDPath), {Where: d.Path + "/meta.properties", Value: "cluster.id=" + d.ClusterID}},
		Means:    "A broker does not start with it. Either this is not the ZooKeeper of the broker's cluster, or the chroot is different, or ZooKeeper's data was lost and created again.",
		Next:     "Compare zookeeper.connect of the broker with --zookeeper. Do not change meta.properties unless you know that the cluster metadata was lost.",
	}, true
}

// notes returns one kind of notes about the records in a log dir.
func notes(d *LogDir, kind func(LogDirEntry) []NotedRecords) (seen []finding.Evidence) {
	for _, e := range d.Entries {
		for _, n := range kind(e) {
			seen = append(seen, finding.Evidence{Where: d.Path + "/" + e.Name + "/" + n.Name, Value: n.About})
		}
	}
	return seen
}

// lostRecords finds logs that lead without some of their segments.
func lostRecords(d *LogDir) []finding.Finding {
	seen := notes(d, func(e LogDirEntry) []NotedRecords { return e.Lost })
	if seen == nil {
		return nil
	}
	return []finding.Finding{{
		Code: "records-lost", Severity: finding.Error, Subject: d.Path,
		What:     fmt.Sprintf("Records are missing in the middle or at the start of %s in log dir %s.", either(len(seen), "a log", "logs"), d.Path),
		Evidence: seen,
		Means:    "Segment files were missing or too short when the broker started, and no complete replica could lead. Consumers skip these records.",
		Next: "Check the disk, and find out whether somebody deleted the files. If you have a backup, stop the broker and put them back. " +
			"This finding ends after 7 days, or when you remove the directories above.",
	}}
}

// cutRecords finds records that recovery cut off logs and keeps.
func cutRecords(d *LogDir) []finding.Finding {
	seen := notes(d, func(e LogDirEntry) []NotedRecords { return e.Cut })
	if seen == nil {
		return nil
	}
	return []finding.Finding{{
		Code: "records-set-aside", Severity: finding.Warning, Subject: d.Path,
		What: fmt.Sprintf("Log dir %s keeps records that were truncated from %s.", d.Path,
			either(len(seen), "a log", "logs, "+strconv.Itoa(len(seen))+" times")),
		Evidence: seen,
		Means: "After a crash or damage, a log is truncated at its first invalid batch. Later records were fetched again " +
			"if another replica had them. With a single replica they are only here, and may be removed after 7 days.",
		Next: "Show the records with klamm log dump DIRECTORY. If the topic lacks them, produce them again, or copy the directory to a safe place.",
	}}
}

// directories checks the replicas in a dir, and the remains of others.
func (v *view) directories(d *LogDir) []finding.Finding {
	var deleted, strays, former, moving, kept, younger []finding.Evidence
	var old time.Duration
	var deletedBytes, strayBytes int64
	for _, e := range d.Entries {
		tp, kind, ok := logfile.ParseDir(e.Name)
		seen := finding.Evidence{Where: d.Path + "/" + e.Name, Value: fmt.Sprintf("%d bytes", e.Bytes)}
		t := v.topics[tp.Topic]
		switch {
		case !ok, isRestorable(e.Name):
		case kind == logfile.DeleteDirSuffix:
			deleted, deletedBytes = append(deleted, seen), deletedBytes+e.Bytes
			old = max(old, v.taken.Sub(e.Changed))
		case e.Kept:
			kept = append(kept, seen)
		case kind == logfile.StrayDirSuffix, !v.belongs(tp, d.Broker):
			strays, strayBytes = append(strays, seen), strayBytes+e.Bytes
		case t.decoded && !t.id.IsZero() && !e.TopicID.IsZero() && e.TopicID != t.id:
			former = append(former, finding.Evidence{Where: seen.Where, Value: "topic id " + e.TopicID.String()}, finding.Evidence{Where: t.node.Path, Value: "topic id " + t.id.String()})
		case kind == "" && v.olderThan(tp, e):
			younger = append(younger, finding.Evidence{Where: seen.Where, Value: fmt.Sprintf("leader epoch %d", e.Epoch)}, v.see(coord.PartitionStatePath(tp)))
		case kind == logfile.FutureDirSuffix:
			moving = append(moving, seen)
		}
	}
	var out []finding.Finding
	if deleted != nil {
		out = append(out, v.deletedDirectories(d, deleted, deletedBytes, old))
	}
	if strays != nil {
		out = append(out, finding.Finding{
			Code: "stray-directories", Severity: finding.Warning, Subject: d.Path,
			What:     fmt.Sprintf("Log dir %s of broker %d has %s without an assignment, %d bytes.", d.Path, d.Broker, count(len(strays), "replica"), strayBytes),
			Evidence: strays,
			Means:    "They use disk space. A reassignment or deletion left them while the broker was down, or the topics' nodes were removed by hand.",
			Next:     fmt.Sprintf("Make sure that the data is not needed. Then stop broker %d, move these directories away, and start it.", d.Broker),
		})
	}
	if kept != nil {
		out = append(out, finding.Finding{
			Code: "kept-logs", Severity: finding.Warning, Subject: d.Path,
			What: fmt.Sprintf("Log dir %s of broker %d has %s that the broker keeps, although ZooKeeper does not "+
				"assign them to it.", d.Path, d.Broker, count(len(kept), "log")),
			Evidence: kept,
			Means: "When the broker started, the metadata in ZooKeeper was older than these logs or did not know their " +
				"topics. They may hold records that no other replica has.",
			Next: "docs/reference/failures.md#use-a-kept-log-again describes how to use such a log again. If the data is not needed, stop the broker and remove the directories.",
		})
	}
	if younger != nil {
		out = append(out, finding.Finding{
			Code: "store-older-than-logs", Severity: finding.Error, Subject: d.Path,
			What: fmt.Sprintf("The metadata in ZooKeeper is older than %s in log dir %s of broker %d.",
				count(len(younger)/2, "log"), d.Path, d.Broker),
			Evidence: younger,
			Means: "A controller writes a leader epoch to ZooKeeper before it informs brokers. " +
				"So a backup of ZooKeeper was restored, or the cluster no longer uses this ZooKeeper.",
			Next: "Make sure that the cluster should use this ZooKeeper. Then klamm's brokers raise the epochs " +
				"at their next start.",
		})
	}
	if former != nil {
		out = append(out, finding.Finding{
			Code: "directories-of-former-topics", Severity: finding.Error, Subject: d.Path,
			What:     fmt.Sprintf("Log dir %s of broker %d has replicas of former topics whose names are used again.", d.Path, d.Broker),
			Evidence: former,
			Means:    "While they exist, the broker refuses its replica of the new topic (INCONSISTENT_TOPIC_ID), and Kafka's controller ignores this.",
			Next:     fmt.Sprintf("Make sure that the data is not needed. Then stop broker %d, move these directories away, and start it.", d.Broker),
		})
	}
	if moving != nil {
		out = append(out, finding.Finding{
			Code: "replicas-moving", Severity: finding.Info, Subject: d.Path,
			What:     fmt.Sprintf("%s being moved to log dir %s of broker %d.", either(len(moving), "A replica is", count(len(moving), "replica")+" are"), d.Path, d.Broker),
			Evidence: moving,
			Means:    "kafka-reassign-partitions moves replicas between log dirs.",
			Next:     "While the broker runs, kafka-log-dirs shows the progress (isFuture, offsetLag).",
		})
	}
	return out
}

// isRestorable reports whether a directory is in the trash, or is an unfinished download. Both end in -delete, but
// stay on purpose.
func isRestorable(name string) bool {
	_, isTrashed := logfile.ParseTrashedDir(name)
	_, isStaged := logfile.ParseStagedDir(name)
	return isTrashed || isStaged
}

func (v *view) deletedDirectories(d *LogDir, seen []finding.Evidence, bytes int64, old time.Duration) finding.Finding {
	f := finding.Finding{
		Code: "deleted-directories", Severity: finding.Info, Subject: d.Path,
		What:     fmt.Sprintf("Log dir %s of broker %d has %s to remove, %d bytes.", d.Path, d.Broker, either(len(seen), "a directory", strconv.Itoa(len(seen))+" directories"), bytes),
		Evidence: seen,
		Means:    "The broker removes the files of deleted replicas after log.segment.delete.delay.ms.",
		Next:     "Check again in a minute.",
	}
	if old > removalGrace {
		f.Severity = finding.Warning
		f.What = fmt.Sprintf("Log dir %s of broker %d has %s to remove, the oldest for %v, %d bytes.", d.Path, d.Broker, either(len(seen), "a directory", strconv.Itoa(len(seen))+" directories"), old.Round(time.Minute), bytes)
		f.Means = "That is far longer than the default of log.segment.delete.delay.ms. A broker that is down removes them after its start. After an error, Kafka's brokers only retry at their next start."
		f.Next = fmt.Sprintf("Make sure that broker %d runs, and check its log for a failed removal. Correct the cause (permissions, a mount) and restart it. You can also remove these directories by hand, because they are no longer used.", d.Broker)
	}
	return f
}

// olderThan reports whether a log has a later leader epoch than the store.
func (v *view) olderThan(tp cluster.TopicPartition, e LogDirEntry) bool {
	t := v.topics[tp.Topic]
	if t == nil || t.id != e.TopicID || t.id.IsZero() {
		return false
	}
	p := t.partitions[tp.Partition]
	return p != nil && p.state != nil && e.Epoch > p.state.LeaderEpoch
}
