package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/volume"
	"klamm/internal/coord"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/klammapi"
)

const (
	// enlistTimeout limits the time in which a new member copies the state.
	enlistTimeout = 5 * time.Minute
	// rosterPoll is the time between two checks of the members while the broker of one of them is being removed.
	rosterPoll = 2 * time.Second
)

// Roster is the list of etcd members that a broker with etcd.cluster uses. It begins as configured, and changes when
// klamm broker remove hands a member to another broker. If that is this broker, the roster runs the member. The
// broker's store remains a client until the next start. It is safe for concurrent use.
type Roster struct {
	cfg      *config.Broker
	log      *slog.Logger
	failures *background.Failures
	volumes  *volume.Set
	client   *etcdstore.Client // nil if the broker has started with a member
	life     context.Context   // ends with close
	end      context.CancelFunc
	work     sync.WaitGroup

	mu struct {
		sync.Mutex
		etcd     config.Etcd
		remember func(members string) error // see follow
		member   *etcdstore.Engine          // started while the broker runs
		joining  klammapi.Joining
	}
}

// withRoster gives a connection to the members of etcd.cluster its roster.
func (o Owner) withRoster(c *Connection, client *etcdstore.Client) *Connection {
	r := &Roster{cfg: o.Config, log: o.Log, failures: o.Failures, volumes: o.Volumes, client: client}
	r.life, r.end = context.WithCancel(context.Background())
	r.mu.etcd = o.Config.Etcd
	closeStore := c.Close
	c.Roster, c.Close = r, func() error {
		r.end()
		r.work.Wait()
		err := closeStore()
		if e := r.member(); e != nil {
			err = errors.Join(err, e.Close())
		}
		return err
	}
	if client != nil {
		c.Voters, c.Crashed = r.voters, r.crashed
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

func (r *Roster) member() *etcdstore.Engine {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.member
}

func (r *Roster) voters(ctx context.Context) (reached, missing []int32) {
	if e := r.member(); e != nil {
		return e.Voters(ctx)
	}
	return nil, nil
}

func (r *Roster) crashed(ctx context.Context, id cluster.BrokerID) {
	if e := r.member(); e != nil {
		e.Crashed(ctx, id)
	}
}

// follow starts to adopt etcd's own list whenever a retired broker has lost its member. Other changes of the members
// are made by people, together with those of etcd.cluster. remember keeps a list for the broker's next start.
func (r *Roster) follow(store coord.Store, remember func(members string) error) {
	if r == nil {
		return
	}
	r.mu.Lock()
	r.mu.remember = remember
	r.mu.Unlock()
	r.work.Go(func() {
		w := store.NewWatcher()
		defer w.Close()
		w.Add(coord.RetiredPath, coord.WatchChildren)
		for between := false; r.life.Err() == nil; {
			again := rosterPoll
			if r.isSettled(store, &between) {
				again = 0
			}
			if coord.AwaitChange(r.life, w, again) != nil {
				return
			}
		}
	})
}

// isSettled adopts the present members if one has been handed over. It reports whether no retired broker has one, and
// no successor is awaited. between is set while the adopted number is even: a member that does not run is removed
// before its successor joins.
func (r *Roster) isSettled(store coord.Store, between *bool) bool {
	retired, err := coord.ReadRetired(r.life, store)
	if err != nil {
		return false
	}
	known := r.etcd()
	retired = slices.DeleteFunc(retired, func(id cluster.BrokerID) bool { _, has := known.Member(id); return !has })
	if len(retired) == 0 && !*between {
		return true
	}
	present, err := r.present()
	if err != nil {
		return false
	}
	hasLeft := slices.ContainsFunc(retired, func(id cluster.BrokerID) bool { _, has := present.Member(id); return !has })
	if isEven := len(present.Cluster)%2 == 0; hasLeft || *between && !isEven {
		*between = isEven
		r.adopt(present)
	}
	return false
}

// present asks etcd for its members. It leaves out one that has never started.
func (r *Roster) present() (present config.Etcd, err error) {
	members, err := r.Members(r.life)
	for _, m := range members {
		if member, err := config.ParseEtcdMember(m.Broker + "@" + m.Address); err == nil {
			present.Cluster = append(present.Cluster, member)
		}
	}
	if err == nil && len(present.Cluster) == 0 {
		err = errors.New("etcd names no members")
	}
	return present, err
}

func (r *Roster) adopt(present config.Etcd) {
	var names []string
	for _, m := range present.Cluster {
		names = append(names, m.String())
	}
	members := strings.Join(names, ",")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.etcd.Cluster = present.Cluster
	if r.client != nil {
		r.client.SetEndpoints(memberClients(r.mu.etcd, r.log).Endpoints)
	}
	if err := r.mu.remember(members); err != nil {
		r.log.Warn("the etcd members have changed; put them into the configuration before the next start", "etcd.cluster", members, "err", err)
		return
	}
	r.log.Info("the etcd members have changed; this broker remembers them", "etcd.cluster", members)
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

// Join begins to start a member in the background, unless this broker has or is starting one. Its id may have been
// generated after the roster was made.
func (r *Roster) Join(id cluster.BrokerID, s klammapi.Succession) error {
	if r == nil {
		return errors.New("this broker has no etcd.cluster")
	}
	self, err := config.ParseEtcdMember(fmt.Sprintf("%d@%s", id, s.Address))
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.client == nil || r.mu.member != nil || r.mu.joining.Runs {
		return nil
	}
	r.mu.joining = klammapi.Joining{Runs: true}
	r.work.Go(func() {
		var result klammapi.Joining
		if err := r.enlist(self, cluster.BrokerID(s.Leaving)); err != nil {
			r.log.Error("cannot start an etcd member", "address", s.Address, "err", err)
			result.Failure = err.Error()
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.mu.joining = result
	})
	return nil
}

func (r *Roster) enlist(self config.EtcdMember, leaving cluster.BrokerID) error {
	ctx, cancel := context.WithTimeout(r.life, enlistTimeout)
	defer cancel()
	e := r.etcd()
	m, err := OpenMembership(ctx, e, r.log)
	if err != nil {
		return err
	}
	defer func() { _ = m.Close() }() // the member does not depend on it
	engine, err := etcdstore.Enlist(ctx, m, etcdstore.MemberConfig{Dir: r.cfg.EtcdDataDir, Self: MemberOf(self), Listen: e.Listen, TLS: etcdTLS(e),
		AllowedNames: e.AllowedNames, DefragmentUnused: e.DefragmentUnused, Log: r.log,
		CompactEvery: e.CompactEvery, Failures: r.failures, Volumes: r.volumes}, leaving)
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.mu.member = engine
	r.mu.Unlock()
	e.Cluster = append(slices.DeleteFunc(slices.Clone(e.Cluster), func(o config.EtcdMember) bool { return o.ID == self.ID }), self)
	r.adopt(e)
	return nil
}
