package inplace

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"klamm/internal/compat/convert"
	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// This file decides what changes on the disks of a node.

// Convert changes the directories by a plan. state is the content of logfile.Takeover, for a broker of klamm.
func (n *Node) Convert(plan *convert.Plan, state []byte, now time.Time) error {
	label := fmt.Sprintf("%s_%s", n.Direction, now.UTC().Format("20060102T150405Z"))
	j := &journal{Version: logfile.Version, Plan: plan.ID, Aside: logfile.AsideDirName(label)}
	for slices.ContainsFunc(n.dirs, func(d *dir) bool { return exists(d, j.Aside) }) {
		label += "x"
		j.Aside = logfile.AsideDirName(label)
	}
	_, version := n.versions()
	for _, d := range n.dirs {
		c, err := n.changesOf(d, plan, j.Aside)
		if err != nil {
			return err
		}
		c.Meta = encodeMeta(version, plan.ClusterID, n.Kafka.ID)
		if d.hasLogs && state != nil {
			c.Files, state = append(c.Files, file{logfile.Takeover, state}), nil
		}
		j.Dirs = append(j.Dirs, c)
	}
	// The state in klamm's etcd is out of date from now on, and the way back needs an empty one.
	if n.Direction == convert.ToKRaft && n.HasMember && n.etcd != nil && exists(n.etcd, "member") {
		j.Etcd = &changes{Path: n.etcd.Path(), Moves: []move{{"member", "member." + label}}}
	}
	if err := n.save(j); err != nil {
		return err
	}
	return n.finish(j)
}

func encodeMeta(version int, clusterID string, id cluster.BrokerID) []byte {
	if version == logfile.MetaOfZooKeeper {
		return fmt.Appendf(nil, "version=%d\ncluster.id=%s\nbroker.id=%d\n", version, clusterID, id)
	}
	return fmt.Appendf(nil, "version=%d\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", version, clusterID, id, cluster.NewTopicID())
}

func (n *Node) changesOf(d *dir, plan *convert.Plan, aside string) (c changes, err error) {
	c.Path = d.Path()
	if c.FormerMeta, err = readOptional(d, logfile.Meta); err != nil {
		return c, err
	}
	setAside := func(name string) { c.Moves = append(c.Moves, move{name, path.Join(aside, name)}) }
	entries, err := d.ReadDir(".")
	if err != nil {
		return c, err
	}
	for _, e := range entries {
		if n.isOutdated(d, e.Name()) {
			setAside(e.Name())
		}
	}
	if d == n.metadata && n.Direction == convert.ToKRaft {
		name, snapshot := plan.Snapshot()
		c.Files = append(c.Files, file{path.Join(kraft.LogDir, name), snapshot})
	} else if d == n.metadata {
		c.Files = append(c.Files, file{kraft.LogDir, []byte(logfile.NoKRaftText)})
	}
	if !d.hasLogs {
		return c, nil
	}
	partitions, err := n.partitions(d)
	for _, p := range partitions {
		switch {
		case p.Place != convert.InUse || !plan.Assigns(n.Kafka.ID, p.TopicPartition, p.ID):
			setAside(p.name)
		case p.ID.IsZero() && n.Direction == convert.ToKRaft: // klamm would adopt the log, and Kafka takes it for a stray
			c.Files = append(c.Files, file{path.Join(p.name, logfile.PartitionMeta), logfile.EncodePartitionMeta(plan.Image.Topics[p.Topic].ID)})
		}
	}
	return c, err
}

// isOutdated reports whether an entry describes the state of the cluster, or the logs at a time before the migration.
// klamm would take its own files of that time for evidence of lost records, or of an older store.
func (n *Node) isOutdated(d *dir, name string) bool {
	if strings.HasPrefix(name, ".klamm_") {
		return name != logfile.Audit && !strings.HasPrefix(name, n.journalName())
	}
	return name == kraft.LogDir || name == "bootstrap.checkpoint" || name == d.etcd
}
