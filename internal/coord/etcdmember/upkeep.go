package etcdmember

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/base/background"
	"klamm/internal/base/memory"
	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/coord/etcdstore"
)

// The members free the unused space in their databases by themselves, see upkeep.
const (
	upkeepPath       = "/klamm/upkeep" // on the address for other members
	upkeepEvery      = time.Minute
	alarmsEvery      = time.Second
	alarmLiftedAfter = 5 * time.Second // without any connection to the member
)

// upkeep defragments the databases of the members when that saves enough space. A member does nothing else meanwhile.
// So the leader asks one member at a time, and only while all members answer. Its own database is the last one: it
// makes another member the leader, which then asks it.
//
// The leader also clears the alarm NOSPACE of members that it has no connection to. They write nothing, but the alarm
// would block the changes of the cluster's state, for example new leaders for the partitions of the same broker. If
// such a member returns without space, it raises its alarm again.
type upkeep struct {
	e       *Engine
	log     *slog.Logger
	unused  int64 // the least space that is worth it; 0: never
	free    func() int64
	wanted  wait.Signal // the leader has asked this member
	busy    atomic.Bool
	history history
	done    atomic.Int64           // number of completed defragmentations
	silent  map[types.ID]time.Time // since when the leader has no connection to members with an alarm
}

var (
	compactionTask      = background.Task{Name: "compaction of etcd", Effect: "Its database may reach the size limit."}
	defragmentationTask = background.Task{Name: "defragmentation of etcd", Effect: "Its database keeps the unused space."}
)

func newUpkeep(e *Engine, unused int64, compactEvery time.Duration) *upkeep {
	return &upkeep{e: e, log: e.log, unused: unused, free: e.available, wanted: wait.NewSignal(), silent: map[types.ID]time.Time{},
		history: history{growthMax: memory.Fit[int64](historyBytes), every: cmp.Or(compactEvery, 5*time.Minute)}}
}

func (u *upkeep) run(ctx context.Context) {
	alarms, databases := time.NewTicker(alarmsEvery), time.NewTicker(upkeepEvery)
	defer alarms.Stop()
	defer databases.Stop()
	compactions := time.NewTicker(u.history.every)
	defer compactions.Stop()
	var gone <-chan struct{}
	if u.e.group != nil {
		gone = u.e.group.aside.gone
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-gone:
			return
		case <-u.wanted:
			u.defragment()
		case now := <-alarms.C:
			u.liftAlarms(ctx, now)
			u.limitHistory(ctx)
		case <-compactions.C:
			u.compact(ctx)
		case <-databases.C:
			u.conduct(ctx)
		}
	}
}

// wants reports whether defragmenting this member's database saves enough, and whether the disk has space for the copy.
func (u *upkeep) wants() bool {
	size, used := u.e.database.size(), u.e.database.used()
	saved := size - used
	if u.unused <= 0 || saved < u.unused || saved < size/2 && size < databaseQuota/10*9 {
		return false
	}
	s := u.e.volume.Status() // the copy cannot use the reserve, and producers may take all above the floor
	return u.free()-s.Reserve-s.Floor >= used+rules.SpaceEnough
}

func (u *upkeep) defragment() {
	defer u.busy.Store(false)
	if !u.wants() {
		return
	}
	start, before := time.Now(), u.e.database.size()
	err := u.e.database.defragment()
	u.e.failures.Note(defragmentationTask, err)
	if err != nil {
		u.log.Warn("cannot free the unused space in the etcd database, retrying later", "err", err)
		return
	}
	u.done.Add(1)
	u.log.Info("freed the unused space in the etcd database", "before_mb", before>>20, "after_mb", u.e.database.size()>>20, "ms", time.Since(start).Milliseconds())
}

