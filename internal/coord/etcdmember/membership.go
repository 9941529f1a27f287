package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/raft/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdmember/rules"
	"klamm/internal/coord/etcdstore"
)

// Membership lists and changes the members of an etcd cluster. It uses the members' client addresses.
type Membership struct {
	client etcdstore.Remote
	tls    etcdstore.TLS
}

// MemberInfo describes a member with its state.
type MemberInfo struct {
	ID      uint64
	Name    string // the broker's id; "" until the member has started for the first time
	Addr    string // host:port
	Learner bool   // the member cannot vote until it has caught up
	Leader  bool
	Err     error // the reason if the member does not answer
	Bytes   int64 // size of its database
	Used    int64 // the part of Bytes that is in use; defragmenting frees the rest
	// Full reports whether the member has no space for changes, on its disk or in its database. While any member is
	// full, the cluster's state cannot change.
	Full    bool
	Version string
	// Term and Index are those of Raft. The index is the last one that the member knows as committed.
	Term, Index int64
}

// statusTimeout limits the wait for the status of a member.
const statusTimeout = 2 * time.Second

// OpenMembership connects to the members. They may be down.
func OpenMembership(_ context.Context, c etcdstore.ClientConfig) (*Membership, error) {
	client, err := etcdstore.NewRemote(c)
	if err != nil {
		return nil, err
	}
	return &Membership{client, c.TLS}, nil
}

// Close ends the connection.
func (m *Membership) Close() error { return m.client.Close() }

// listTries is the number of requests for the members. One may reach a member that was just removed and is stopping.
const listTries = 3

func (m *Membership) members(ctx context.Context) (rules.List, error) {
	resp, err := m.client.MemberList(ctx)
	for try := 1; err != nil && try < listTries && wait.Sleep(ctx, promoteEvery); try++ {
		resp, err = m.client.MemberList(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("ask %s for the etcd members: %w", strings.Join(m.client.Endpoints(), ", "), membershipError(err))
	}
	return listOfClient(resp.Members), nil
}

// Entries returns all members without asking them for their state.
func (m *Membership) Entries(ctx context.Context) (entries []MemberInfo, _ error) {
	members, err := m.members(ctx)
	for _, member := range members {
		entries = append(entries, entryOf(member))
	}
	return entries, err
}

func entryOf(m rules.Member) MemberInfo {
	return MemberInfo{ID: m.ID, Name: m.Name, Addr: m.Addr(), Learner: m.Learner}
}

// List returns all members with their state, sorted by broker id.
func (m *Membership) List(ctx context.Context) ([]MemberInfo, error) {
	members, err := m.members(ctx)
	if err != nil {
		return nil, err
	}
	full, err := m.full(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]MemberInfo, len(members))
	var all sync.WaitGroup
	for i, member := range members {
		all.Go(func() {
			out[i] = m.ask(ctx, member)
			out[i].Full = full[member.ID]
		})
	}
	all.Wait()
	slices.SortFunc(out, func(a, b MemberInfo) int {
		return cmp.Or(cmp.Compare(brokerOf(a.Name), brokerOf(b.Name)), cmp.Compare(a.Addr, b.Addr))
	})
	return out, nil
}

// full returns the members with etcd's alarm NOSPACE.
func (m *Membership) full(ctx context.Context) (map[uint64]bool, error) {
	var resp *clientv3.AlarmResponse
	err := acrossElections(ctx,
		func(try context.Context) (err error) { resp, err = m.client.AlarmList(try); return err },
		func() bool { return false })
	if err != nil {
		return nil, fmt.Errorf("ask %s for alarms: %w", strings.Join(m.client.Endpoints(), ", "), membershipError(err))
	}
	out := map[uint64]bool{}
	for _, a := range resp.Alarms {
		if a.Alarm == pb.AlarmType_NOSPACE {
			out[a.MemberID] = true
		}
	}
	return out, nil
}

