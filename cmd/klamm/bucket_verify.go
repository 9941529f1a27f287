package main

import (
	"errors"
	"fmt"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/recovery/restore"
	"klamm/internal/storage/archive"
	"klamm/internal/tools/cli"
)

func verifyCommand() cli.Command {
	var access bucketAccess
	return cli.Command{Path: "backup verify", Args: "URL", Min: 1, Max: 1, Offline: true,
		Short: "Read a whole backup, and fail on any damage",
		Long: `It needs no cluster and writes nothing. It downloads each object of each restore point once,
and checks every batch of the newest ones.`,
		Example: "klamm backup verify file:///mnt/backup",
		Flags:   access.define,
		Run: func(in *cli.Input) (*cli.Result, error) {
			store, err := access.open(in.Args()[0])
			if err != nil {
				return nil, err
			}
			return verifyBucket(in, attended(store, in.Stderr))
		}}
}

// verified is the result of backup verify, for programs.
type verified struct {
	ClusterID string    `json:"clusterId,omitempty" col:",name"`
	Oldest    time.Time `json:"oldest"`
	Point     time.Time `json:"point,omitzero"` // the newest whole one
	Points    int       `json:"points"`
	Objects   int       `json:"objects"`
	Bytes     int64     `json:"bytes"`
	Damage    []string  `json:"damage"`
}

// damageShown limits the lines for people. -o json has all.
const damageShown = 20

func verifyBucket(in *cli.Input, store *archive.Bucket) (*cli.Result, error) {
	ctx, stop := stopOnSignal()
	defer stop()
	out, shown := in.Progress(), time.Now()
	r, err := archive.Verify(ctx, store, func(done, of int) {
		if time.Since(shown) >= 5*time.Second {
			shown = time.Now()
			fmt.Fprintf(in.Stderr, "%d of %d objects\n", done, of)
		}
	})
	if err != nil {
		return nil, err
	}
	v := verified{Oldest: r.Oldest.Time(), Points: r.Points, Objects: r.Objects, Bytes: r.Bytes,
		Damage: append([]string{}, r.Damage...)}
	fmt.Fprintf(out, "Read %s since %s, and %s with %s.\n", klammapi.Plural(r.Points, "restore point"),
		cli.PointTime(v.Oldest), klammapi.Plural(r.Objects, "object"), klammapi.Bytes(r.Bytes))
	for _, line := range r.Damage[:min(len(r.Damage), damageShown)] {
		fmt.Fprintln(out, " ", line)
	}
	switch {
	case len(r.Damage) > 0:
		return cli.Data(v), fmt.Errorf("the backup is damaged in %s; docs/reference/backup.md#checks-and-repairs says how to repair it",
			klammapi.Plural(len(r.Damage), "place"))
	case r.Whole == nil:
		return cli.Data(v), errors.New("the backup has no whole restore point; see `klamm backup status`")
	}
	if _, err := restore.ReadState(ctx, store, r.Whole); err != nil {
		return nil, err
	}
	v.ClusterID, v.Point = r.Whole.ClusterID, r.Whole.Key.Time()
	fmt.Fprintf(out, "No damage. The newest whole %s\n", describePoint(r.Whole))
	return cli.Data(v), nil
}

func describePoint(p *archive.Point) string {
	t := p.Totals()
	return fmt.Sprintf("restore point of cluster %s is from %s, %s ago. It has %s with %s and %s.", p.ClusterID,
		cli.PointTime(p.Key.Time()), klammapi.Duration(time.Since(p.Key.Time())), klammapi.Plural(len(p.Topics), "topic"),
		klammapi.Plural(t.Partitions, "partition"), klammapi.Bytes(t.Bytes))
}
