package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdmember/rules"
)

// errJoin reports that etcd has given up joining a running cluster. The member has no data yet.
var errJoin = errors.New("cannot join the etcd cluster")

// joinAttempts limits the attempts to join. Each begins when a peer answers, so a lasting error has another cause.
const joinAttempts = 3

// enterCluster starts the server, and returns a context that ends with the member. When etcd joins, it asks the peers
// once more, and fails if they have just gone away. enterCluster then waits for them again.
func (e *Engine) enterCluster(ctx context.Context) (context.Context, error) {
	for attempt := 1; ; attempt++ {
		initial, fresh, err := e.initialMembers(ctx)
		if err != nil {
			return nil, err
		}
		if err := e.dir.mark(clusterKind); err != nil {
			return nil, err
		}
		running, err := e.runServer(ctx, groupServerConfig(e.group.config, initial, fresh, e.log))
		if !errors.Is(err, errJoin) || attempt == joinAttempts {
			return running, err
		}
		e.log.Warn("the etcd member has not joined yet, retrying", "err", err)
	}
}

// initialMembers decides whether a member creates a cluster or joins one. A member with data does not need this. A
// member without data creates the cluster together with the configured members, or joins a cluster to which it was
// added.
func (e *Engine) initialMembers(ctx context.Context) (initial types.URLsMap, fresh bool, err error) {
	c := e.group.config
	if e.dir.hasData() {
		initial, err = urlsMap(c, c.Peers)
		return initial, true, err // etcd ignores both values if it has data
	}
	others, n := c.others(), c.newcomer()
	var noticed time.Time
	notice := func(message string, attrs ...any) { // the last of attrs is the cause
		wait.Explain(ctx, fmt.Sprintf("%s: %v", message, attrs[len(attrs)-1]))
		if ctx.Err() == nil && time.Since(noticed) >= quorumNoticeEvery {
			noticed = time.Now()
			e.log.Warn(message, attrs...)
		}
	}
	for {
		members, err := e.agreedMembers(ctx)
		if err != nil {
			return nil, false, err
		}
		var unknown []string
		step := n.Next(members, 0)
		if step == rules.AwaitFounders {
			unknown = e.group.links.notEmpty(ctx, others)
			step = n.Next(members, len(others)-len(unknown))
		}
		switch step {
		case rules.Found:
			initial, err = urlsMap(c, c.Peers)
			return initial, true, err
		case rules.Replace:
			if err := e.replaceSelf(ctx, members); err != nil {
				notice("cannot replace the etcd member of this broker yet, retrying. That needs a quorum of the members without this one", "err", err)
			}
		case rules.Join:
			if e.group.links.versionDecided(ctx, others) {
				initial, err = c.joining(members)
				return initial, false, err
			}
			notice("waiting to join the etcd cluster", "reason",
				"no etcd member knows the cluster's etcd version yet, which needs a leader")
		case rules.AwaitCluster:
			notice("log.dirs belong to a cluster, but there is no etcd data here yet: waiting for another etcd member, to join it or to start a cluster with it",
				"dir", c.Dir, "missing", strings.Join(e.group.links.missing(ctx, others), "; "))
		case rules.AwaitFounders:
			notice("there is no etcd data here: waiting for the other etcd members. "+
				"A new cluster is only created when enough of them are empty, too",
				"dir", c.Dir, "needed", n.FoundersNeeded(), "missing", strings.Join(unknown, ", "))
		case rules.RefuseUnlisted:
			isListed, err := e.isListedByQuorum(ctx)
			switch {
			case err != nil:
				notice("the etcd members that answer do not list this one, waiting for a quorum to confirm that", "err", err)
			case !isListed && hadRemovedMember(c.Dir):
				return nil, false, e.removedError()
			case !isListed:
				return nil, false, c.refusal(step, members)
			}
		default:
			return nil, false, c.refusal(step, members)
		}
		if !wait.Sleep(ctx, promoteEvery) {
			return nil, false, fmt.Errorf("wait for another etcd member: %w", ctx.Err())
		}
	}
}

