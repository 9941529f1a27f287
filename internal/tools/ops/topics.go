package ops

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// TopicFilter selects topics.
type TopicFilter struct {
	Pattern  string // a name, or one with * and ?; "" for all
	Internal bool   // include internal topics of the brokers
	Lag      bool   // look up which group is furthest behind
	// Behind, with Lag, ignores groups whose oldest unread record is known to be younger.
	Behind time.Duration
	Brief  bool // without sizes, for which all brokers must be asked
}

func (f TopicFilter) match(name string, internal bool) bool {
	if f.Pattern == "" {
		return f.Internal || !internal
	}
	return klammapi.Matches(f.Pattern, name)
}

// IsPattern reports whether text can match several names.
func IsPattern(text string) bool { return strings.ContainsAny(text, "*?") }

// fewTopics is the highest number of topics for which brokers are asked for the sizes of these topics only.
const fewTopics = 500

// Topics returns the topics that match f, by name.
func (c *Client) Topics(ctx context.Context, f TopicFilter) ([]klammapi.Topic, error) {
	all, err := c.metadataFor(ctx, f.Pattern)
	if err != nil {
		return nil, c.Conn.Failed("list topics", err)
	}
	topics := make([]klammapi.Topic, 0, len(all.Topics))
	for i := range all.Topics {
		if t := topicOf(&all.Topics[i]); f.match(t.Name, t.Internal) {
			topics = append(topics, t)
		}
	}
	if len(topics) == 0 {
		return topics, nil
	}
	var scope groupScope
	if f.Pattern != "" {
		scope.topics = map[string]int{}
		for _, t := range topics {
			scope.topics[t.Name] = t.Partitions
		}
	}
	var behind map[string]*klammapi.Behind
	lag := make(chan struct{})
	go func() { // at the same time as the sizes, because each waits for all brokers
		defer close(lag)
		if f.Lag {
			behind, _ = c.furtherBehind(ctx, scope, f.Behind)
		}
	}()
	if !f.Brief {
		shown := make([]*klammapi.Topic, len(topics))
		for i := range topics {
			shown[i] = &topics[i]
		}
		var both sync.WaitGroup
		both.Go(func() { c.addRates(ctx, shown) })
		c.AddSizes(ctx, shown)
		both.Wait()
	}
	<-lag
	for i := range topics {
		topics[i].Behind = behind[topics[i].Name]
	}
	return topics, nil
}

// metadataFor returns metadata that has the topics of a pattern, and perhaps others.
func (c *Client) metadataFor(ctx context.Context, pattern string) (*kmsg.MetadataResponse, error) {
	if pattern == "" || IsPattern(pattern) {
		return c.allMetadata(ctx)
	}
	one, err := c.Conn.askSeeds(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &pattern}}})
	if err != nil || len(one.Topics) == 1 && one.Topics[0].ErrorCode == 0 {
		return one, err
	}
	return c.allMetadata(ctx) // it leaves out the topics that do not exist for the user
}

// AddSizes sets the sizes of topics that were listed without them.
func (c *Client) AddSizes(ctx context.Context, topics []*klammapi.Topic) {
	sizes := c.sizes(ctx, few(topics))
	for _, t := range topics {
		t.Bytes = sizes.total(t.Name)
	}
}

// addRates sets how fast topics were written in the last minute, as far as klamm's brokers know it.
func (c *Client) addRates(ctx context.Context, topics []*klammapi.Topic) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return
	}
	for _, h := range c.Histories(ctx, cluster.Brokers) {
		for _, t := range topics {
			if written := h.Topics[t.Name].Written; len(written) > 0 {
				t.Written += klammapi.Rate(written[len(written)-1])
			}
		}
	}
}

// few returns the partitions of topics, or nil for many topics: then a report on all logs is cheaper for brokers than a
// long list.
func few(topics []*klammapi.Topic) kadm.TopicsSet {
	if len(topics) >= fewTopics {
		return nil
	}
	set := kadm.TopicsSet{}
	for _, t := range topics {
		for p := range t.Partitions {
			set.Add(t.Name, int32(p))
		}
	}
	return set
}

