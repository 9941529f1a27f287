package undo

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// commitLog sends commits to committers, and collects their entries.
type commitLog struct {
	*committers
	now     time.Time
	entries []*reset
}

func (l *commitLog) commit(client string, conn, partition int, rewinds bool) {
	tp := cluster.TopicPartition{Topic: "t", Partition: int32(partition)}
	result := group.CommitResult{Replaced: []group.FetchedOffset{{TopicPartition: tp}}, Rewinds: rewinds}
	l.note(&Request{Client: client, Conn: uint64(conn)}, group.Commit{Group: "g"}, result, l.now)
	for len(l.changed) > 0 {
		x := <-l.changed
		l.take(x)
		if !slices.Contains(l.entries, x) {
			l.entries = append(l.entries, x)
		}
	}
}

func (l *commitLog) read(conn, partition int) {
	for range readsAfter {
		l.commit("app", conn, partition, false)
	}
}

func TestResetsAreListedAndConsumersAreNot(t *testing.T) {
	for name, c := range map[string]struct {
		run  func(l *commitLog)
		want []int // the partitions of each listed entry
	}{
		"the first checkpoint of many tasks": {func(l *commitLog) {
			for p := range 24 {
				l.commit(fmt.Sprint("task-", p), p, p, false)
			}
		}, []int{24}},
		"a reset after many starts with the same client id": {func(l *commitLog) {
			for conn := range 100 {
				l.read(conn, conn%24)
			}
			l.commit("app", 100, 50, false)
		}, []int{1}},
		"a slow script that moves in both directions": {func(l *commitLog) {
			for p := range 100 {
				l.commit("script", 1, p, p%2 == 0)
				l.now = l.now.Add(time.Minute)
			}
		}, []int{100}},
		"a script to the end, and then to the start": {func(l *commitLog) {
			for i := range 60 {
				l.commit("script", 1, i%30, i >= 30)
			}
		}, []int{30, 30}},
		"a reset that is corrected": {func(l *commitLog) {
			l.commit("ui", 1, 0, false)
			l.commit("ui", 1, 0, false)
		}, []int{1}},
		"a consumer that rewinds and reads on": {func(l *commitLog) {
			l.read(1, 0)
			l.commit("app", 1, 0, true)
			l.read(1, 0)
			l.read(1, 1)
		}, []int{1}},
		"a consumer that repeats its offset for an hour": {func(l *commitLog) {
			l.read(1, 0)
			same := group.Commit{Group: "g", Offsets: []group.CommitOffset{{TopicPartition: cluster.TopicPartition{Topic: "t"}}}}
			for range 60 {
				l.now = l.now.Add(time.Minute)
				l.note(&Request{Conn: 1}, same, group.CommitResult{}, l.now)
			}
			l.commit("app", 1, 0, false)
		}, nil},
		"a job that connects for each commit, its rewind, another client and a later commit": {func(l *commitLog) {
			for conn := range 1000 {
				l.commit("job", conn, 0, false)
			}
			l.commit("job", 1, 0, true)
			l.commit("admin", 1000, 0, false)
			l.now = l.now.Add(quietFor)
			l.commit("job", 2, 0, false)
		}, slices.Repeat([]int{1}, resetsPerClient+3)},
	} {
		l := &commitLog{committers: newCommitters(), now: time.Now()}
		c.run(l)
		var got []int
		for _, x := range slices.DeleteFunc(l.entries, (*reset).isRoutine) {
			got = append(got, len(x.partitions))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the entries have %v partitions, want %v", name, got, c.want)
		}
	}
}
