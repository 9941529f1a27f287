package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/coord/migrate/mover"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

const (
	// enlistTimeout limits the time in which a new member copies the state.
	enlistTimeout = 5 * time.Minute
	// rosterPoll is the time between two reads of the members. etcd has no watch for them.
	rosterPoll = 2 * time.Second
)

var (
	notingMembers = background.Task{Name: "note of the etcd members",
		Effect: "At its next start, the broker only knows the members of its etcd.cluster."}
	startingMember = background.Task{Name: "start of the etcd member",
		Effect: "etcd lists a member of this broker that does not run, so it tolerates one failure less."}
)

// Roster follows etcd's own list of members for a broker with etcd.cluster. It notes the list for the next start, and
// runs the broker's member if the list gets one. The broker's store then remains a client until the next start. It is
// safe for concurrent use.
type Roster struct {
	owner     Owner
	first     *etcdmember.Engine  // the member with which the broker has started, or nil
	redirect  func(urls []string) // gives the broker's store other endpoints
	life      context.Context     // ends with the connection
	work      sync.WaitGroup
	following sync.Once

	mu struct {
		sync.Mutex
		etcd    config.Etcd
		member  *etcdmember.Engine // first, or one that was started since
		joining klammapi.Joining
	}
}

// withRoster gives a connection to the members of etcd.cluster its roster.
func (o Owner) withRoster(c *Connection, member *etcdmember.Engine, redirect func(urls []string)) *Connection {
	life, end := context.WithCancel(context.Background())
	r := &Roster{owner: o, first: member, redirect: redirect, life: life}
	r.mu.etcd, r.mu.member = o.Config.Etcd, member
	closeStore := c.Close
	c.Roster, c.Voters, c.Crashed = r, r.voters, r.crashed
	isFull := c.Full
	c.Full = func() bool { return isFull() || r.memberIs((*etcdmember.Engine).Full) }
	c.SteppedAside = func() bool { return r.memberIs((*etcdmember.Engine).SteppedAside) }
	c.Close = func() error {
		end()
		r.work.Wait()
		return errors.Join(closeStore(), r.replaceMember(nil))
	}
	return c
}