// Defragment frees the unused space in the members' databases. It handles one member at a time, because a member does
// nothing else meanwhile, and the leader last. Then it clears the alarms of members that do not answer or were removed,
// since these write nothing. A member that still has too little space raises its alarm again.
func (m *Membership) Defragment(ctx context.Context) error {
	members, err := m.List(ctx)
	if err != nil {
		return err
	}
	slices.SortStableFunc(members, func(a, b MemberInfo) int { return cmp.Compare(rank(a), rank(b)) })
	full, err := m.full(ctx)
	if err != nil {
		return err
	}
	for _, i := range members {
		if i.Err != nil {
			continue
		}
		if _, err := m.client.Defragment(ctx, m.tls.URL(i.Addr)); err != nil {
			return fmt.Errorf("defragment the etcd member at %s: %w", i.Addr, err)
		}
		delete(full, i.ID) // the member clears its alarm itself
	}
	for id := range full {
		if err := m.liftAlarm(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

func rank(i MemberInfo) int {
	if i.Leader {
		return 1
	}
	return 0
}

// liftAlarm retries until a member answers. The first one that it asks may be the member that was just removed.
func (m *Membership) liftAlarm(ctx context.Context, member uint64) error {
	for end := time.Now().Add(healthyAfter); ; {
		_, err := m.client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: member, Alarm: pb.AlarmType_NOSPACE})
		switch {
		case err == nil:
			return nil
		case time.Now().After(end) || !wait.Sleep(ctx, promoteEvery):
			return fmt.Errorf("clear the alarm of an etcd member without space: %w", membershipError(err))
		}
	}
}

func brokerOf(name string) int {
	n, err := strconv.Atoi(name)
	if err != nil {
		return 1 << 31
	}
	return n
}

// ask returns a member with its state.
func (m *Membership) ask(ctx context.Context, member rules.Member) MemberInfo {
	info := entryOf(member)
	if !member.HasRun {
		info.Err = errors.New("has not started yet")
		return info
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	s, err := m.client.Status(ctx, m.tls.URL(info.Addr))
	if err != nil {
		info.Err = errors.New("does not answer")
		return info
	}
	info.Leader, info.Bytes, info.Used, info.Version = s.Leader == info.ID, s.DbSize, s.DbSizeInUse, s.Version
	info.Term, info.Index = int64(s.RaftTerm), int64(s.RaftIndex)
	if s.Leader == 0 {
		info.Err = errors.New("has no leader")
	}
	return info
}

// Add adds a member. It cannot vote until it has started and caught up. There can only be one such member at a time.
func (m *Membership) Add(ctx context.Context, p Peer) error {
	members, err := m.members(ctx)
	if err != nil {
		return err
	}
	url := m.tls.URL(p.Addr)
	if err := members.MayAdd(p.name(), url); err != nil {
		return err
	}
	err = acrossElections(ctx,
		func(try context.Context) error { _, err := m.client.MemberAddAsLearner(try, []string{url}); return err },
		func() bool { return m.isAdded(ctx, url) })
	if err != nil {
		return fmt.Errorf("add etcd member %s: %w", p, membershipError(err))
	}
	return nil
}

// Remove removes a member permanently. who is its broker's id or its address. A running broker continues as a
// client of the others.
func (m *Membership) Remove(ctx context.Context, who string) (MemberInfo, error) {
	members, err := m.members(ctx)
	if err != nil {
		return MemberInfo{}, err
	}
	o, err := members.Leaving(who)
	if err != nil {
		return MemberInfo{}, err
	}
	staying := members.Voters().Others(o.ID)
	full, err := m.full(ctx)
	if err != nil {
		return MemberInfo{}, err
	}
	if err := m.awaitClients(ctx, o, members); err != nil {
		return MemberInfo{}, fmt.Errorf("remove etcd member %s: %w", who, err)
	}
	if urls := m.client.Endpoints(); len(urls) == 1 { // it may be the member that leaves
		m.SetEndpoints(append(urls, staying[0].URL))
	}
	err = acrossElections(ctx,
		func(try context.Context) error {
			m.moveLeaderFrom(ctx, o, staying) // it can be elected between two attempts
			_, err := m.client.MemberRemove(try, o.ID)
			return err
		},
		func() bool { return m.isRemoved(ctx, o.ID) })
	if err != nil {
		return MemberInfo{}, fmt.Errorf("remove etcd member %s: %w", who, membershipError(err))
	}
	if full[o.ID] { // its alarm would block changes of the cluster's state forever
		err = m.liftAlarm(ctx, o.ID)
	}
	return entryOf(o), err
}

// moveLeaderFrom hands the leadership to another voter if the member has it. Otherwise the others would only notice its
// end after a timeout, and lose the writes that they forward until then. After an error that is what happens.
func (m *Membership) moveLeaderFrom(ctx context.Context, from rules.Member, staying rules.List) {
	if !m.ask(ctx, from).Leader {
		return
	}
	leader, err := m.client.Dial(m.tls.URL(from.Addr()))
	if err != nil {
		return
	}
	defer func() { _ = leader.Close() }() // the request has ended
	for _, o := range staying {
		if m.ask(ctx, o).Err == nil {
			ctx, cancel := context.WithTimeout(ctx, statusTimeout)
			defer cancel()
			_, _ = pb.NewMaintenanceClient(leader).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: o.ID})
			return
		}
	}
}

