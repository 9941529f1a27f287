package ops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/klammapi"
	"klamm/internal/tools/groups"
	"klamm/internal/tools/recent"
)

// The list of all groups is read in batches, and only a few bytes of each offset are kept. The requests go directly to
// the broker that has listed a group, because kgo would remember the name of each group for good.

// The memory of the entries of a list of groups, without their names.
const (
	groupCost   = 200
	readingCost = 166
	commitCost  = 16
)

// listedGroup is a group in the list of all groups.
type listedGroup struct {
	name, state string
	kind        groups.Type
	coordinator int32
	members     int
	readings    []reading // by topic
	changelogs  []string  // of a streams group, which reads them without offsets
	connect     connectRole
	err         error // the members or the offsets are not known
}

func (g *listedGroup) cost() int {
	n := groupCost + len(g.name) + g.connect.cost()
	for _, r := range g.readings {
		n += readingCost + len(r.topic) + commitCost*len(r.commits)
	}
	for _, topic := range g.changelogs {
		n += commitCost + len(topic)
	}
	return n
}

// listedName returns the name of a group for a list.
func (c *Client) listedName(name string) string {
	most := c.Conn.limits.GroupNameBytes
	if len(name) <= most {
		return name
	}
	return strings.ToValidUTF8(name[:most], "") + "…"
}

// shelf has the groups that one request can describe.
type shelf struct {
	broker int32
	kind   groups.Type
}

