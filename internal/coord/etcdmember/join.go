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

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/coord/etcdstore"
)

// initialMembers decides whether a member creates a cluster or joins one. A member with data does not need this. A
// member without data creates the cluster together with the configured members, or joins a cluster to which it was
// added.
//
// A member that has lost its data must never continue under its old identity: it would vote without knowing its earlier
// votes.
func (e *Engine) initialMembers(ctx context.Context) (initial types.URLsMap, fresh bool, err error) {
	c := e.group.config
	if e.dir.hasData() {
		initial, err = urlsMap(c, c.Peers)
		return initial, true, err // etcd ignores both values if it has data
	}
	others := c.others()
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
		switch {
		case len(members) > 0 && c.Replace && c.needsReplacing(members):
			if err := e.replaceSelf(ctx, members); err != nil {
				notice("cannot replace the etcd member of this broker yet, retrying. That needs a quorum of the members without this one", "err", err)
			}
		case len(members) > 0:
			initial, fresh, err = c.joinOf(members)
			if err != nil || fresh || e.group.links.versionDecided(ctx, others) {
				return initial, fresh, err
			}
			notice("waiting to join the etcd cluster", "reason", "no member knows its etcd version yet, which needs a leader")
		case c.Former && len(others) == 0:
			return nil, false, errors.New("log.dirs belong to a cluster, but the etcd data that describes it is gone; put etcd.data.dir back, or start with empty log.dirs")
		case c.Former:
			notice("log.dirs belong to a cluster, but there is no etcd data here yet: waiting for another etcd member, to join it or to start a cluster with it",
				"dir", c.Dir, "missing", strings.Join(e.group.links.missing(ctx, others), "; "))
		default:
			var unknown []string
			if c.Replace {
				unknown = e.group.links.notEmpty(ctx, others)
			}
			if len(c.Peers)-len(unknown) >= cmp.Or(c.Founders, len(c.Peers)) {
				initial, err = urlsMap(c, c.Peers)
				return initial, true, err
			}
			notice("there is no etcd data here: waiting for the other members. A new cluster begins only when enough of them have none either",
				"dir", c.Dir, "needed", cmp.Or(c.Founders, len(c.Peers)), "missing", strings.Join(unknown, ", "))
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
func (e *Engine) agreedMembers(ctx context.Context) ([]*membership.Member, error) {
	c := e.group.config
	others := c.others()
	for waited := time.Duration(0); ; waited += promoteEvery {
		answers, _ := e.group.links.ask(ctx, others)
		var members []*membership.Member
		var report []string
		entries := map[string]bool{}
		for i, answer := range answers {
			if len(answer) > 0 {
				entry := describeEntry(c.entryIn(answer))
				entries[entry] = true
				if members == nil {
					members = answer
				}
				report = append(report, fmt.Sprintf("%s (%s)", others[i], entry))
			}
		}
		if len(entries) <= 1 {
			return members, nil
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

func (c MemberConfig) others() []Peer {
	var out []Peer
	for _, p := range c.Peers {
		if p != c.Self {
			out = append(out, p)
		}
	}
	return out
}

// joinOf decides by the members in a running cluster how this member joins it.
func (c MemberConfig) joinOf(members []*membership.Member) (initial types.URLsMap, fresh bool, err error) {
	me := c.entryIn(members)
	switch {
	case me == nil:
		return nil, false, fmt.Errorf("%w at %s, it has %s. Add it first: %s",
			ErrNotAdded, c.Self.Addr, describeMembers(members), c.Self.addCommand())
	case len(me.ClientURLs) > 0:
		return nil, false, fmt.Errorf("broker %d was a member of the etcd cluster before, but its directory %s is empty. If the data is lost, start with etcd.member.replace=true. Or: "+
			"klamm cluster members remove %d, then %s, then start again", c.Self.Broker, c.Dir, c.Self.Broker, c.Self.addCommand())
	case me.ID == c.foundingID():
		initial, err = urlsMap(c, c.Peers)
		return initial, true, err
	}
	initial = types.URLsMap{}
	for _, m := range members {
		name := m.Name
		switch {
		case m == me:
			name = c.Self.name()
		case name == "":
			name = "unnamed-" + m.ID.String()
		}
		urls, err := types.NewURLs(m.PeerURLs)
		if err != nil {
			return nil, false, fmt.Errorf("addresses of etcd member %s: %w", m.ID, err)
		}
		initial[name] = urls
	}
	return initial, false, nil
}

// entryIn returns the entry with this member's address, or nil.
func (c MemberConfig) entryIn(members []*membership.Member) *membership.Member {
	for _, m := range members {
		if len(m.PeerURLs) > 0 && m.PeerURLs[0] == c.TLS.URL(c.Self.Addr) {
			return m
		}
	}
	return nil
}

// describeEntry returns all facts of an entry that joinOf decides by.
func describeEntry(m *membership.Member) string {
	switch {
	case m == nil:
		return "not a member"
	case len(m.ClientURLs) > 0:
		return "member " + m.ID.String() + ", has run before"
	}
	return "member " + m.ID.String() + ", has never run"
}

// foundingID returns the id that this member has if it was a founder of the cluster.
func (c MemberConfig) foundingID() types.ID {
	urls, err := types.NewURLs([]string{c.TLS.URL(c.Self.Addr)})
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

func describeMembers(members []*membership.Member) string {
	var out []string
	for _, m := range members {
		name := m.Name
		if name == "" {
			name = "?"
		}
		for _, u := range m.PeerURLs {
			out = append(out, name+"@"+etcdstore.AddrOfURL(u))
		}
	}
	return strings.Join(out, ", ")
}

func (p Peer) addCommand() string { return shell.Command("klamm cluster members add", p) }
