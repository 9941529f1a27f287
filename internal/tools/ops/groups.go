package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/tools/groups"
)

// Groups returns the groups that match a pattern. Groups that are furthest behind come first.
func (c *Client) Groups(ctx context.Context, pattern string) ([]klammapi.Group, error) {
	lags, ages, err := c.lagsIn(ctx, groupScope{pattern: pattern})
	if err == nil {
		err = c.memory.Reserve(ctx, groupCost*len(lags))
	}
	if err != nil {
		return nil, c.Conn.Failed("list groups", err)
	}
	all := make([]klammapi.Group, 0, len(lags))
	for _, l := range lags {
		g := klammapi.Group{Name: l.name, Type: string(l.kind), State: strings.ToLower(l.state), Members: l.members, Topics: []string{}, Broker: l.coordinator, Behind: l.behind()}
		g.Connect, g.Workers, g.Connector = l.connect.isWorkers, l.connect.workers, l.connect.connector
		for _, r := range l.readings {
			g.Topics, g.Age = append(g.Topics, r.topic), max(g.Age, ages.oldest(r.unread))
			g.Next, g.End = g.Next+klammapi.Count(r.next), g.End+klammapi.Count(r.end)
			g.Beyond, g.Missed = g.Beyond+r.Beyond, g.Missed+r.Missed
		}
		all = append(all, g)
	}
	c.addFalling(ctx, all)
	slices.SortStableFunc(all, func(a, b klammapi.Group) int { return cmp.Compare(b.Behind, a.Behind) })
	return all, nil
}

// GroupReport is the output of `group show`.
type GroupReport struct {
	Name        string              `json:"name" col:"GROUP,name"`
	Type        string              `json:"type"` // classic, consumer, share or streams
	State       string              `json:"state"`
	Protocol    string              `json:"protocol"`
	Coordinator int32               `json:"coordinator"`
	Members     int                 `json:"members"`
	Behind      klammapi.Count      `json:"behind"`
	Age         klammapi.Age        `json:"ageMs,omitempty"` // of the oldest unread record
	Offsets     []GroupOffset       `json:"offsets"`
	Connect     bool                `json:"connect,omitempty"` // the members are workers of Kafka Connect
	Consumers   []Member            `json:"-"`
	Trend       klammapi.GroupTrend `json:"-"`
	klammapi.OutOfRange

	// Only streams groups have the following fields.
	Threads  []Thread           `json:"threads,omitempty"`
	NotReady *klammapi.NotReady `json:"notReady,omitempty"` // nil if it is ready, or its coordinator gives no reason

	// Only DescribeGroup sets the following fields.
	Reset         *ResetProgress       `json:"reset,omitempty"`         // while members have yet to follow one
	Deliveries    *klammapi.Deliveries `json:"deliveries,omitempty"`    // the totals of a share group
	Settings      []Setting            `json:"settings,omitempty"`      // those that apply to its type
	SettingsError string               `json:"settingsError,omitempty"` // why they are unknown
	Holdups       []Holdup             `json:"-"`                       // the gravest first
	MoreHoldups   int                  `json:"-"`

	hasAssignments bool // its members show their partitions
}

// Member is a member of a group.
type Member struct {
	Name   string // its instance id, or else its client id
	Host   string
	Reads  string         // the assigned partitions, such as "orders 0 to 5"
	Behind klammapi.Count // records in these partitions
	// Active and Standby are the tasks in a streams group, such as "0_0 to 0_5".
	Active, Standby string
}

// Kind returns the type of a group in words. It returns "" for a classic group, which needs no mention.
func (g *GroupReport) Kind() string { return klammapi.Group{Type: g.Type}.Kind() }

func nameOf(m groups.Member) (name, host string) {
	return cmp.Or(deref(m.InstanceID), m.ClientID), strings.TrimPrefix(m.Host, "/")
}

// ownersOf returns the text for the members of each partition. Only share groups have more than one.
func ownersOf(members []groups.Member) map[klammapi.Position]string {
	owners, count := map[klammapi.Position]string{}, map[klammapi.Position]int{}
	for _, m := range members {
		name, host := nameOf(m)
		text := fmt.Sprintf("%s (%s)", name, host)
		for _, t := range m.Assigned {
			for _, p := range t.Partitions {
				at := klammapi.Position{Topic: t.Topic, Partition: p}
				if count[at]++; count[at] > 1 {
					owners[at] = klammapi.Plural(count[at], "member")
				} else {
					owners[at] = text
				}
			}
		}
	}
	return owners
}

