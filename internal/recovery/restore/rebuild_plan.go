package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket"
	"klamm/internal/recovery/bucket/round"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
)

// Rebuilding has the input of `klamm cluster restore URL`.
type Rebuilding struct {
	coord.Rebuild
	URL    string
	Bucket *archive.Bucket
	Point  *archive.Point
	// IsChosen is set if --at has selected the point.
	IsChosen bool
	// Config and Disks are those of the broker on which the command runs. Disks is nil if they have downloads already.
	Config *config.Broker
	Disks  vfs.Disks
	// Brokers chooses the brokers that get the replicas.
	Brokers func(former []cluster.BrokerID) ([]cluster.BrokerID, error)
	Accept  []string // the settings that may keep less than those of the lost brokers
}

// RebuildPlan is a restore that has passed its checks.
type RebuildPlan struct {
	Saved migrate.Tree // the state in the point
	// State is ready for an empty store. With StateOnly it is a backup like one in a file.
	State   migrate.Backup
	Brokers []cluster.BrokerID
	Notes   []string
	// Sum names the state. It is the same on all hosts, although the first may have had no need for --at.
	Sum string
}

// Plan compares the point with the bucket, and with the broker's disks and settings. It writes nothing. The error has
// all refusals.
func (r Rebuilding) Plan(ctx context.Context) (RebuildPlan, error) {
	plan, err := r.plan(ctx)
	plan.Sum = plan.State.Tree.Checksum()
	if err != nil || !r.IsChosen {
		return plan, err
	}
	newest, _, err := archive.Newest(ctx, r.Bucket, time.Time{})
	r.Earlier = newest != r.Point.Key
	all := plan.State.Tree.Nodes
	all[slices.IndexFunc(all, func(n coord.Node) bool { return n.Path == coord.BucketPath })] = r.bucketNode()
	return plan, err
}

// bucketNode returns the node that tells the brokers of the restored cluster where their replicas are.
func (r Rebuilding) bucketNode() coord.Node {
	stored := round.Describe(r.Point, r.URL, nil)
	stored.Rebuild = &r.Rebuild
	return coord.Node{Path: coord.BucketPath, Data: coord.EncodeBucket(stored)}
}

func (r Rebuilding) plan(ctx context.Context) (plan RebuildPlan, err error) {
	if plan.State, err = ReadState(ctx, r.Bucket, r.Point); err != nil {
		return plan, err
	}
	plan.Saved = plan.State.Tree
	plan.State.Tree.Nodes = slices.Clone(plan.Saved.Nodes)
	plan.State.Tree.Add(r.bucketNode())
	if r.StateOnly {
		return plan, nil
	}
	former := brokersOf(plan.Saved)
	if plan.Brokers, err = r.Brokers(former); err != nil {
		return plan, err
	}
	if plan.State.Tree, err = plan.State.Restorable(); err != nil {
		return plan, err
	}
	if plan.State.Tree, err = rebuiltState(plan.State.Tree, r.Point, plan.Brokers); err != nil {
		return plan, err
	}
	saved, needs := bucket.NodesOf(plan.Saved), r.needs(bucket.NodesOf(plan.State.Tree))
	objectNotes, objectsErr := r.CheckObjects(ctx)
	defaultNotes, defaultsErr := checkDefaults(saved, r.Config, r.Accept)
	plan.Notes = slices.Concat(notesOnBrokers(plan.Brokers, former, needs), notesOnSkipped(saved, r.Point), objectNotes,
		defaultNotes, notesOnUsers(saved, r.Config))
	return plan, errors.Join(objectsErr, r.checkRoom(plan.Brokers, needs), defaultsErr)
}

// CheckObjects is the part of Plan that a repeated restore needs.
func (r Rebuilding) CheckObjects(ctx context.Context) (notes []string, _ error) {
	return checkObjects(ctx, r.Bucket, r.Point, func(string) bool { return true }, r.SkipDamaged)
}

func (r Rebuilding) needs(state bucket.Nodes) map[cluster.BrokerID][]need {
	needs := map[cluster.BrokerID][]need{}
	for name, t := range r.Point.Topics {
		topic, _ := coord.DecodeTopic(state[coord.TopicPath(name)]) // rebuiltState has encoded it
		for n, saved := range t.Partitions {
			for _, id := range topic.Partitions[int32(n)].Replicas {
				needs[id] = append(needs[id], needOf(saved))
			}
		}
	}
	return needs
}

func notesOnBrokers(brokers, former []cluster.BrokerID, needs map[cluster.BrokerID][]need) []string {
	sizes := listFirst(brokers, func(id cluster.BrokerID) string {
		return fmt.Sprintf("broker %d (%s)", id, klammapi.Bytes(totalOf(needs[id])))
	})
	return []string{
		fmt.Sprintf("The replicas go to %s; --brokers names others. The cluster had %s.", sizes,
			klammapi.Plural(len(former), "broker")),
		"The trash, the undo entries and the dynamic settings of single brokers are not restored.",
	}
}

// checkRoom only sees the disks of one broker. Each repeats the check when it starts.
func (r Rebuilding) checkRoom(brokers []cluster.BrokerID, needs map[cluster.BrokerID][]need) error {
	if r.Disks == nil {
		return nil
	}
	spaces, err := r.spaces()
	if err != nil {
		return err
	}
	for _, id := range brokers {
		if r.Config.ID >= 0 && r.Config.ID != id { // a generated id can be any of them
			continue
		}
		if _, err := layOut(needs[id], spaces); err != nil {
			return fmt.Errorf("broker %d: %w. Grow the disk, add one to log.dirs, or name more brokers with --brokers",
				id, err)
		}
	}
	return nil
}

// spaces is like commitlog.Manager.StagingSpace, for log dirs that need not exist yet.
func (r Rebuilding) spaces() (spaces []commitlog.Space, _ error) {
	dirs := slices.DeleteFunc(slices.Clone(r.Config.LogDirs), r.Config.IsCordoned)
	if len(dirs) == 0 {
		dirs = r.Config.LogDirs
	}
	volumes := volume.NewSet(r.Disks, r.Config.VolumeSettings, slog.New(slog.DiscardHandler))
	for _, dir := range dirs {
		v, err := volumes.AddLogDir(dir, logfile.Reserve)
		for at := dir; errors.Is(err, fs.ErrNotExist) && at != filepath.Dir(at); {
			at = filepath.Dir(at)
			v, err = volumes.AddLogDir(at, logfile.Reserve)
		}
		if err != nil {
			return nil, fmt.Errorf("read the free space of the log dir %s: %w", dir, err)
		}
		i := slices.Index(volumes.All(), v)
		if i == len(spaces) {
			spaces = append(spaces, commitlog.Space{Room: v.Status().Room[volume.Produce]})
		}
		spaces[i].Dirs = append(spaces[i].Dirs, dir)
	}
	return spaces, nil
}