// TopicID returns the id of a topic.
func (c *Client) TopicID(ctx context.Context, name string) (string, error) {
	detail, err := c.TopicDetail(ctx, name)
	return IDText(detail.ID), err
}

// TopicIDs returns the present ids of topics by name, with "" for a name that no topic has. It leaves out those that
// the user may not describe, and uses no cache.
func (c *Client) TopicIDs(ctx context.Context, names []string) (map[string]string, error) {
	req, ids := kmsg.NewPtrMetadataRequest(), map[string]string{}
	for _, name := range names {
		asked := kmsg.NewMetadataRequestTopic()
		asked.Topic = &name
		req.Topics, ids[name] = append(req.Topics, asked), ""
	}
	if len(names) == 0 { // that would ask for all topics
		return ids, nil
	}
	resp, err := c.Conn.askSeeds(ctx, req)
	if err != nil {
		return nil, c.Conn.Failed("look up the topics", err)
	}
	for _, t := range resp.Topics {
		switch {
		case t.TopicID != [16]byte{}:
			ids[deref(t.Topic)] = IDText(t.TopicID)
		case t.ErrorCode == kerr.TopicAuthorizationFailed.Code:
			delete(ids, deref(t.Topic))
		}
	}
	return ids, nil
}

// PartitionCount returns the number of a topic's partitions, which is at least 1.
func (c *Client) PartitionCount(ctx context.Context, name string) (int, error) {
	detail, err := c.TopicDetail(ctx, name)
	return max(len(detail.Partitions), 1), err
}

