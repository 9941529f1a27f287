package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

// Fillable is a partition without a leader, beside its copy in the backup.
type Fillable struct {
	Name      string           `json:"-" col:"PARTITION,name"`
	Topic     string           `json:"topic"`
	Partition int32            `json:"partition"`
	Brokers   klammapi.Brokers `json:"brokers" col:"RUNNING"` // with a replica that can be elected
	Away      klammapi.Brokers `json:"away" col:"DOWN"`
	LogEnd    int64            `json:"logEnd" col:"LOG END"` // of the longest running replica
	CopyStart int64            `json:"copyStart"`
	CopyEnd   int64            `json:"copyEnd"`
	Copy      string           `json:"-" col:"BACKUP"`
	AsOf      time.Time        `json:"asOf,omitzero"`
	Bytes     klammapi.Bytes   `json:"bytes" col:"DOWNLOAD"`
	// Unread is a restore point that cannot be read, and may have later records.
	Unread time.Time `json:"unread,omitzero"`

	lacking klammapi.Brokers
}

// IsUnused reports an internal partition that has never had a record, as far as the backup knows.
func (f Fillable) IsUnused() bool { return cluster.IsInternalTopic(f.Topic) && f.CopyEnd == 0 }

// IsUnknown reports a partition whose records, if it had any, are all in a restore point that cannot be read.
func (f Fillable) IsUnknown() bool { return !f.Unread.IsZero() && f.CopyEnd == 0 && !f.IsUnused() }

// checkKnown refuses to take an unknown copy for an empty one.
func checkKnown(plan []Fillable) error {
	i := slices.IndexFunc(plan, Fillable.IsUnknown)
	if i < 0 {
		return nil
	}
	return &ops.Error{Kind: ops.Failed,
		Text: fmt.Sprintf("the backup of %s is unknown: the restore point of %s cannot be read, and no earlier one has "+
			"records of it", plan[i].Name, klammapi.PointTime(plan[i].Unread)),
		Next: "Put the missing or damaged file in points/ back, or go on without those records with --skip-damaged."}
}

// PlanFill compares the partitions without a leader with the backup.
func PlanFill(ctx context.Context, c *ops.Client, q klammapi.BucketFill) ([]Fillable, error) {
	offline, err := c.ToElect(ctx, q.Topic, true)
	if err != nil {
		return nil, err
	}
	running, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	all, byName := make([]Fillable, len(offline)), map[string]*Fillable{}
	for i, p := range offline {
		all[i] = Fillable{Name: fmt.Sprint(p.Topic, "-", p.Partition), Topic: p.Topic, Partition: p.Partition,
			Away: slices.Clone(p.Copies)}
		byName[all[i].Name] = &all[i]
	}
	for _, id := range running.Brokers {
		var replicas []klammapi.OfflineReplica
		if err := c.Conn.Query(ctx, id, "/bucket/offline", q, &replicas); err != nil {
			return nil, err
		}
		for _, r := range replicas {
			name := fmt.Sprint(r.Topic, "-", r.Partition)
			if byName[name] == nil {
				return nil, &ops.Error{Kind: ops.Failed, Text: "the leader of " + name + " is changing", Next: "Try again."}
			}
			byName[name].add(id, r)
		}
	}
	return all, nil
}

func (f *Fillable) add(broker int32, r klammapi.OfflineReplica) {
	f.Brokers, f.Away = append(f.Brokers, broker), slices.DeleteFunc(f.Away, func(id int32) bool { return id == broker })
	f.LogEnd, f.Bytes = max(f.LogEnd, r.LogEnd), f.Bytes+r.Bytes
	f.CopyStart, f.CopyEnd, f.AsOf, f.Copy = r.CopyStart, r.CopyEnd, r.AsOf, "no records"
	if r.CopyEnd > r.CopyStart {
		f.Copy = fmt.Sprintf("offsets %d to %d", r.CopyStart, r.CopyEnd-1)
		if !r.AsOf.IsZero() {
			f.Copy += ", as of " + r.AsOf.Local().Format(time.DateTime+" MST")
		}
	}
	f.Unread = r.Unread
	if f.IsUnknown() {
		f.Copy = "unknown"
	}
	if !r.Done {
		f.lacking = append(f.lacking, broker)
	}
}

// Fill has the running replicas of a plan's partitions download what they lack, and then elects leaders. It calls show
// with the progress.
func Fill(ctx context.Context, c *ops.Client, q klammapi.BucketFill, plan []Fillable, show func(klammapi.BucketDownload)) error {
	if err := checkKnown(plan); err != nil && !q.SkipDamaged {
		return err
	}
	f := &filling{c: c, q: q, planned: map[string]klammapi.Brokers{}, show: show}
	for _, p := range plan {
		f.planned[p.Name] = p.Brokers
	}
	return poll(ctx, c, "the downloads continue; run the same command again to finish",
		func(ctx context.Context, _ *klammapi.Bucket) (bool, error) {
			if len(f.downloading) > 0 {
				return f.follow(ctx)
			}
			return f.advance(ctx)
		})
}

type filling struct {
	c           *ops.Client
	q           klammapi.BucketFill
	planned     map[string]klammapi.Brokers // the user has agreed to no other election, and to none without these replicas
	show        func(klammapi.BucketDownload)
	downloading klammapi.Brokers
}

// advance compares again, because a broker may have restarted or returned. It elects if no replica lacks anything, and
// is done when the leaders have taken over.
func (f *filling) advance(ctx context.Context) (done bool, _ error) {
	plan, err := PlanFill(ctx, f.c, f.q)
	if err != nil {
		return false, err
	}
	var offline []ops.PartitionState
	var lacking klammapi.Brokers
	for _, p := range slices.DeleteFunc(plan, func(p Fillable) bool { return len(f.planned[p.Name]) == 0 }) {
		for _, id := range f.planned[p.Name] {
			if !slices.Contains(p.Brokers, id) {
				return false, fmt.Errorf("the replica of %s on broker %d has gone offline", p.Name, id)
			}
		}
		offline, lacking = append(offline, ops.PartitionState{Topic: p.Topic, Partition: p.Partition}), append(lacking, p.lacking...)
	}
	if len(lacking) == 0 {
		_, err := f.c.Elect(ctx, offline, true)
		return len(offline) == 0, err
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(lacking))) {
		if err := f.c.Conn.Query(ctx, id, "/bucket/fill", f.q, &struct{}{}); err != nil {
			return ops.IsRefusal(err), err
		}
		f.downloading = append(f.downloading, id)
	}
	return false, nil
}

// follow shows the download that will take longest.
func (f *filling) follow(ctx context.Context) (failed bool, _ error) {
	var longest *klammapi.BucketDownload
	for _, id := range f.downloading {
		var d *klammapi.BucketDownload
		switch err := f.c.Conn.Query(ctx, id, "/bucket/filling", struct{}{}, &d); {
		case err != nil:
			return false, err
		case d == nil:
		case d.Stopped:
			return true, &ops.Error{Kind: ops.Failed, Text: fmt.Sprintf("broker %d cannot fill its replicas: %s", id, d.Problem),
				Next: "No leader was elected. Run the same command again to continue."}
		case longest == nil || d.Total-d.Done > longest.Total-longest.Done:
			longest = d
		}
	}
	if longest == nil {
		f.downloading = nil
	} else {
		f.show(*longest)
	}
	return false, nil
}