// GroupNames returns the sorted names of the groups whose coordinators answer.
func (c *Client) GroupNames(ctx context.Context) ([]string, error) {
	shelves, held, err := c.listGroups(ctx)
	defer held.Release()
	var names []string
	size := 0
	for _, some := range shelves {
		for _, name := range some {
			name = c.listedName(name)
			names, size = append(names, name), size+groupCost+len(name)
		}
	}
	if err := cmp.Or(err, c.memory.Reserve(ctx, size)); err != nil {
		return nil, err
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// listGroups returns the groups of the brokers that answer in time. It fails if none does, or if one refuses. The
// caller must release held when it no longer needs the names.
func (c *Client) listGroups(ctx context.Context) (shelves map[shelf][]string, held recent.Hold, err error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, uncounted{}, err
	}
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	ctx, held = c.memory.HoldGroups(ctx)
	answers, errs := make([]kmsg.Response, len(cluster.Brokers)), make([]error, len(cluster.Brokers))
	var all sync.WaitGroup
	for i, id := range cluster.Brokers {
		all.Go(func() { answers[i], errs[i] = c.Conn.readFrom(ctx, id, kmsg.NewPtrListGroupsRequest()) })
	}
	all.Wait()
	if err := held.Seal(); err != nil || !slices.Contains(errs, nil) {
		return nil, held, cmp.Or(err, cmp.Or(errs...))
	}
	shelves = map[shelf][]string{}
	for i, id := range cluster.Brokers {
		if errs[i] != nil {
			continue
		}
		listed := answers[i].(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
			return nil, held, err
		}
		for _, g := range listed.Groups {
			at := shelf{id, groups.TypeOf(g.GroupType)}
			shelves[at] = append(shelves[at], g.Group)
		}
	}
	return shelves, held, nil
}

// groupScope is the part of the list of groups that a question needs. The zero value is the whole list.
type groupScope struct {
	pattern string         // of the groups' names; "" for all
	topics  map[string]int // the topics of the readings, with their numbers of partitions; nil for all
}

// fewPartitions is the most partitions that a request for commits names. The response has each of them for each group,
// so beyond that it is likely to be larger than that with all commits.
const fewPartitions = 64

// named returns the partitions for a request for commits, or nil for all.
func (s groupScope) named() (topics []kmsg.OffsetFetchRequestGroupTopic) {
	left := fewPartitions
	for topic, partitions := range s.topics {
		if left -= partitions; left < 0 {
			return nil
		}
		t := kmsg.OffsetFetchRequestGroupTopic{Topic: topic}
		for p := range int32(partitions) {
			t.Partitions = append(t.Partitions, p)
		}
		topics = append(topics, t)
	}
	return topics
}

func (s groupScope) lacksTopic(r reading) bool {
	_, has := s.topics[r.topic]
	return s.topics != nil && !has
}

// askGroups returns the groups whose coordinators answer, by name. Their readings are not measured yet.
func (c *Client) askGroups(ctx context.Context, scope groupScope) ([]listedGroup, error) {
	shelves, held, err := c.listGroups(ctx)
	defer held.Release()
	if err != nil {
		return nil, err
	}
	list := groupList{c: c, scope: scope, seen: map[string]bool{}, last: map[int32]error{}}
	pattern := cmp.Or(scope.pattern, "*")
	for at, names := range shelves {
		names = slices.DeleteFunc(names, func(name string) bool { return !klammapi.Matches(pattern, name) })
		if err := list.readFrom(ctx, at, names); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(list.groups, func(a, b listedGroup) int { return strings.Compare(a.name, b.name) })
	return list.groups, nil
}

// groupList is the list of all groups while it is read.
type groupList struct {
	c             *Client
	scope         groupScope
	groups        []listedGroup
	seen          map[string]bool // two brokers list a group while it moves
	last          map[int32]error // the result of the last request to each broker
	cost, counted int
}

// add fails if there is no memory for a group.
func (l *groupList) add(ctx context.Context, g listedGroup) error {
	if l.seen[g.name] {
		return nil
	}
	l.seen[g.name] = true
	g.name = l.c.listedName(g.name)
	l.groups, l.cost = append(l.groups, g), l.cost+g.cost()
	if !l.fit(l.c.memory.GroupListMax()) {
		return &Error{Text: "the list of groups needs more memory than klamm.client.memory.max allows", Next: "Use klamm group list, or raise the setting.", Cause: budget.ErrTooMuch}
	}
	if more := l.cost - l.counted; more >= ReserveMin {
		l.counted = l.cost
		return l.c.memory.Reserve(ctx, more)
	}
	return nil
}

var errGroupTooLarge = errors.New("the list of groups has no room for the offsets of this group")

// fit reports whether the list is within a limit. If necessary, it drops the readings of the largest groups, so that
// these do not hide the others.
func (l *groupList) fit(limit int) bool {
	if l.cost <= limit {
		return true
	}
	type entry struct {
		group *listedGroup
		cost  int
	}
	var entries []entry
	for i := range l.groups {
		if g := &l.groups[i]; len(g.readings)+len(g.changelogs) > 0 {
			entries = append(entries, entry{g, g.cost()})
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(b.cost, a.cost) })
	for _, e := range entries {
		e.group.readings, e.group.changelogs, e.group.err = nil, nil, errGroupTooLarge
		if l.cost -= e.cost - e.group.cost(); l.cost <= limit*7/8 { // not every further group needs a sort
			return true
		}
	}
	return false
}

// readFrom adds the groups of one shelf. Those without an answer get an error of their own.
func (l *groupList) readFrom(ctx context.Context, at shelf, names []string) error {
	failed := l.last[at.broker]
	for some := range l.c.Conn.limits.GroupBatches(names) {
		if !IsTimeout(failed) { // a silent broker is not asked again
			failed = l.readBatch(ctx, at, some)
			l.last[at.broker] = failed
		}
		if LacksMemory(failed) {
			return failed
		}
		for _, name := range some {
			if err := l.add(ctx, listedGroup{name: name, kind: at.kind, coordinator: at.broker, err: cmp.Or(failed, groups.ErrLeftOut)}); err != nil {
				return err
			}
		}
	}
	return nil
}

// readBatch adds some groups of a shelf, with their members and offsets.
func (l *groupList) readBatch(ctx context.Context, at shelf, names []string) error {
	ctx, held := l.c.memory.HoldGroups(ctx)
	defer held.Release()
	described, err := l.c.Conn.readFrom(ctx, at.broker, groups.Request(at.kind, names))
	var offsets map[string]groupCommits
	switch {
	case err != nil:
	case at.kind == groups.Share:
		offsets, err = l.c.askShareOffsets(ctx, at.broker, names)
	default:
		offsets, err = l.c.askCommits(ctx, at.broker, names, l.scope)
	}
	if err = cmp.Or(held.Seal(), err); err != nil {
		return err
	}
	for _, d := range groups.In(described) {
		o, ok := offsets[d.Name]
		if !ok {
			continue
		}
		g := listedGroup{name: d.Name, kind: at.kind, coordinator: at.broker, state: d.State, members: len(d.Members), err: cmp.Or(d.Err, kerr.ErrorForCode(o.code))}
		g.connect = connectRoleOf(d)
		if g.err == nil {
			g.readings = slices.DeleteFunc(readingsOf(d, o), l.scope.lacksTopic)
			for _, s := range d.Topology {
				g.changelogs = append(g.changelogs, s.Changelogs...)
			}
		}
		if err := l.add(ctx, g); err != nil {
			return err
		}
	}
	return nil
}

// readingsOf returns the topics in which a group has commits, and those that its members want or are assigned.
func readingsOf(d groups.Group, offsets groupCommits) []reading {
	topics := slices.AppendSeq(d.Inputs(), maps.Keys(offsets.byTopic))
	for _, m := range d.Members {
		topics = append(topics, m.Topics...)
		for _, t := range m.Assigned {
			topics = append(topics, t.Topic)
		}
	}
	slices.Sort(topics)
	topics = slices.Compact(topics)
	out := make([]reading, len(topics))
	for i, topic := range topics {
		out[i] = reading{topic: topic, commits: offsets.byTopic[topic]}
		if d.Type == groups.Share {
			out[i].told = new(offsets.told[topic])
		}
	}
	return out
}

// groupCommits is the answer to OffsetFetch for one group.
type groupCommits struct {
	code    int16
	byTopic map[string][]commit
	told    map[string]toldLag // only for share groups
}

func (g *groupCommits) add(topic string, partition int32, offset int64, code int16) {
	if g.byTopic == nil {
		g.byTopic = map[string][]commit{}
	}
	g.byTopic[topic] = append(g.byTopic[topic], commit{partition, code, offset})
}

// offsetFetchByName leaves out the versions whose answers have ids instead of names of topics (KIP-848).
type offsetFetchByName struct{ kmsg.OffsetFetchRequest }

func (*offsetFetchByName) MaxVersion() int16 { return 9 }

// askCommits returns the commits of some groups of a broker, by name.
func (c *Client) askCommits(ctx context.Context, broker int32, names []string,
	scope groupScope) (map[string]groupCommits, error) {
	req, topics := &offsetFetchByName{kmsg.OffsetFetchRequest{Group: names[0]}}, scope.named()
	for _, name := range names {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group, g.Topics = name, topics
		req.Groups = append(req.Groups, g)
	}
	answer, err := c.Conn.readFrom(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.OffsetFetchResponse)
	if resp.Version < 8 { // before Kafka 3.0, a request has one group (KIP-709)
		return c.askCommitsSingly(ctx, broker, names)
	}
	out := make(map[string]groupCommits, len(names))
	for _, g := range resp.Groups {
		one := groupCommits{code: g.ErrorCode}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				if topics == nil || p.Offset >= 0 || p.ErrorCode != 0 {
					one.add(t.Topic, p.Partition, p.Offset, p.ErrorCode)
				}
			}
		}
		out[g.Group] = one
	}
	return out, nil
}

func (c *Client) askCommitsSingly(ctx context.Context, broker int32, names []string) (map[string]groupCommits, error) {
	answers, errs := make([]kmsg.Response, len(names)), make([]error, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() { answers[i], errs[i] = c.Conn.readFrom(ctx, broker, &kmsg.OffsetFetchRequest{Group: name}) })
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	out := make(map[string]groupCommits, len(names))
	for i, name := range names {
		resp := answers[i].(*kmsg.OffsetFetchResponse)
		one := groupCommits{code: resp.ErrorCode}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				one.add(t.Topic, p.Partition, p.Offset, p.ErrorCode)
			}
		}
		out[name] = one
	}
	return out, nil
}