// agreedMembers returns the list of members of a running peer, or nil if none answers. Each peer answers from its own
// copy, which can be behind. So agreedMembers waits until all answers have the same entry for this member.
//
// A read through the leader is not enough. There is no leader while a cluster is being created. And etcd itself
// takes this member's id from the first peer that answers (etcdserver.GetClusterFromRemotePeers).
func (e *Engine) agreedMembers(ctx context.Context) (rules.List, error) {
	c := e.group.config
	others, n := c.others(), c.newcomer()
	for waited := time.Duration(0); ; waited += promoteEvery {
		answers, _ := e.group.links.ask(ctx, others)
		if members, ok := n.Agreed(answers); ok {
			return members, nil
		}
		var report []string
		for i, answer := range answers {
			if len(answer) > 0 {
				report = append(report, fmt.Sprintf("%s (%s)", others[i], n.Entry(answer)))
			}
		}
		if waited%quorumNoticeEvery == quorumNoticeAfter {
			e.log.Warn("waiting until the other etcd members agree about this one; if this lasts, reconnect or stop the member that is behind",
				"answers", wait.Explain(ctx, strings.Join(report, "; ")))
		}
		if !wait.Sleep(ctx, promoteEvery) {
			return nil, fmt.Errorf("wait until the other etcd members agree about this one: %w", ctx.Err())
		}
	}
}

// isListedByQuorum asks the leader whether this member was added. All peers that answer by themselves can be behind.
func (e *Engine) isListedByQuorum(ctx context.Context) (_ bool, err error) {
	c := e.group.config
	m, err := OpenMembership(ctx, e.clientOf(c.others()))
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, groupTryTimeout)
	defer cancel()
	members, err := m.members(ctx)
	_, isListed := members.ByURL(c.url())
	return isListed, err
}

func (c MemberConfig) others() []Peer {
	var out []Peer
	for _, p := range c.Peers {
		if p != c.Self {
			out = append(out, p)
		}
	}
	return out
}

func (c MemberConfig) newcomer() rules.Newcomer {
	return rules.Newcomer{Name: c.Self.name(), URL: c.url(), FoundingID: uint64(c.foundingID()), Peers: len(c.Peers),
		Former: c.Former, Replace: c.Replace, Founders: c.Founders}
}

// refusal explains a step that ends the start.
func (c MemberConfig) refusal(step rules.Step, members rules.List) error {
	// The setting is the one step that works whatever the list has. `klamm cluster members` would need the broker's file,
	// and refuses to add a broker that has a member.
	const withSetting = "add etcd.member.replace=true to the settings of this broker, and start it again"
	switch former, isListed := members.ByName(c.Self.name()); {
	case step == rules.RefuseUnlisted && isListed:
		return fmt.Errorf("%w at %s, and that of broker %d is at %s. If that machine is lost, %s. If it is not, this "+
			"broker needs another broker.id", rules.ErrNotAdded, c.Self.Addr, c.Self.Broker, former.Addr(), withSetting)
	case step == rules.RefuseUnlisted:
		return fmt.Errorf("%w at %s, it has %s. To make %s an etcd member, %s", rules.ErrNotAdded, c.Self.Addr, members, c.Self,
			withSetting)
	case step == rules.RefuseLostVotes:
		return fmt.Errorf("broker %d was a member of the etcd cluster before, but its directory %s is empty. If its disk "+
			"is not mounted, mount it. If the data is lost, %s", c.Self.Broker, c.Dir, withSetting)
	}
	return errors.New("log.dirs belong to a cluster, but its etcd data is missing; " +
		"put etcd.data.dir back, or start with empty log.dirs")
}

// joining returns the members of a running cluster in the form that etcd needs to join it.
func (c MemberConfig) joining(members rules.List) (types.URLsMap, error) {
	initial := types.URLsMap{}
	for _, m := range members {
		name := cmp.Or(m.Name, fmt.Sprintf("unnamed-%x", m.ID))
		if m.URL == c.url() {
			name = c.Self.name()
		}
		urls, err := types.NewURLs([]string{m.URL})
		if err != nil {
			return nil, fmt.Errorf("addresses of etcd member %x: %w", m.ID, err)
		}
		initial[name] = urls
	}
	return initial, nil
}

// foundingID returns the id that this member has if it was a founder of the cluster.
func (c MemberConfig) foundingID() types.ID {
	urls, err := types.NewURLs([]string{c.url()})
	if err != nil {
		panic(err) // the configuration has checked the addresses
	}
	return membership.NewMember(c.Self.name(), urls, groupToken, nil).ID
}

func urlsMap(c MemberConfig, peers []Peer) (types.URLsMap, error) {
	m := types.URLsMap{}
	for _, p := range peers {
		urls, err := types.NewURLs([]string{c.TLS.URL(p.Addr)})
		if err != nil {
			return nil, fmt.Errorf("address of etcd member %s: %w", p, err)
		}
		m[p.name()] = urls
	}
	return m, nil
}