// etcd returns the broker's settings with the present members. A nil roster has none.
func (r *Roster) etcd() config.Etcd {
	if r == nil {
		return config.Etcd{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.etcd
}

// member returns the member of this broker, or nil if it has none or that has ended.
func (r *Roster) member() *etcdmember.Engine {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.memberLocked()
}

func (r *Roster) memberLocked() *etcdmember.Engine {
	if e := r.mu.member; e != nil && !e.HasLeft() {
		return e
	}
	return nil
}

// replaceMember closes the former member, unless the broker's store belongs to it.
func (r *Roster) replaceMember(e *etcdmember.Engine) error {
	r.mu.Lock()
	former := r.mu.member
	r.mu.member = e
	r.mu.Unlock()
	if former == nil || former == r.first {
		return nil
	}
	return former.Close()
}

func (r *Roster) memberIs(state func(*etcdmember.Engine) bool) bool {
	e := r.member()
	return e != nil && state(e)
}

func (r *Roster) voters(ctx context.Context) klammapi.Voters {
	if e := r.member(); e != nil {
		return e.Voters(ctx)
	}
	return klammapi.Voters{}
}

func (r *Roster) crashed(ctx context.Context, id cluster.BrokerID) {
	if e := r.member(); e != nil {
		e.Crashed(ctx, id)
	}
}

// follower is the state of the goroutine that follows etcd's list.
type follower struct {
	*Roster
	id               cluster.BrokerID
	note             *mover.Agent // keeps the members for the broker's next start
	members          *etcdmember.Membership
	noted, confirmed []config.EtcdMember
}

// follow starts to follow etcd's list. The broker's id may have been generated after the roster was made.
func (r *Roster) follow(id cluster.BrokerID, note *mover.Agent) {
	if r != nil {
		f := &follower{Roster: r, id: id, note: note, noted: r.etcd().Cluster}
		r.following.Do(func() { r.work.Go(f.run) })
	}
}

func (f *follower) run() {
	for ; f.life.Err() == nil; wait.Sleep(f.life, rosterPoll) {
		if err := f.look(); err != nil { // the broker's session reports a store that does not respond
			f.owner.Log.Debug("cannot follow the etcd members", "err", err)
			f.returnToFile()
		}
	}
	f.owner.Failures.Note(notingMembers, nil)
	f.owner.Failures.Note(startingMember, nil)
	if f.members != nil {
		_ = f.members.Close() // nothing waits for it
	}
}

// returnToFile lets the next look ask the members in the broker's file, if the noted ones have left.
func (f *follower) returnToFile() {
	if e := f.etcd(); f.members != nil && f.owner.isOutdated(f.life, e, f.note.Fingerprint()) {
		e.Cluster = f.owner.inFile
		f.members.SetEndpoints(memberClients(e, f.owner.Log).Endpoints)
	}
}

func (f *follower) look() (err error) {
	ctx, cancel := context.WithTimeout(f.life, membersTimeout)
	defer cancel()
	e := f.etcd()
	if f.members == nil {
		if f.members, err = OpenMembership(ctx, e, slog.New(slog.DiscardHandler)); err != nil {
			return err
		}
	}
	isIdle := f.member() == nil && !f.Joining().Runs // before the read, so that the list is not older than a removal
	listed, err := f.members.Entries(ctx)
	if err != nil {
		return err
	}
	if own, ok := ownEntry(listed, f.id, f.owner.inFile); ok && isIdle {
		f.start(config.EtcdMember{ID: f.id, Addr: own.Addr}, cluster.NoBroker, e.Replace || e.Rejoin)
	} else if !ok {
		f.owner.Failures.Note(startingMember, nil)
	}
	responds := func(m config.EtcdMember) bool {
		return etcdmember.AnyMemberRuns(ctx, []etcdmember.Peer{MemberOf(m)}, etcdTLS(e))
	}
	present := inOrderOf(merged(e.Cluster, listed, responds), f.owner.inFile, e.Cluster)
	if len(present) == 0 {
		return errors.New("etcd lists no member of a broker")
	}
	return f.adopt(ctx, present)
}

// adopt uses a list of members, notes it, and then confirms it to those who want to remove a member.
func (f *follower) adopt(ctx context.Context, present []config.EtcdMember) error {
	e := f.etcd()
	isNew := !slices.Equal(present, e.Cluster)
	e.Cluster = present
	urls := memberClients(e, f.owner.Log).Endpoints
	if isNew {
		f.mu.Lock()
		f.mu.etcd = e
		f.mu.Unlock()
		f.members.SetEndpoints(urls)
	}
	// Also without a change: the store may have become a client since the last one, with a guess of the addresses.
	f.redirect(urls)
	if !slices.Equal(present, f.noted) {
		fingerprint, err := f.members.EnsureFingerprint(ctx)
		if err != nil {
			return err
		}
		err = f.note.RememberMembers(settingOf(present), fingerprint)
		f.owner.Failures.Note(notingMembers, err)
		if err != nil {
			f.noted = nil
			return err
		}
		f.noted = present
		f.owner.Log.Info("the etcd members have changed; this broker remembers them", "etcd.cluster", settingOf(present))
	}
	if slices.Equal(present, f.confirmed) {
		return nil
	}
	if err := f.members.Confirm(ctx, f.id, peersOf(e)); err != nil {
		return err
	}
	f.confirmed = present
	return nil
}

// Joining returns the state of the last attempt to start a member.
func (r *Roster) Joining() klammapi.Joining {
	if r == nil {
		return klammapi.Joining{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.joining
}

// Join begins to add a member for this broker, unless it has or is starting one.
func (r *Roster) Join(id cluster.BrokerID, s klammapi.Succession) error {
	if r == nil {
		return errors.New("this broker has no etcd.cluster")
	}
	self, err := config.ParseEtcdMember(fmt.Sprintf("%d@%s", id, s.Address))
	if err == nil {
		r.start(self, cluster.BrokerID(s.Leaving), true)
	}
	return err
}

// start starts a member in the background. With mayAdd it changes etcd's list for that, if necessary.
func (r *Roster) start(self config.EtcdMember, leaving cluster.BrokerID, mayAdd bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.mu.joining
	if r.memberLocked() != nil || last.Runs {
		return
	}
	r.mu.joining = klammapi.Joining{Runs: true}
	r.work.Go(func() {
		var result klammapi.Joining
		err := r.enlist(self, leaving, mayAdd)
		if err != nil {
			result.Failure = err.Error()
		}
		if r.life.Err() != nil {
			return
		}
		if err != nil && result != last {
			r.owner.Log.Error("cannot start an etcd member", "address", self.Addr, "err", err)
		}
		r.owner.Failures.Note(startingMember, err)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.mu.joining = result
	})
}

func (r *Roster) enlist(self config.EtcdMember, leaving cluster.BrokerID, mayAdd bool) error {
	ctx, cancel := context.WithTimeout(r.life, enlistTimeout)
	defer cancel()
	if err := r.replaceMember(nil); err != nil {
		return err
	}
	m, err := OpenMembership(ctx, r.etcd(), r.owner.Log)
	if err != nil {
		return err
	}
	defer func() { _ = m.Close() }() // the member does not depend on it
	c := r.owner.memberConfig(self)
	c.Replace = mayAdd
	engine, err := etcdmember.Enlist(ctx, m, c, leaving)
	if err != nil {
		return err
	}
	return r.replaceMember(engine)
}
