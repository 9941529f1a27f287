package lag

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// busyCoordinator has groups with one offset each. It answers after ten milliseconds.
type busyCoordinator struct{ groups, asked int }

func (c *busyCoordinator) List(_ []string, done func(group.ListResult)) {
	var r group.ListResult
	for i := range c.groups {
		r.Groups = append(r.Groups, group.Overview{Group: fmt.Sprintf("g%04d", i)})
	}
	done(r)
}

func (c *busyCoordinator) Ask(_ string, _ group.Request, done func(any)) {
	c.asked++
	time.AfterFunc(10*time.Millisecond, func() {
		done(group.FetchOffsetsResult{Offsets: []group.FetchedOffset{{TopicPartition: cluster.TopicPartition{Topic: "t"}}}})
	})
}

func TestABusyCoordinatorIsAskedForAllGroupsWithinTheLimitAndNoOthers(t *testing.T) {
	for _, c := range []struct{ groupsMax, offsetsMax, want int }{{500, math.MaxInt, 500}, {20, 10, 10}} {
		synctest.Test(t, func(t *testing.T) {
			logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "d", FS: vfs.NewMem()}}, BrokerID: 1, ClusterID: "c"})
			if err != nil {
				t.Fatal(err)
			}
			groups := &busyCoordinator{groups: 1000}
			r := Reader{Groups: groups, Logs: logs, Topics: metadata.New(slog.New(slog.DiscardHandler))}
			if got, complete := r.read(t.Context(), c.groupsMax, c.offsetsMax); len(got) != c.want || groups.asked != c.groupsMax || !complete {
				t.Errorf("%+v: %d groups after %d requests, complete: %t", c, len(got), groups.asked, complete)
			}
			short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			if got, complete := r.read(short, c.groupsMax, c.offsetsMax); len(got) != 0 || complete {
				t.Errorf("%+v: %d groups after a timeout, complete: %t", c, len(got), complete)
			}
		})
	}
}