// IDText returns a topic id as Kafka's tools and the trash show it.
func IDText(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// topicOf returns a topic without its size.
func topicOf(m *kmsg.MetadataResponseTopic) klammapi.Topic {
	t := klammapi.Topic{Name: deref(m.Topic), Partitions: len(m.Partitions), Bytes: -1}
	t.Internal = m.IsInternal || t.Name == cluster.AuditTopic
	if m.TopicID != [16]byte{} {
		t.ID = IDText(m.TopicID)
	}
	var p klammapi.Problems
	for _, part := range m.Partitions {
		t.Copies = max(t.Copies, len(part.Replicas))
		if part.Leader < 0 {
			p.NoLeader++
		} else if len(part.ISR) < len(part.Replicas) {
			p.NotInSync++
		}
	}
	if p != (klammapi.Problems{}) {
		t.Problems = &p
	}
	return t
}

// FurthestBehind returns, for each topic, the group with the most records left to read. It ignores groups that the user
// may not describe. isPartial reports that others could not be read.
func (c *Client) FurthestBehind(ctx context.Context) (most map[string]*klammapi.Behind, isPartial bool) {
	return c.furtherBehind(ctx, groupScope{}, 0)
}

// furtherBehind is FurthestBehind without the groups whose oldest unread record is known to be younger than least.
func (c *Client) furtherBehind(ctx context.Context, scope groupScope,
	least time.Duration) (most map[string]*klammapi.Behind, isPartial bool) {
	most = map[string]*klammapi.Behind{}
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	lags, ages, err := c.lagsIn(ctx, scope)
	if err != nil {
		return most, isFault(err)
	}
	for _, g := range lags {
		isPartial = isPartial || isFault(g.err)
		for _, r := range g.readings {
			age := ages.oldest(r.unread)
			if age > 0 && int64(age) < least.Milliseconds() {
				continue
			}
			if r.behind > 0 && (most[r.topic] == nil || klammapi.Count(r.behind) > most[r.topic].Records) {
				most[r.topic] = &klammapi.Behind{Group: g.name, Records: klammapi.Count(r.behind), Age: age}
			}
		}
	}
	return most, isPartial
}

// isFault reports whether there is an error other than a missing permission.
func isFault(err error) bool { return err != nil && deniedKind(err) == "" }

// TopicReport is the output of `topic show`.
type TopicReport struct {
	Name       string            `json:"name" col:"TOPIC,name"`
	ID         string            `json:"id,omitempty"`
	Bytes      klammapi.Bytes    `json:"bytes"`
	Copies     int               `json:"copies"`
	Settings   map[string]string `json:"settings"`  // set for this topic
	Protected  bool              `json:"protected"` // the topic cannot be deleted now
	Keeps      string            `json:"keeps"`     // how long and how much, in readable form
	Readers    []Reader          `json:"readers"`
	Partitions []Partition       `json:"partitions"`
	// Writers are the last clients that have written to the topic since the brokers started, the latest first.
	Writers []klammapi.Writer `json:"writers,omitempty"`
	// Retained says why records are still there. Only topic describe asks for it.
	Retained klammapi.RetentionReasons `json:"retained,omitempty"`
	// Forecast says how large it gets. Only topic describe asks for it.
	Forecast *Forecast `json:"forecast,omitempty"`
	// LacksReaders reports that some groups could not be read.
	LacksReaders bool `json:"lacksReaders,omitempty"`

	detail kadm.TopicDetail
	bounds func() topicBounds // only of an outline; it asks the leaders once
}

// Allows reports whether the access rules allow the user an operation on the topic, such as "alter-configs".
func (t *TopicReport) Allows(operation string) bool {
	return Allows(t.detail, operation)
}

// Allows reports whether the user may do an operation on a topic. It is true if the broker has not told.
func Allows(topic kadm.TopicDetail, operation string) bool {
	allowed := topic.AuthorizedOperations
	return allowed == nil || slices.ContainsFunc(allowed, func(o kadm.ACLOperation) bool { return klammapi.OperationName(o) == operation })
}

// Detail returns the metadata from which the report was made.
func (t *TopicReport) Detail() kadm.TopicDetail { return t.detail }

// Bounds returns the first offsets and the ends of an outline's partitions, as far as their leaders answer. It asks
// them only once.
func (t *TopicReport) Bounds() (starts, ends kadm.ListedOffsets, _ error) {
	b := t.bounds()
	return b.starts, b.ends, b.err
}

// Allows is TopicReport.Allows without the rest of the report. It is false if the topic cannot be looked up.
func (c *Client) Allows(ctx context.Context, topic, operation string) bool {
	detail, err := c.TopicDetail(ctx, topic)
	return err == nil && Allows(detail, operation)
}

// Reader is a group that has offsets in a topic.
type Reader struct {
	Group   string         `json:"group"`
	Members int            `json:"members"`
	Behind  klammapi.Count `json:"behind"`          // records
	Age     klammapi.Age   `json:"ageMs,omitempty"` // of the oldest of them
	klammapi.OutOfRange
	commits []commit
	isShare bool
}

// HasRead reports whether the group has committed an offset behind a record.
func (r Reader) HasRead(partition int32, offset int64) bool {
	next, _ := committedIn(r.commits, partition)
	return next > offset
}

// Partition is one partition of a topic.
type Partition struct {
	Topic     string           `json:"topic" col:"TOPIC,wide"`
	Partition int32            `json:"partition" col:"PARTITION"`
	Leader    int32            `json:"leader" col:"LEADER"` // -1: none
	Copies    klammapi.Brokers `json:"copies" col:"REPLICAS"`
	InSync    klammapi.Brokers `json:"inSync" col:"ISR"`
	First     klammapi.Count   `json:"first" col:"LOG-START-OFFSET"`
	Next      klammapi.Count   `json:"next" col:"LOG-END-OFFSET"`
	Bytes     klammapi.Bytes   `json:"bytes" col:"SIZE,drop=1"`
}

// Topic reports on one topic.
func (c *Client) Topic(ctx context.Context, name string) (*TopicReport, error) {
	outline, err := c.TopicOutline(ctx, name)
	if err != nil {
		return nil, err
	}
	return c.CompleteTopic(ctx, *outline)
}

// TopicOutline returns the part of a report that each broker knows: the partitions with their leaders and copies.
// The result can be used until ctx ends.
func (c *Client) TopicOutline(ctx context.Context, name string) (*TopicReport, error) {
	detail, err := c.TopicDetail(ctx, name)
	if err != nil {
		return nil, err
	}
	r := &TopicReport{Name: name, Bytes: -1, Partitions: outlinePartitions(detail), detail: detail}
	r.bounds = sync.OnceValue(func() topicBounds { return c.bounds(ctx, name) })
	if detail.ID != (kadm.TopicID{}) {
		r.ID = IDText(detail.ID)
	}
	for _, p := range r.Partitions {
		r.Copies = max(r.Copies, len(p.Copies))
	}
	return r, nil
}

// CompleteTopic returns the whole report for a result of TopicOutline.
func (c *Client) CompleteTopic(ctx context.Context, outline TopicReport) (_ *TopicReport, err error) {
	r, name := &outline, outline.Name
	r.Settings = map[string]string{}
	if r.Partitions, err = c.partitions(ctx, r.detail, r.bounds); err != nil {
		return nil, err
	}
	for _, p := range r.Partitions {
		if p.Bytes >= 0 {
			r.Bytes = max(r.Bytes, 0) + p.Bytes
		}
	}
	brief, cancel := c.Conn.Soon(ctx)
	defer cancel()
	settings, err := c.TopicSettings(brief, name)
	if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) && !IsTimeout(err) {
		return nil, err
	}
	all := map[string]string{}
	for _, s := range settings {
		all[s.Key] = s.Value
		if s.Own() {
			r.Settings[s.Key] = s.Value
		}
	}
	r.Protected = protected(all, time.Now())
	r.Keeps = keeps(settings)
	var both sync.WaitGroup
	both.Go(func() { r.Writers = c.Writers(ctx, name, r.Partitions) })
	r.Readers, r.LacksReaders = c.readers(ctx, name, len(r.Partitions))
	both.Wait()
	return r, nil
}