// membersOf returns the members of a group by name.
func membersOf(l groupLag) []Member {
	var out []Member
	for _, m := range l.Members {
		var x Member
		x.Name, x.Host = nameOf(m)
		x.Active, x.Standby = tasksText(m.Active), tasksText(m.Standby)
		var topics []string
		for _, t := range m.Assigned {
			topics = append(topics, t.Topic+" "+spans(t.Partitions))
			for _, p := range t.Partitions {
				if lag, ok := l.lag.Lookup(t.Topic, p); ok {
					x.Behind += klammapi.Count(max(lag.Lag, 0))
				}
			}
		}
		slices.Sort(topics)
		x.Reads = strings.Join(topics, ", ")
		out = append(out, x)
	}
	slices.SortFunc(out, func(a, b Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Reads, b.Reads))
	})
	return out
}

// spans returns numbers in short form: "0 to 5, 8".
func spans(numbers []int32) string { return prefixedSpans("", numbers) }

func prefixedSpans(prefix string, numbers []int32) string {
	numbers = slices.Sorted(slices.Values(numbers))
	var out []string
	for i := 0; i < len(numbers); {
		end := i
		for end+1 < len(numbers) && numbers[end+1] == numbers[end]+1 {
			end++
		}
		text := fmt.Sprint(prefix, numbers[i])
		if end > i {
			text = fmt.Sprintf("%s to %s%d", text, prefix, numbers[end])
		}
		out = append(out, text)
		i = end + 1
	}
	return strings.Join(out, ", ")
}

// GroupOffset is the progress of a group in one partition.
type GroupOffset struct {
	Topic     string         `json:"topic" col:"TOPIC"`
	Partition int32          `json:"partition" col:"PARTITION"`
	Next      klammapi.Count `json:"next" col:"CURRENT-OFFSET"` // the committed offset; -1 without a commit
	End       klammapi.Count `json:"end" col:"LOG-END-OFFSET"`
	Behind    klammapi.Count `json:"behind" col:"LAG"`
	Age       klammapi.Age   `json:"ageMs,omitempty" col:"TIME-LAG,drop=2"`
	Member    string         `json:"member,omitempty" col:"MEMBER,drop=1"`

	Deliveries *klammapi.Deliveries `json:"deliveries,omitempty"` // only in share groups
	Verdict    *klammapi.Verdict    `json:"verdict,omitempty"`    // only from DescribeGroup, and not in share groups
}

// Group reports on one group.
func (c *Client) Group(ctx context.Context, name string) (*GroupReport, error) {
	l, err := c.existingGroup(ctx, name)
	if err != nil {
		return nil, err
	}
	r := &GroupReport{Name: name, Type: string(l.Type), State: strings.ToLower(l.State), Protocol: l.Assignor, Coordinator: l.Coordinator.NodeID, Members: len(l.Members),
		Offsets: []GroupOffset{}, Consumers: membersOf(l), Behind: totalBehind(l.lag)}
	ages, owners := c.agesOf(ctx, unread(l.lag)), ownersOf(l.Members)
	r.hasAssignments = len(owners) > 0
	r.Connect = l.ProtocolType == groups.Connect
	var removed []klammapi.OffsetRange
	for _, p := range l.lag.Sorted() {
		o := GroupOffset{Topic: p.Topic, Partition: p.Partition, Next: klammapi.Count(p.Commit.At), End: -1, Behind: klammapi.Count(p.Lag), Age: ages[nextOf(p)]}
		if p.End.Err == nil {
			o.End = klammapi.Count(p.End.Offset)
		}
		r.Add(p.Commit.At, knownOffset(p.Start), int64(o.End))
		committed := klammapi.Position{Topic: p.Topic, Partition: p.Partition, Offset: p.Commit.At}
		removed = appendRemoved(removed, committed, knownOffset(p.Start))
		o.Member = owners[klammapi.Position{Topic: p.Topic, Partition: p.Partition}]
		r.Age = max(r.Age, o.Age)
		r.Offsets = append(r.Offsets, o)
	}
	r.Missed = c.CountRecords(ctx, removed).Records
	r.Trend = c.Trends(ctx, []klammapi.Group{{Name: name, Broker: r.Coordinator}}, true)[name]
	if l.Type == groups.Streams {
		r.Threads = threadsOf(l.Members)
	}
	if r.State == notReady {
		r.NotReady = r.Trend.NotReady
	}
	return r, nil
}