// conduct lets one member defragment its database, if this member is the leader.
func (u *upkeep) conduct(ctx context.Context) {
	server := u.e.server
	if u.unused <= 0 || server.Leader() != server.MemberID() {
		return
	}
	members, self := u.e.list(), u.e.id()
	reports := u.e.reports(ctx, u.e.peers(members.Others(self)...))
	switch next, ok := members.Defragments(self, u.wants(), reports); {
	case !ok:
	case next.ID != self:
		if _, err := u.e.group.links.upkeep(ctx, u.e.peers(next)[0], http.MethodPost); err != nil {
			u.log.Warn("cannot ask an etcd member to free the unused space in its database", "member", next.String(), "err", err)
		}
	case len(members) == 1:
		u.defragment()
	default:
		u.e.handOver()
	}
}

// ServeHTTP answers the leader: GET returns the state, and POST also starts to defragment the database.
func (u *upkeep) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost && u.busy.CompareAndSwap(false, true) {
		u.wanted.Set()
	}
	w.Header().Set("Content-Type", "application/json")
	hasSpace := u.free() >= rules.SpaceEnough && len(u.e.server.Alarms()) == 0
	_ = json.NewEncoder(w).Encode(rules.Report{Wants: u.wants(), Busy: u.busy.Load(), HasSpace: hasSpace}) // the peer sees the error
}

// reports asks members about their disks, all at the same time.
func (e *Engine) reports(ctx context.Context, peers []Peer) []rules.Report {
	reports := make([]rules.Report, len(peers))
	var all sync.WaitGroup
	for i, p := range peers {
		all.Go(func() {
			r, err := e.group.links.upkeep(ctx, p, http.MethodGet)
			r.Err = err
			reports[i] = r
		})
	}
	all.Wait()
	return reports
}

// reaches reports whether another member is listed and answers.
func (e *Engine) reaches(ctx context.Context, id uint64) bool {
	m, isListed := e.list().ByID(id)
	return isListed && len(e.group.links.missing(ctx, e.peers(m))) == 0
}

// upkeep sends a request to the upkeep of another member.
func (l *links) upkeep(ctx context.Context, p Peer, method string) (rules.Report, error) {
	var state rules.Report
	req, err := http.NewRequestWithContext(ctx, method, l.tls.URL(p.Addr)+upkeepPath, nil)
	if err != nil {
		return state, err
	}
	resp, err := l.client.Do(req)
	if err != nil {
		return state, etcdstore.DialReason(err)
	}
	defer func() { _ = resp.Body.Close() }() // nothing was written
	if resp.StatusCode != http.StatusOK {
		return state, fmt.Errorf("answered %s", resp.Status)
	}
	return state, json.NewDecoder(io.LimitReader(resp.Body, answerBytesMax)).Decode(&state)
}

// liftAlarms clears the alarms of members that this leader has had no connection to for alarmLiftedAfter.
func (u *upkeep) liftAlarms(ctx context.Context, now time.Time) {
	server := u.e.server
	alarms := server.Alarms()
	if len(alarms) == 0 || server.Leader() != server.MemberID() {
		u.silent = map[types.ID]time.Time{}
		return
	}
	for _, a := range alarms {
		id := types.ID(a.MemberID)
		if a.Alarm != pb.AlarmType_NOSPACE || id == server.MemberID() {
			continue
		}
		since, known := u.silent[id]
		switch {
		case u.e.reaches(ctx, a.MemberID):
			delete(u.silent, id)
		case !known:
			u.silent[id] = now
		case now.Sub(since) >= alarmLiftedAfter:
			try, cancel := context.WithTimeout(ctx, spaceTimeout)
			_, err := u.e.client.AlarmDisarm(try, &clientv3.AlarmMember{MemberID: a.MemberID, Alarm: a.Alarm})
			cancel()
			if err != nil {
				u.log.Warn("cannot clear the alarm of an etcd member without space that is gone, retrying", "err", err)
				continue
			}
			delete(u.silent, id)
			u.log.Info("an etcd member without space is gone, so the cluster metadata can change again", "member", id.String())
		}
	}
}

// Database describes the file of an etcd member in this process.
type Database struct {
	Bytes, Used      int64 // the size of the file, and the part that is in use
	Defragmentations int64 // that this process has done by itself
}

// Database returns the state of the member's database.
func (e *Engine) Database() Database {
	return Database{Bytes: e.database.size(), Used: e.database.used(), Defragmentations: e.upkeep.done.Load()}
}