// TopicDetail returns the present metadata of a topic, with the operations that the user may do.
func (c *Client) TopicDetail(ctx context.Context, name string) (kadm.TopicDetail, error) {
	req, asked := kmsg.NewPtrMetadataRequest(), kmsg.NewMetadataRequestTopic()
	asked.Topic, req.IncludeTopicAuthorizedOperations = &name, true
	req.Topics = append(req.Topics, asked)
	resp, err := c.Conn.askSeeds(ctx, req)
	if err != nil {
		return kadm.TopicDetail{}, c.Conn.Failed("look up the topic", err)
	}
	var d kadm.TopicDetail
	for _, t := range resp.Topics {
		d = detailOf(t)
		d.AuthorizedOperations = kadm.DecodeACLOperations(t.AuthorizedOperations)
	}
	switch {
	case errors.Is(d.Err, kerr.UnknownTopicOrPartition) || d.Topic == "":
		all, _ := c.allTopics(ctx) // only for a suggestion
		maps.DeleteFunc(all, func(_ string, d kadm.TopicDetail) bool { return d.Err != nil })
		return d, missing("topic", name, all.Names())
	case d.Err != nil:
		return d, Refused("look up", "topic "+name, d.Err, "")
	}
	return d, nil
}

// topicBounds has the first offsets and the ends of a topic's partitions, as far as their leaders have answered.
type topicBounds struct {
	starts, ends kadm.ListedOffsets
	err          error // no leader has answered
	late         bool  // a broker has not answered in time
}

func (c *Client) bounds(ctx context.Context, topics ...string) (b topicBounds) {
	brief, cancel := c.Conn.Soon(ctx)
	defer cancel()
	var errs [2]error
	var first sync.WaitGroup
	first.Go(func() { b.starts, errs[0] = c.Conn.Admin.ListStartOffsets(brief, topics...) })
	b.ends, errs[1] = c.Conn.Admin.ListEndOffsets(brief, topics...)
	first.Wait()
	b.late = ctx.Err() == nil && (brief.Err() != nil || slices.ContainsFunc(errs[:], IsTimeout))
	for i, listed := range []kadm.ListedOffsets{b.starts, b.ends} {
		if errs[i] != nil && len(listed) == 0 {
			b.err = c.Conn.Failed("list offsets", errs[i])
		}
	}
	return b
}

