package classic

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// rig is a core with classic groups.
type rig struct {
	core *group.Core
	kind *kind
}

func newRig(retentionMs int64, cfg Config) *rig {
	r := &rig{}
	r.core = group.New(group.Config{OffsetMetadataMax: 16, OffsetsRetentionMs: retentionMs}, func(h group.Host) group.Kind {
		r.kind = newKind(h, cfg)
		return r.kind
	})
	return r
}

// script drives one Core with commands and prints every effect. Time only passes with `advance`, which fires the timers
// that are due, in order. Appends succeed at once, unless the script delays them with `hold`.
type script struct {
	*rig
	now    group.Time
	token  group.Token
	newIDs int
	timers map[group.Timer]group.Time
	log    []group.Event // the appends, in order: LoadRecord and TxnEnded
	hold   bool
	held   []group.Append
	open   map[group.Token]string // requests not answered yet
	out    strings.Builder
}

func newScript(t *testing.T) *script {
	s := &script{timers: map[group.Timer]group.Time{}, open: map[group.Token]string{}}
	s.rig = newRig(1_000_000, Config{MinSessionTimeoutMs: 6000, MaxSessionTimeoutMs: 1_800_000, MaxSize: 3, InitialRebalanceMs: 3000})
	t.Cleanup(func() {
		s.step(group.Unload{})
		if len(s.open) > 0 {
			t.Errorf("never answered: %v", s.open)
		}
	})
	return s
}

func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		s := newScript(t)
		s.step(group.Loaded{})
		s.out.Reset()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.out.Reset()
			s.run(t, d)
			if s.out.Len() == 0 {
				return "ok\n"
			}
			return s.out.String()
		})
	})
}