// DescribeGroup is Group with the group's settings, a running reset, and a verdict on each partition or the
// deliveries of a share group.
func (c *Client) DescribeGroup(ctx context.Context, name string) (*GroupReport, error) {
	g, err := c.Group(ctx, name)
	if err != nil {
		return nil, err
	}
	isShare := g.Type == string(groups.Share)
	if isShare {
		c.addDeliveries(ctx, g)
	} else {
		c.addVerdicts(ctx, g)
	}
	if !isShare && g.Members > 0 {
		c.addReset(ctx, g)
	}
	if g.Kind() == "" { // the members of a classic group bring their own settings
		return g, nil
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	all, err := c.groupSettings(ctx, name)
	if err != nil {
		g.SettingsError = err.Error()
	}
	for _, s := range all {
		if strings.HasPrefix(s.Key, g.Type+".") || isShare && strings.HasPrefix(s.Key, "errors.deadletterqueue.") {
			g.Settings = append(g.Settings, s)
		}
	}
	return g, nil
}

// Furthest returns the partition with the most unread records.
func (g *GroupReport) Furthest() (most GroupOffset) {
	for _, o := range g.Offsets {
		if o.Behind > most.Behind {
			most = o
		}
	}
	return most
}

// Why returns the reason why the group is behind or out of range, apart from its Holdups. It returns "" if there is no
// sign of one.
func (g *GroupReport) Why() string {
	switch {
	case g.NotReady != nil:
		return strings.TrimSpace(g.NotReady.Why() + " " + g.NotReady.Advice())
	case g.State == notReady:
		return "Its topics are not ready, so its members have no tasks. The application's log has the reason."
	case g.Reset != nil:
		return "A reset of its offsets waits for " + g.Reset.WaitsFor() + "."
	case g.Beyond > 0:
		return "A committed offset is beyond the log end offset: the partition has lost records, or its topic was " +
			"recreated."
	case g.Missed > 0:
		return fmt.Sprintf("It has missed up to %s, which retention or a client deleted.",
			klammapi.Plural(int(g.Missed), "record"))
	case g.Behind <= 0, len(g.Holdups) > 0 && g.Holdups[0].IsStuck():
		return ""
	case g.Members == 0 && g.Trend.Committed == 0:
		return "It has no members. Start its consumers."
	case g.Trend.Falling != nil:
		return g.Trend.Falling.Why(g.Members)
	case g.Members == 0:
		return fmt.Sprintf("It has no members. Its last commit, %s ago, came from a consumer with assign() or from "+
			"an offset reset.", g.Trend.Committed)
	case g.isRebalancing():
		return "It is rebalancing. Its members continue when that has finished."
	case len(g.Holdups) > 0:
		return ""
	}
	return g.whyUnjudged()
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// The first group of a cluster makes its brokers create the topic for offsets, which takes a moment.
const (
	coordinatorTries = 50
	coordinatorPause = 100 * time.Millisecond
)

// notYet reports whether an error means that the group's coordinator is still starting.
func notYet(errs ...error) bool {
	return slices.ContainsFunc(errs, func(err error) bool {
		return errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorLoadInProgress)
	})
}

// GroupType returns the type of a group, or an error if it does not exist.
func (c *Client) GroupType(ctx context.Context, name string) (groups.Type, error) {
	g, err := c.existingGroup(ctx, name)
	return g.Type, err
}

// existingGroup returns a group with its offsets, or an error if it does not exist.
func (c *Client) existingGroup(ctx context.Context, name string) (groupLag, error) {
	l, err := c.lagOf(ctx, name)
	for try := 0; try < coordinatorTries && notYet(err, l.Err, l.fetchErr); try++ {
		if !wait.Sleep(ctx, coordinatorPause) {
			return groupLag{}, c.Conn.Failed("look up the group", ctx.Err())
		}
		l, err = c.lagOf(ctx, name)
	}
	if deniedKind(err) != "" {
		return groupLag{}, Refused("look up", "group "+name, err, "")
	}
	if err != nil {
		return groupLag{}, c.Conn.Failed("look up the group", err)
	}
	if l.Err == nil && l.fetchErr != nil && !errors.Is(l.fetchErr, kerr.GroupIDNotFound) { // without its offsets, the group would seem to have none
		return l, Refused("read the offsets of", "group "+name, l.fetchErr, "")
	}
	if l.Err != nil {
		return l, Refused("look up", "group "+name, l.Err, "")
	}
	if l.State == groups.Dead && len(l.lag) == 0 {
		all, _ := c.GroupNames(ctx) // only for a suggestion
		return l, missing("group", name, all)
	}
	return l, nil
}

// SeekTo is the position from which a group continues to read.
type SeekTo struct {
	Oldest, Newest bool
	Time           time.Time        // the first record at or after it, if set
	Offset         *int64           // this offset in every partition
	By             int64            // records to go back or ahead from the present offset
	Offsets        klammapi.Offsets // of each partition, as OffsetsBefore returns them; others stay
	Group          string           // the committed offsets of this group, if set

	// Live is set for a plan for SeekLive. If the group has members, no partition loses its offset, and By leaves out
	// those without one, in which their position is not known.
	Live bool

	// Clamp accepts an offset beyond the end of a log, and takes that end instead.
	Clamp bool

	// Partitions is empty, or has each topic with those of its partitions that change. None stands for all.
	Partitions map[string][]int32
}

// SeekStep is the change of a seek for one partition.
type SeekStep struct {
	Topic     string         `json:"topic" col:"TOPIC"`
	Partition int32          `json:"partition" col:"PARTITION"`
	Was       klammapi.Count `json:"was" col:"CURRENT-OFFSET"`
	Next      klammapi.Count `json:"next" col:"NEW-OFFSET"`

	// unnamed is set if the seek leaves the partition out. Even the same offset would make a share group forget its
	// acknowledgements there, and members go back to it.
	unnamed bool
	// skips is set if PlanSeek has found that the step makes the group read nothing again.
	skips bool
	// wanted is the offset that the seek names, if the log does not have it. hasUnread is only set with it.
	wanted    *int64
	hasUnread bool
}

// Effect returns the effect on consumers.
func (s SeekStep) Effect() string {
	switch {
	case s.Next == s.Was:
		return "stays"
	case s.Next < 0:
		return "has no offset again"
	case s.Was < 0:
		return "starts there"
	case s.Next < s.Was:
		return "reads " + (s.Was - s.Next).String() + " again"
	case s.Next > s.Was:
		return "skips " + (s.Next - s.Was).String()
	}
	return "stays"
}

// PlanSeek returns the changes of a seek, for the given topics, or for all topics in which the group has offsets.
func (c *Client) PlanSeek(ctx context.Context, group string, topics []string, to SeekTo) ([]SeekStep, error) {
	if err := CheckPast(to.Time, time.Now()); err != nil {
		return nil, err
	}
	if to.Group != "" {
		offsets, err := c.Committed(ctx, to.Group)
		if err != nil {
			return nil, err
		}
		to.Offsets = offsets
	}
	l, err := c.existingGroup(ctx, group)
	if NotFound.Is(err) && (len(topics) > 0 || to.Offsets != nil) {
		err = nil // a seek can set the first offsets of a group
	}
	if err != nil {
		return nil, err
	}
	switch {
	case len(topics) > 0:
	case to.Offsets != nil:
		topics = slices.Sorted(maps.Keys(to.Offsets))
	case len(l.lag) > 0:
		topics = slices.Sorted(maps.Keys(l.lag))
	default: // its consumers may have failed at their first record
		topics = c.Trends(ctx, []klammapi.Group{{Name: group, Broker: l.Coordinator.NodeID}}, true)[group].Began
	}
	if len(topics) == 0 {
		return nil, &Error{Kind: NotFound, Text: "group " + cmp.Or(to.Group, group) + " has no offsets", Next: "Name the topics with --topic."}
	}
	starts, err := c.Conn.Admin.ListStartOffsets(ctx, topics...)
	if err != nil && !to.isCoveredBy(starts) {
		return nil, c.Conn.Failed("list offsets", err)
	}
	ends, err := c.Conn.Admin.ListEndOffsets(ctx, topics...)
	if err != nil && !to.isCoveredBy(ends) {
		return nil, c.Conn.Failed("list offsets", err)
	}
	longest := int64(0)
	ends.Each(func(end kadm.ListedOffset) { longest = max(longest, end.Offset) })
	if err := to.checkOffset(longest, time.Now()); err != nil {
		return nil, err
	}
	var after kadm.ListedOffsets
	if !to.Time.IsZero() {
		after, err = c.Conn.Admin.ListOffsetsAfterMilli(ctx, to.Time.UnixMilli(), topics...)
		if err != nil && !to.isCoveredBy(after) { // without an answer, a partition would move to its end
			return nil, c.Conn.Failed("list offsets", err)
		}
	}
	steps := []SeekStep{}
	for _, topic := range topics {
		if len(ends[topic]) == 0 {
			_, err := c.TopicDetail(ctx, topic)
			return nil, cmp.Or(err, error(&Error{Kind: NotFound, Text: "no offsets of topic " + topic}))
		}
		chosen, err := to.choose(topic, ends[topic])
		if err != nil {
			return nil, err
		}
		for p, end := range chosen {
			start, _ := starts.Lookup(topic, p)
			then, _ := after.Lookup(topic, p)
			if err := cmp.Or(end.Err, start.Err, then.Err); err != nil {
				return nil, c.suggestTopic(ctx, topic, Refused("read the offsets of", fmt.Sprintf("partition %d of %s", p, topic), err, ""))
			}
			s := SeekStep{Topic: topic, Partition: p, Was: -1}
			if lag, ok := l.lag.Lookup(topic, p); ok && lag.Commit.At >= 0 {
				s.Was = klammapi.Count(lag.Commit.At)
			}
			isRunning := to.Live && len(l.Members) > 0
			switch at, named := to.Offsets[topic][p]; {
			case to.Offsets != nil && !named, isRunning && (at == klammapi.NoOffset || to.IsRelative() && s.Was < 0):
				s.Next, s.unnamed = s.Was, true
			case at == klammapi.NoOffset:
				s.Next = klammapi.NoOffset
			default:
				target := to.target(s, start.Offset, end.Offset, after)
				s.Next = klammapi.Count(min(max(target, start.Offset), end.Offset))
				if int64(s.Next) != target && to.Time.IsZero() {
					s.wanted, s.hasUnread = &target, max(int64(s.Was), start.Offset) < end.Offset
				}
			}
			s.skips = s.Was >= 0 && s.Next >= s.Was
			steps = append(steps, s)
		}
	}
	slices.SortFunc(steps, func(a, b SeekStep) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	if err := to.checkWithinLogs(steps); err != nil {
		return nil, err
	}
	return steps, nil
}

// IsRelative reports whether the position depends on the group's present offsets.
func (to SeekTo) IsRelative() bool {
	return !to.Oldest && !to.Newest && to.Time.IsZero() && to.Offset == nil && to.Offsets == nil && to.Group == ""
}

// isCoveredBy reports whether only named partitions change, and an incomplete list has them all.
func (to SeekTo) isCoveredBy(listed kadm.ListedOffsets) bool {
	for topic, partitions := range to.Partitions {
		isMissing := func(p int32) bool { _, ok := listed.Lookup(topic, p); return !ok }
		if len(partitions) == 0 || slices.ContainsFunc(partitions, isMissing) {
			return false
		}
	}
	return len(to.Partitions) > 0
}

// choose returns those end offsets of a topic whose partitions are to change.
func (to SeekTo) choose(topic string, ends map[int32]kadm.ListedOffset) (map[int32]kadm.ListedOffset, error) {
	if len(to.Partitions[topic]) == 0 || ends[-1].Err != nil { // the client has the error of a topic there
		return ends, nil
	}
	chosen := map[int32]kadm.ListedOffset{}
	for _, p := range to.Partitions[topic] {
		end, exists := ends[p]
		if !exists {
			return nil, NoPartition(topic, p)
		}
		chosen[p] = end
	}
	return chosen, nil
}

// Committed returns the committed offsets of a group.
func (c *Client) Committed(ctx context.Context, group string) (klammapi.Offsets, error) {
	l, err := c.existingGroup(ctx, group)
	offsets := klammapi.Offsets{}
	for _, p := range l.lag.Sorted() {
		if p.Commit.At >= 0 {
			offsets.Add(p.Topic, p.Partition, p.Commit.At)
		}
	}
	return offsets, err
}

func (to SeekTo) target(s SeekStep, start, end int64, after kadm.ListedOffsets) int64 {
	switch {
	case to.Oldest:
		return start
	case to.Newest:
		return end
	case to.Offset != nil:
		return *to.Offset
	case to.Offsets != nil:
		return to.Offsets[s.Topic][s.Partition]
	case !to.Time.IsZero():
		if o, ok := after.Lookup(s.Topic, s.Partition); ok && o.Err == nil && o.Offset >= 0 {
			return o.Offset
		}
		return end // no record is that new
	}
	from := max(int64(s.Was), start)
	return from + min(to.By, math.MaxInt64-from)
}

// Seek commits the offsets of a plan. It returns an error while the group has members.
func (c *Client) Seek(ctx context.Context, group string, steps []SeekStep) error {
	described, err := c.checkSeek(ctx, group, false)
	if err != nil {
		return err
	}
	steps = slices.DeleteFunc(slices.Clone(steps), func(s SeekStep) bool { return s.unnamed })
	if described.Type == groups.Share {
		return c.seekShare(ctx, group, steps)
	}
	var offsets kadm.Offsets
	gone := kadm.TopicsSet{}
	for _, s := range steps {
		switch {
		case s.Next >= 0:
			offsets.AddOffset(s.Topic, s.Partition, int64(s.Next), -1)
		case s.Was >= 0:
			gone.Add(s.Topic, s.Partition)
		}
	}
	if len(offsets) > 0 {
		resp, err := c.Conn.Admin.CommitOffsets(ctx, group, offsets)
		if err != nil {
			return c.Conn.Failed("commit offsets", err)
		}
		if err := resp.Error(); err != nil {
			return Refused("reset the offsets of", "group "+group, err, "")
		}
	}
	if len(gone) == 0 {
		return nil
	}
	resp, err := c.Conn.Admin.DeleteOffsets(ctx, group, gone)
	if err != nil {
		return c.Conn.Failed("delete offsets", err)
	}
	return Refused("delete offsets of", "group "+group, resp.Error(), "")
}

// OffsetsBefore returns the offsets that a group had before a seek, for SeekTo.Offsets. It includes partitions without
// an offset: if a seek left an offset there, the group would not begin by its auto.offset.reset after an undo.
func OffsetsBefore(steps []SeekStep) klammapi.Offsets {
	out := klammapi.Offsets{}
	for _, s := range steps {
		out.Add(s.Topic, s.Partition, int64(s.Was))
	}
	return out
}

// OffsetsAfter returns the offsets that a seek sets, for SeekTo.Offsets.
func OffsetsAfter(steps []SeekStep) klammapi.Offsets {
	out := klammapi.Offsets{}
	for _, s := range steps {
		if !s.unnamed {
			out.Add(s.Topic, s.Partition, int64(s.Next))
		}
	}
	return out
}

// DeleteGroup deletes a group with its offsets, or only its offsets in the given topics.
func (c *Client) DeleteGroup(ctx context.Context, group string, topics ...string) error {
	l, err := c.existingGroup(ctx, group)
	if err != nil {
		return err
	}
	if len(topics) == 0 {
		resp, err := c.Conn.Admin.DeleteGroup(ctx, group)
		if err != nil && resp.Err == nil {
			return c.Conn.Failed("delete the group", err)
		}
		return Refused("delete", "group "+group, resp.Err, "")
	}
	if l.Type == groups.Share {
		return c.forgetShare(ctx, group, topics)
	}
	set := kadm.TopicsSet{}
	for _, topic := range topics {
		d, err := c.TopicDetail(ctx, topic)
		if err != nil {
			return err
		}
		for p := range d.Partitions {
			set.Add(topic, p)
		}
	}
	resp, err := c.Conn.Admin.DeleteOffsets(ctx, group, set)
	if err != nil {
		return c.Conn.Failed("delete offsets", err)
	}
	return Refused("delete offsets of", "group "+group, resp.Error(), "")
}

// SeekCommand returns the command that moves a group to a position, such as the text of OffsetsBefore.
func SeekCommand(group, to string) string { return klammapi.SeekCommand(group, to) }