// partitions returns a topic's partitions with offsets and sizes. Values that arrive too late stay unknown.
func (c *Client) partitions(ctx context.Context, detail kadm.TopicDetail, bounds func() topicBounds) ([]Partition, error) {
	name := detail.Topic
	var sizes partitionSizes
	var sized sync.WaitGroup
	sized.Go(func() { sizes = c.sizes(ctx, kadm.TopicDetails{name: detail}.TopicsSet()) })
	b := bounds()
	if sized.Wait(); b.err != nil && !b.late {
		return nil, b.err
	}
	parts := outlinePartitions(detail)
	for i, p := range parts {
		out := &parts[i]
		if o, ok := b.starts.Lookup(name, p.Partition); ok && o.Err == nil {
			out.First = klammapi.Count(o.Offset)
		}
		if o, ok := b.ends.Lookup(name, p.Partition); ok && o.Err == nil {
			out.Next = klammapi.Count(o.Offset)
		}
		out.Bytes = sizes.of(name, p.Partition)
	}
	return parts, nil
}

// outlinePartitions returns a topic's partitions without offsets and sizes.
func outlinePartitions(detail kadm.TopicDetail) []Partition {
	parts := make([]Partition, 0, len(detail.Partitions))
	for _, p := range detail.Partitions.Sorted() {
		parts = append(parts, Partition{Topic: detail.Topic, Partition: p.Partition, Leader: p.Leader, Copies: p.Replicas, InSync: p.ISR, First: -1, Next: -1, Bytes: -1})
	}
	return parts
}

// readers returns the groups that read a topic, and reports whether some may be missing that the user may see.
func (c *Client) readers(ctx context.Context, topic string, partitions int) (readers []Reader, arePartial bool) {
	lags, ages, err := c.lagsIn(ctx, groupScope{topics: map[string]int{topic: partitions}})
	if err != nil {
		return []Reader{}, isFault(err)
	}
	readers = []Reader{}
	for _, g := range lags {
		arePartial = arePartial || isFault(g.err)
		if at := slices.IndexFunc(g.readings, func(r reading) bool { return r.topic == topic }); at >= 0 {
			r := g.readings[at]
			readers = append(readers, Reader{Group: g.name, Members: g.members, Behind: klammapi.Count(r.behind),
				Age: ages.oldest(r.unread), OutOfRange: r.OutOfRange, commits: r.commits, isShare: r.told != nil})
		} else if slices.Contains(g.changelogs, topic) {
			readers = append(readers, Reader{Group: g.name, Members: g.members})
		}
	}
	slices.SortStableFunc(readers, func(a, b Reader) int { return cmp.Compare(b.Behind, a.Behind) })
	return readers, arePartial
}

// NewTopic describes a topic to create. Zero values take the brokers' defaults.
type NewTopic struct {
	Name       string
	Partitions int
	Copies     int
	Settings   map[string]string

	waits func(reason string) // see Restore.Waits
}

// ErrBeingDeleted is a cause of a failed creation: the name belongs to a topic whose deletion has not ended.
var ErrBeingDeleted = errors.New("the topic is being deleted")

// CreateTopic creates a topic and returns its properties. If dry is set, it only checks the request.
func (c *Client) CreateTopic(ctx context.Context, t NewTopic, dry bool) (*klammapi.Topic, error) {
	made, _, err := c.createTopic(ctx, t, dry)
	return made, err
}