func (s *script) run(t *testing.T, d *datadriven.TestData) {
	arg := func(key string) string {
		for _, a := range d.CmdArgs {
			if a.Key == key && len(a.Vals) > 0 {
				return a.Vals[0]
			}
		}
		return ""
	}
	number := func(key string, otherwise int64) int64 {
		if v := arg(key); v != "" {
			n, err := strconv.ParseInt(v, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		return otherwise
	}
	has := func(key string) bool {
		return slices.ContainsFunc(d.CmdArgs, func(a datadriven.CmdArg) bool { return a.Key == key })
	}
	id := cmp.Or(arg("group"), "g")
	s.token++
	switch d.Cmd {
	case "join":
		s.newIDs++
		j := group.Join{Token: s.token, Group: id, MemberID: arg("member"), InstanceID: arg("instance"), ClientID: "c", ClientHost: "/h",
			NewMemberID: fmt.Sprint("m", s.newIDs), SessionTimeoutMs: number("session", 10_000), RebalanceTimeoutMs: number("rebalance", 60_000),
			ProtocolType: "consumer", RequireKnownMember: has("v4"), SupportsSkippingAssignment: has("v9")}
		for _, p := range strings.Split(arg("protocols"), "+") {
			if p != "" {
				name, md, _ := strings.Cut(p, "=")
				j.Protocols = append(j.Protocols, group.Protocol{Name: name, Metadata: subscription(md)})
			}
		}
		s.ask(j.Token, "join "+j.MemberID, j)
	case "sync":
		e := group.Sync{Token: s.token, Group: id, MemberID: arg("member"), InstanceID: arg("instance"), Generation: int32(number("generation", 1)),
			ProtocolType: arg("type"), ProtocolName: arg("name")}
		for _, a := range strings.Split(arg("assign"), "+") {
			if member, data, ok := strings.Cut(a, "="); ok {
				e.Assignments = append(e.Assignments, group.Assignment{MemberID: member, Data: []byte(data)})
			}
		}
		s.ask(e.Token, "sync", e)
	case "heartbeat":
		s.ask(s.token, "heartbeat", group.Heartbeat{Token: s.token, Group: id, MemberID: arg("member"), InstanceID: arg("instance"), Generation: int32(number("generation", 1))})
	case "leave":
		s.ask(s.token, "leave", group.Leave{Token: s.token, Group: id, Members: []group.MemberIdentity{{MemberID: arg("member"), InstanceID: arg("instance"), Reason: ""}}})
	case "commit":
		tp := cluster.TopicPartition{Topic: arg("topic"), Partition: int32(number("partition", 0))}
		var txn *group.Producer
		if has("txn") {
			txn = &group.Producer{ID: number("txn", 0), Epoch: int16(number("epoch", 0))}
		}
		s.ask(s.token, "commit", group.Commit{Token: s.token, Group: id, MemberID: arg("member"), InstanceID: arg("instance"), Generation: int32(number("generation", -1)), Txn: txn,
			Offsets: []group.CommitOffset{{TopicPartition: tp, Offset: number("offset", 0), LeaderEpoch: -1, Metadata: arg("metadata"),
				CommitTimestamp: -1, ExpireTimestamp: number("expires", -1)}}})
	case "fetch":
		e := group.FetchOffsets{Token: s.token, Group: id, All: !has("stable"), RequireStable: has("stable")}
		if has("stable") {
			e.Partitions = []cluster.TopicPartition{{Topic: arg("topic")}}
		}
		s.ask(s.token, "fetch", e)
	case "end-txn":
		ev := group.TxnEnded{ProducerID: number("producer", 0), Commit: !has("abort"), NextEpoch: int16(number("next", 0))}
		s.log = append(s.log, ev)
		s.step(ev)
	case "stats":
		s.ask(s.token, "stats", group.CollectStats{Token: s.token})
	case "max-size":
		s.kind.cfg.MaxSize = int(number("members", 0))
	case "start-loading":
		s.step(group.Unload{})
		s.timers = map[group.Timer]group.Time{}
		s.rig = newRig(1_000_000, s.kind.cfg)
	case "finish-loading":
		for _, r := range s.log {
			s.step(r)
		}
		s.step(group.Loaded{})
	case "describe":
		s.ask(s.token, "describe", group.Describe{Token: s.token, Group: id})
	case "list":
		s.ask(s.token, "list", group.List{Token: s.token})
	case "delete-group":
		s.ask(s.token, "delete-group", group.DeleteGroup{Token: s.token, Group: id})
	case "delete-offsets":
		s.ask(s.token, "delete-offsets", group.DeleteOffsets{Token: s.token, Group: id, Partitions: []cluster.TopicPartition{{Topic: arg("topic")}}})
	case "topic-deleted":
		s.step(group.PartitionsDeleted{Partitions: []cluster.TopicPartition{{Topic: arg("topic")}}})
	case "expire":
		s.step(group.ExpireOffsets{})
	case "advance":
		s.advance(group.Time(number("ms", 0)))
	case "hold":
		s.hold = true
	case "release":
		s.release(cluster.ErrorCode(number("error", 0)))
	case "reload":
		s.reload(t)
	default:
		t.Fatalf("unknown command %q", d.Cmd)
	}
}

// subscription is a consumer's metadata for the given topics, separated by commas.
func subscription(topics string) []byte {
	md := kmsg.NewConsumerMemberMetadata()
	md.Topics = strings.Split(topics, ",")
	return md.AppendTo(nil)
}

func (s *script) ask(t group.Token, what string, ev group.Event) {
	s.open[t] = what
	s.step(ev)
}

func (s *script) step(ev group.Event) {
	for _, e := range s.core.Step(s.now, ev) {
		s.apply(e)
	}
	s.check()
}

func (s *script) apply(e group.Effect) {
	switch e := e.(type) {
	case group.Reply:
		what, ok := s.open[e.Token]
		if !ok {
			panic(fmt.Sprintf("token %d answered twice or never asked", e.Token))
		}
		delete(s.open, e.Token)
		fmt.Fprintf(&s.out, "%d %s: %s\n", e.Token, what, show(e.Value))
	case group.StartTimer:
		s.timers[e.Timer] = e.At
	case group.StateChange:
		fmt.Fprintf(&s.out, "%s: %v -> %v generation=%d members=%d%s\n", e.Group, e.From, e.To, e.Generation, e.Members, strings.TrimSuffix(" "+e.Reason, " "))
	case group.Append:
		for _, r := range e.Records {
			kind := "offset"
			if r.Key[1] == 2 {
				kind = "group"
			}
			if r.Value == nil {
				kind += " tombstone"
			}
			fmt.Fprintf(&s.out, "append %s\n", kind)
		}
		if s.hold {
			s.held = append(s.held, e)
			return
		}
		s.appended(e, cluster.None)
	}
}

func (s *script) appended(a group.Append, code cluster.ErrorCode) {
	if code == cluster.None {
		for _, r := range a.Records {
			s.log = append(s.log, group.LoadRecord{Key: r.Key, Value: r.Value, Note: r.Note, Txn: a.Txn})
		}
	}
	s.step(group.Appended{Append: a.ID, Err: code})
}

func (s *script) release(code cluster.ErrorCode) {
	s.hold = false
	held := s.held
	s.held = nil
	for _, a := range held {
		s.appended(a, code)
	}
}

func (s *script) advance(ms group.Time) {
	end := s.now + ms
	for {
		var next *group.Timer
		for _, t := range s.sortedTimers() {
			if s.timers[t] <= end && (next == nil || s.timers[t] < s.timers[*next]) {
				next = &t
			}
		}
		if next == nil {
			break
		}
		s.now = max(s.now, s.timers[*next])
		delete(s.timers, *next)
		s.step(group.TimerFired{Timer: *next})
	}
	s.now = end
}

func (s *script) sortedTimers() []group.Timer {
	var ts []group.Timer
	for t := range s.timers {
		ts = append(ts, t)
	}
	slices.SortFunc(ts, func(a, b group.Timer) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	return ts
}

// reload loads the partition's records into a new core, as after a change of leadership.
func (s *script) reload(t *testing.T) {
	s.step(group.Unload{})
	s.timers = map[group.Timer]group.Time{}
	s.rig = newRig(1_000_000, s.kind.cfg)
	for _, r := range s.log {
		s.step(r)
	}
	s.step(group.Loaded{})
}

// check panics if an invariant is violated.
func (r *rig) check() {
	if err := r.core.Check(); err != nil {
		panic(err)
	}
}

// Check is called by that of the core.
func (g *Group) Check() error {
	joins, memory, supporters := 0, 0, map[string]int{}
	for _, m := range g.members {
		if memory += m.memory; m.join != nil {
			joins++
		}
		for i, p := range m.protocols {
			if slices.IndexFunc(m.protocols, func(o group.Protocol) bool { return o.Name == p.Name }) == i {
				supporters[p.Name]++
			}
		}
	}
	switch {
	case g.id != g.home.ID() || g.order.Len() != len(g.members):
		return fmt.Errorf("%d in order, %d members", g.order.Len(), len(g.members))
	case memory != g.membersMemory:
		return fmt.Errorf("counts %d bytes of members, but has %d", g.membersMemory, memory)
	case joins != g.awaitingJoin || !maps.Equal(supporters, g.supporters):
		return fmt.Errorf("counts %d joins and %v, but has %d and %v", g.awaitingJoin, g.supporters, joins, supporters)
	case g.is(group.Empty, group.Dead) && len(g.members) > 0:
		return fmt.Errorf("is %v with members", g.state)
	case g.is(group.Stable) && g.awaitingJoin > 0:
		return fmt.Errorf("is stable, and %d joins wait", g.awaitingJoin)
	case len(g.members) > 0 && g.members[g.leader] == nil:
		return fmt.Errorf("is led by %q, who is no member", g.leader)
	}
	for instance, member := range g.static {
		if m := g.members[member]; m == nil || m.instance != instance {
			return fmt.Errorf("instance %s points to %s", instance, member)
		}
	}
	return nil
}

func show(v any) string {
	switch r := v.(type) {
	case group.JoinResult:
		if r.Err != cluster.None {
			return fmt.Sprintf("%v member=%s", r.Err, r.MemberID)
		}
		var ms []string
		for _, m := range r.Members {
			ms = append(ms, m.MemberID+strings.Repeat("/"+m.InstanceID, min(1, len(m.InstanceID))))
		}
		skip := ""
		if r.SkipAssignment {
			skip = " skip"
		}
		return fmt.Sprintf("generation=%d protocol=%s leader=%s member=%s members=%v%s", r.Generation, r.ProtocolName, r.Leader, r.MemberID, ms, skip)
	case group.SyncResult:
		if r.Err != cluster.None {
			return r.Err.String()
		}
		return fmt.Sprintf("assignment=%s", r.Assignment)
	case group.ErrorResult:
		return r.Err.String()
	case group.LeaveResult:
		return fmt.Sprint(r.Err, r.Members)
	case group.CommitResult:
		return fmt.Sprint(r.Errs)
	case group.FetchOffsetsResult:
		var os []string
		for _, o := range r.Offsets {
			os = append(os, fmt.Sprintf("%v=%d", o.TopicPartition, o.Offset)+strings.TrimPrefix(" "+o.Err.String(), " NONE"))
		}
		return fmt.Sprint(r.Err, os)
	case group.Description:
		var ms []string
		for _, m := range r.Members {
			ms = append(ms, fmt.Sprintf("%s:%s", m.MemberID, m.Assignment))
		}
		if r.Err != cluster.None {
			return r.Err.String()
		}
		return fmt.Sprintf("%s %s %v", r.State, r.Protocol, ms)
	case group.ListResult:
		return fmt.Sprint(strings.TrimPrefix(r.Err.String()+" ", "NONE "), r.Groups)
	case group.Stats:
		return fmt.Sprintf("groups=%v members=%d offsets=%d", r.Groups[group.Classic], r.Members, r.Offsets)
	case group.DeleteOffsetsResult:
		return fmt.Sprint(r.Err, r.Errs)
	}
	return fmt.Sprintf("%T", v)
}
