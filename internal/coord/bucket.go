package coord

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// BucketPath holds a Bucket.
const BucketPath = KlammPath + "/bucket"

// Bucket is what a cluster knows about its backup. Points are named by their keys in the bucket.
type Bucket struct {
	URL   string `json:"url"`
	Point string `json:"point"` // the newest one that is confirmed
	// Tried has the later points whose writes have begun. Any other later point is from another cluster.
	Tried []string `json:"tried,omitempty"`
	// Fence rises before uploads without a point are deleted. A round that began earlier must not name them.
	Fence int64       `json:"fence,omitempty"`
	Check BucketCheck `json:"check,omitzero"`

	// These describe Point, so that every broker can report on the backup.
	Whole       string      `json:"whole,omitempty"`
	Bytes       int64       `json:"bytes"`
	Partitions  int         `json:"partitions"`
	Behind      int         `json:"behind,omitempty"`
	FirstBehind string      `json:"first_behind,omitempty"`
	Kept        []KeptPoint `json:"kept,omitempty"`
	Unpruned    Unpruned    `json:"unpruned,omitzero"`

	// Rebuild is set in a cluster that was restored from Point, until it adopts the bucket.
	Rebuild *Rebuild `json:"rebuild,omitempty"`
	Prune   *Prune   `json:"prune,omitempty"`
	// PruneCancelled tells a command that waits for the last prune that it has not succeeded.
	PruneCancelled bool `json:"prune_cancelled,omitempty"`
}

// Rebuild has the options of `klamm cluster restore URL` that brokers need.
type Rebuild struct {
	StateOnly   bool `json:"state_only,omitempty"`
	SkipDamaged bool `json:"skip_damaged,omitempty"`
	// Earlier is set if --at has passed over later points, so that the adoption does not keep their records.
	Earlier bool `json:"earlier,omitempty"`
}

// Prune asks for a point that shares no object with deleted topics, and for the removal of all earlier points.
type Prune struct {
	After  int64    `json:"after"`            // the number of the newest point at the time of the request
	Topics []string `json:"topics,omitempty"` // to copy again
	All    bool     `json:"all,omitempty"`    // all topics
	AtMs   int64    `json:"at,omitempty"`     // identifies the request
	Final  bool     `json:"final,omitempty"`  // that point is written, so the prune cannot be cancelled
}

// Unpruned is what the last prune has not uploaded again.
type Unpruned struct {
	Partitions int    `json:"partitions"`
	First      string `json:"first"`
	Bytes      int64  `json:"bytes"`
}

// KeptPoint is a point that stays, because it has records that some partitions have lost.
type KeptPoint struct {
	Point      string     `json:"point"`
	Partitions int        `json:"partitions"`
	Losses     []KeptLoss `json:"losses"`             // the first few
	Released   bool       `json:"released,omitempty"` // it expires like any other, and the next round forgets it
}

// KeptLoss has the offsets that a partition has lost, without To.
type KeptLoss struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"id"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`

	Doubt cluster.LossDoubt `json:"doubt,omitempty"`
}

// IsReleased reports whether somebody has released a kept point.
func (b Bucket) IsReleased(point string) bool {
	return slices.ContainsFunc(b.Kept, func(k KeptPoint) bool { return k.Point == point && k.Released })
}

// BucketSource is the place of a topic that brokers download into the trash.
type BucketSource struct {
	Point       string `json:"point"`
	Topic       string `json:"topic"`
	SkipDamaged bool   `json:"skip_damaged,omitempty"`
}

// ReadBucketSources returns those of the topics that wait for their downloads.
func ReadBucketSources(ctx context.Context, s Store) (sources []BucketSource, _ error) {
	ids, err := s.Children(ctx, TrashPath)
	if errors.Is(err, ErrNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", TrashPath, err)
	}
	topics, err := ReadTrashNodes(ctx, s, ids...)
	for _, t := range topics {
		if t.Source != nil && t.RestoredAs == "" {
			sources = append(sources, *t.Source)
		}
	}
	return sources, err
}

type bucketJSON struct {
	Version int `json:"version"`
	Bucket
}

// EncodeBucket returns the data of BucketPath.
func EncodeBucket(b Bucket) []byte { return mustJSON(bucketJSON{1, b}) }

// DecodeBucket decodes BucketPath.
func DecodeBucket(data []byte) (Bucket, error) {
	var j bucketJSON
	err := decodeJSON("state of the backup", data, &j)
	if err == nil && j.Version != 1 {
		err = fmt.Errorf("decode state of the backup: want version 1 in %q", data)
	}
	return j.Bucket, err
}

// ReadBucket returns the zero Bucket if the cluster has never had a backup.
func ReadBucket(ctx context.Context, s Store) (Bucket, error) {
	b, _, err := readBucket(ctx, s)
	return b, err
}

// readBucket also returns the write that replaces what it has read.
func readBucket(ctx context.Context, s Store) (Bucket, Op, error) {
	node, err := s.Get(ctx, BucketPath)
	if errors.Is(err, ErrNoNode) {
		return Bucket{}, Create(BucketPath, nil), nil
	}
	if err != nil {
		return Bucket{}, Op{}, fmt.Errorf("read %s: %w", BucketPath, err)
	}
	b, err := DecodeBucket(node.Data)
	return b, Set(BucketPath, nil, node.Stat.Version), err
}

// UpdateBucket changes BucketPath atomically, unless change returns an error.
func UpdateBucket(ctx context.Context, s Store, change func(*Bucket) error) error {
	for {
		b, write, err := readBucket(ctx, s)
		if err == nil {
			err = change(&b)
		}
		if err != nil {
			return err
		}
		write.Data = EncodeBucket(b)
		switch _, err := s.Multi(ctx, write); {
		case err == nil:
			return nil
		case !errors.Is(err, ErrBadVersion) && !errors.Is(err, ErrNodeExists):
			return fmt.Errorf("write %s: %w", BucketPath, err)
		}
	}
}