// createTopic also returns all settings of the topic, if the brokers report them.
func (c *Client) createTopic(ctx context.Context, t NewTopic, dry bool) (*klammapi.Topic, *kadm.CreateTopicResponse, error) {
	if t.Partitions > math.MaxInt32 || t.Copies > math.MaxInt16 {
		return nil, nil, &Error{Kind: Usage, Text: fmt.Sprintf("a topic has at most %d replicas and %d partitions", math.MaxInt16, math.MaxInt32)}
	}
	settings := map[string]*string{}
	for k, v := range t.Settings {
		settings[k] = &v
	}
	create := c.Conn.Admin.CreateTopics
	if dry {
		create = c.Conn.Admin.ValidateCreateTopics
	}
	resp, err := create(ctx, int32(cmp.Or(t.Partitions, -1)), int16(cmp.Or(t.Copies, -1)), settings, t.Name)
	if err != nil {
		return nil, nil, c.Conn.Failed("create the topic", err)
	}
	r := resp[t.Name]
	if reason := awaitedMembers(r.ErrMessage); reason != nil {
		return nil, nil, reason
	}
	// Brokers have the same code for both, also those of Kafka.
	if errors.Is(r.Err, kerr.TopicAlreadyExists) && strings.HasSuffix(r.ErrMessage, "is marked for deletion.") {
		return nil, nil, &Error{Kind: Failed, Text: fmt.Sprintf("topic %s is still being deleted", t.Name),
			Next: "See why: " + shell.Command("klamm deletion why", t.Name), Cause: errors.Join(r.Err, ErrBeingDeleted)}
	}
	if errors.Is(r.Err, kerr.TopicAlreadyExists) {
		text := fmt.Sprintf("topic %s exists already", t.Name)
		if _, reason, hasMore := strings.Cut(r.ErrMessage, " already exists. "); hasMore { // why a merge is refused
			text += ". " + strings.TrimSuffix(reason, ".")
		}
		return nil, nil, &Error{Kind: Failed, Text: text,
			Next: "See it: " + shell.Command("klamm topic describe", t.Name), Cause: r.Err}
	}
	if r.Err != nil {
		verb := "create"
		if t.Settings[restoreKey] != "" && !errors.Is(r.Err, kerr.TopicAuthorizationFailed) { // the permission is called create
			verb = "restore"
		}
		return nil, nil, Refused(verb, "topic "+t.Name, r.Err, r.ErrMessage)
	}
	made := &klammapi.Topic{Name: t.Name, Partitions: int(r.NumPartitions), Copies: int(r.ReplicationFactor)}
	if made.Partitions <= 0 { // brokers before Kafka 2.4 do not report it
		made.Partitions, made.Copies = t.Partitions, t.Copies
	}
	if r.ID != (kadm.TopicID{}) {
		made.ID = IDText(r.ID)
	}
	return made, &r, nil
}

// GrowTopic increases the number of partitions of a topic.
func (c *Client) GrowTopic(ctx context.Context, name string, partitions int, dry bool) (before int, err error) {
	detail, err := c.TopicDetail(ctx, name)
	if err != nil {
		return 0, err
	}
	before = len(detail.Partitions)
	if partitions <= before {
		return before, &Error{Kind: Usage, Text: fmt.Sprintf("topic %s has %s; the number can only be increased", name,
			klammapi.Plural(before, "partition"))}
	}
	update := c.Conn.Admin.UpdatePartitions
	if dry {
		update = c.Conn.Admin.ValidateUpdatePartitions
	}
	resp, err := update(ctx, partitions, name)
	if err != nil {
		return before, c.Conn.Failed("add partitions", err)
	}
	return before, Refused("add partitions to", "topic "+name, resp[name].Err, resp[name].ErrMessage)
}

// TruncateTopic removes the records before an offset in each partition; -1 for the end. It returns the first remaining
// offsets.
func (c *Client) TruncateTopic(ctx context.Context, name string, before map[int32]int64) (map[int32]int64, error) {
	if _, err := c.TopicDetail(ctx, name); err != nil {
		return nil, err
	}
	var offsets kadm.Offsets
	for p, at := range before {
		offsets.AddOffset(name, p, at, -1)
	}
	resp, err := c.Conn.Admin.DeleteRecords(ctx, offsets)
	if failure := cmp.Or(err, resp.Error()); failure != nil && slices.ContainsFunc(resp.Sorted(), func(r kadm.DeleteRecordsResponse) bool { return r.Err == nil }) {
		return nil, &Error{Kind: Partial, Text: "only some partitions of " + name + " have confirmed the deletion",
			Next: "See their leaders and first offsets: " + shell.Command("klamm topic describe", name), Cause: failure}
	}
	if err != nil {
		return nil, c.Conn.Failed("delete records", err)
	}
	first := map[int32]int64{}
	for p, r := range resp[name] {
		if r.Err != nil {
			return first, Refused("delete records of", fmt.Sprintf("partition %d of %s", p, name), r.Err, "")
		}
		first[p] = r.LowWatermark
	}
	return first, nil
}
