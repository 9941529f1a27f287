package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/commitlog"
)

// This file places the logs of a download on a broker's disks, before anything is written.

// need is the space that a log still takes.
type need struct {
	Bytes int64  // the only field that other brokers get
	extra int64  // until it is compacted
	dir   string // set if it has begun there
}

// Besides its batches, a log has indexes and some small files.
const (
	indexShare      = 200
	smallFilesBytes = 24 << 10
)

func needOf(p archive.Partition) (n need) {
	if p.End == 0 {
		return n // it gets no directory
	}
	copied := archive.Bytes(p.Extents)
	n.Bytes = copied
	if p.Compacted > p.Start {
		n.Bytes = min(copied, cmp.Or(p.LogBytes, copied))
		n.extra = copied // the outdated records, and the output beside its source
	}
	n.Bytes += n.Bytes/indexShare + smallFilesBytes
	return n
}

// after subtracts what an earlier attempt has written. That is more than the whole need if it is not compacted yet.
func (n need) after(u commitlog.Unfinished) need {
	n.Bytes, n.dir = n.Bytes-u.Bytes, u.Dir
	return n
}

func totalOf(needs []need) (sum int64) {
	for _, n := range needs {
		sum += n.Bytes
	}
	return sum
}

// layout has the result for needs, by their indexes.
type layout struct {
	dirs  []string
	order []int // the logs that have begun come first, and then the largest
	// atOnce is 1 if a log may need the space of later ones until it is compacted.
	atOnce int
}

// layOut spreads logs evenly over volumes. If they do not fit so, it fills one volume after the other.
func layOut(needs []need, spaces []commitlog.Space) (layout, error) {
	l := layout{dirs: make([]string, len(needs)), order: make([]int, len(needs))}
	var largest int64
	for i, n := range needs {
		l.order[i], largest = i, max(largest, n.Bytes)
	}
	slices.SortStableFunc(l.order, func(a, b int) int {
		return cmp.Or(cmp.Compare(needs[b].dir, needs[a].dir), cmp.Compare(needs[b].Bytes, needs[a].Bytes))
	})
	if l.fit(needs, spaces, func(a, b int64) bool { return a > b }) || l.fit(needs, spaces, cmp.Less) {
		return l, nil
	}
	var rooms []string
	for _, s := range spaces {
		rooms = append(rooms, fmt.Sprintf("%s in %s", klammapi.Bytes(s.Room), strings.Join(s.Dirs, " with ")))
	}
	return l, fmt.Errorf("%w: they need %s, the largest partition %s, and there is room for %s", commitlog.ErrNoRoom,
		klammapi.Bytes(totalOf(needs)), klammapi.Bytes(largest), cmp.Or(strings.Join(rooms, " and "), "nothing"))
}

// fit gives each log the volume whose remaining room it prefers, and there the emptiest log dir.
func (l *layout) fit(needs []need, spaces []commitlog.Space, prefers func(a, b int64) bool) bool {
	spaces, l.atOnce = slices.Clone(spaces), commitlog.StagedAtOnce
	extra, used := make([]int64, len(spaces)), map[string]int64{}
	byUse := func(a, b string) int { return cmp.Compare(used[a], used[b]) }
	for _, i := range l.order {
		n, best := needs[i], -1
		begun := slices.IndexFunc(spaces, func(s commitlog.Space) bool { return slices.Contains(s.Dirs, n.dir) })
		for j, s := range spaces {
			if s.Room >= n.Bytes && (begun < 0 || begun == j) && (best < 0 || prefers(s.Room, spaces[best].Room)) {
				best = j
			}
		}
		if best < 0 {
			return false
		}
		l.dirs[i] = cmp.Or(n.dir, slices.MinFunc(spaces[best].Dirs, byUse))
		used[l.dirs[i]] += n.Bytes
		spaces[best].Room -= n.Bytes
		extra[best] = max(extra[best], n.extra)
		if spaces[best].Room < commitlog.StagedAtOnce*extra[best] {
			l.atOnce = 1
		}
	}
	return true
}

const (
	purgeWait = 5 * time.Second        // the time that a purge gets to free its space
	roomPoll  = 250 * time.Millisecond // between two looks at the free space meanwhile
)

// awaitLayout places logs on this broker. Before it refuses copies, it lets recent purges free their space.
func awaitLayout(ctx context.Context, logs *commitlog.Manager, class volume.Class, needs []need) (layout, error) {
	for deadline := time.Now().Add(purgeWait); ; {
		plan, err := layOut(needs, logs.StagingSpace(class))
		switch {
		case err == nil:
			return plan, nil
		case class != volume.Copy:
			return plan, fmt.Errorf("%w. Grow the disk, or add one to log.dirs", err)
		case time.Now().After(deadline):
			return plan, fmt.Errorf("%w. Free some space before the next restore", err)
		}
		for _, v := range logs.Volumes() {
			if logs.HurryRemovals(v) {
				deadline = time.Now().Add(purgeWait)
			}
		}
		if !wait.Sleep(ctx, roomPoll) {
			return plan, ctx.Err()
		}
	}
}