// isAdded reports whether a member has the peer URL.
func (m *Membership) isAdded(ctx context.Context, url string) bool {
	members, err := m.members(ctx)
	_, isListed := members.ByURL(url)
	return err == nil && isListed
}

// isRemoved reports whether a member has left the cluster.
func (m *Membership) isRemoved(ctx context.Context, id uint64) bool {
	members, err := m.members(ctx)
	_, isListed := members.ByID(id)
	return err == nil && !isListed
}

// healthyAfter is a little longer than etcd requires members to be connected before it changes the list of members.
const healthyAfter = 6 * time.Second

// changeTries is how often a change of the members is sent without an answer.
const changeTries = 3

// acrossElections repeats a request that etcd rejects for now, because its leader changes or its members were not
// connected for long enough. It also repeats one without a response: Raft drops changes around an election, and etcd
// does not notice. isDone decides after an error, because a change can succeed late, and a member that removes itself
// can stop before it responds.
func acrossElections(ctx context.Context, change func(context.Context) error, isDone func() bool) error {
	for end, unanswered := time.Now().Add(healthyAfter), 0; ; {
		deadline := time.Now().Add(groupTryTimeout)
		try, cancel := context.WithDeadline(ctx, deadline)
		err := change(try)
		cancel()
		again := isUnavailable(err) && time.Now().Before(end)
		if !time.Now().Before(deadline) {
			unanswered++
			again, end = unanswered < changeTries, time.Now().Add(healthyAfter)
		}
		if err == nil || isDone() {
			return nil
		}
		if !again || !wait.Sleep(ctx, promoteEvery) {
			return err
		}
	}
}

// isUnavailable reports whether etcd or the connection to it has marked an error as transient. Raft also drops
// proposals while the leader hands over, for which etcd has no code.
func isUnavailable(err error) bool {
	if own, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return own.Code() == codes.Unavailable
	}
	s := status.Convert(err)
	return s.Code() == codes.Unavailable || s.Message() == raft.ErrProposalDropped.Error()
}

// membershipError converts an error of etcd into a message for operators.
func membershipError(err error) error {
	switch {
	case errors.Is(err, rpctypes.ErrTooManyLearners):
		return errors.New("another new etcd member cannot vote yet: start its broker, or remove it")
	case errors.Is(err, rpctypes.ErrUnhealthy):
		return errors.New("too few of the remaining etcd members have been reachable for five seconds; check them and try again")
	case errors.Is(err, rpctypes.ErrMemberNotEnoughStarted):
		return errors.New("too few of the remaining etcd members have started to form a quorum")
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, rpctypes.ErrNoLeader), errors.Is(err, rpctypes.ErrTimeout):
		return fmt.Errorf("no quorum of the etcd members answers: %w", err)
	}
	return err
}
