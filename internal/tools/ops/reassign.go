package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/textfile"
	"klamm/internal/klammapi"
)

// Plan is a reassignment in the JSON form of Kafka's kafka-reassign-partitions.sh.
type Plan struct {
	Version    int     `json:"version"`
	Partitions []Move  `json:"partitions"`
	Shares     []Share `json:"-"` // by broker; only in a plan of the planner
}

// ParsePlan parses the JSON of a plan, in any encoding. It refuses a plan with a meaning that a Plan would lose. The
// name is for errors.
func ParsePlan(name string, data []byte) (*Plan, error) {
	var plan Plan
	var given struct {
		Partitions []struct {
			Partition *int32
			Replicas  []*int32
			LogDirs   []string `json:"log_dirs"`
		}
	}
	text, err := textfile.Decode(name, data)
	if err = cmp.Or(err, textfile.JSON(name, text, &plan), textfile.JSON(name, text, &given)); err != nil {
		return nil, &Error{Kind: Usage, Text: "this is not a plan: " + err.Error(),
			Next: `It looks like {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2]}]}.`}
	}
	for i, m := range given.Partitions {
		switch {
		case m.Partition == nil:
			return nil, &Error{Kind: Usage, Text: fmt.Sprintf("entry %d of the plan names no partition", i+1), Next: `Add the field "partition".`}
		case slices.Contains(m.Replicas, nil):
			return nil, &Error{Kind: Usage, Text: fmt.Sprintf("entry %d of the plan has null among its replicas", i+1), Next: "Write the id of a broker."}
		case slices.ContainsFunc(m.LogDirs, func(dir string) bool { return dir != "any" }):
			return nil, &Error{Kind: Usage, Text: "log dirs cannot be chosen here", Next: "Use kafka-reassign-partitions.sh for this plan, or remove log_dirs."}
		}
	}
	return &plan, nil
}

// Move sets the brokers of one partition.
type Move struct {
	Topic     string           `json:"topic" col:"TOPIC"`
	Partition int32            `json:"partition" col:"PARTITION"`
	From      klammapi.Brokers `json:"-" col:"FROM"`
	Replicas  klammapi.Brokers `json:"replicas" col:"TO"`
	Bytes     klammapi.Bytes   `json:"-" col:"TO COPY"`
}

func (m Move) newCopies() int { return len(without(m.Replicas, m.From)) }

// addBytesToCopy sets the Bytes of moves. It only asks for the sizes of partitions that get a new copy, because those
// of all partitions may not fit into the memory of a page.
func (c *Client) addBytesToCopy(ctx context.Context, moves []Move) {
	copied := kadm.TopicsSet{}
	for _, m := range moves {
		if m.newCopies() > 0 {
			copied.Add(m.Topic, m.Partition)
		}
	}
	if len(copied) == 0 {
		return // an empty set would ask for all partitions
	}
	sizes := c.sizes(ctx, copied)
	for i, m := range moves {
		moves[i].Bytes = klammapi.Bytes(m.newCopies()) * max(sizes.of(m.Topic, m.Partition), 0)
	}
}

// afterMoves returns topics with the replicas that they have after the running moves. During a move, brokers report the
// old and the new replicas together, and a plan would keep that number of copies.
func (c *Client) afterMoves(ctx context.Context, topics kadm.TopicDetails) kadm.TopicDetails {
	moving, _ := ListMoves(ctx, c.Conn.Kafka) // old brokers cannot list moves, and neither can all users
	return withMoves(topics, moving)
}

func withMoves(topics kadm.TopicDetails, moving kadm.ListPartitionReassignmentsResponses) kadm.TopicDetails {
	after := maps.Clone(topics)
	for name, moves := range moving {
		t, ok := after[name]
		if !ok {
			continue
		}
		t.Partitions = maps.Clone(t.Partitions)
		for n, m := range moves {
			if p, ok := t.Partitions[n]; ok {
				p.Replicas = without(m.Replicas, m.RemovingReplicas)
				t.Partitions[n] = p
			}
		}
		after[name] = t
	}
	return after
}

// Reverse returns the plan that would take another one back. Where a reassignment runs, that leads to its target.
func (c *Client) Reverse(ctx context.Context, plan *Plan) (*Plan, error) {
	moving, _ := ListMoves(ctx, c.Conn.Kafka) // see afterMoves
	details, err := c.plannedTopics(ctx, plan)
	if err != nil {
		return nil, err
	}
	details, back := withMoves(details, moving), &Plan{Version: 1}
	for _, m := range plan.Partitions {
		back.Partitions = append(back.Partitions, Move{Topic: m.Topic, Partition: m.Partition, From: m.Replicas,
			Replicas: details[m.Topic].Partitions[m.Partition].Replicas})
	}
	return back, nil
}

// StartPlan sends a plan to the controller, and returns a plan that reverts it.
func (c *Client) StartPlan(ctx context.Context, plan *Plan) (back *Plan, err error) {
	var req kadm.AlterPartitionAssignmentsReq
	for _, m := range plan.Partitions {
		req.Assign(m.Topic, m.Partition, m.Replicas)
	}
	if back, err = c.Reverse(ctx, plan); err != nil {
		return nil, err
	}
	return back, c.reassign(ctx, req)
}

// plannedTopics returns the topics of a plan. It returns an error if a partition does not exist.
func (c *Client) plannedTopics(ctx context.Context, plan *Plan) (kadm.TopicDetails, error) {
	topics := map[string]bool{}
	for _, m := range plan.Partitions {
		topics[m.Topic] = true
	}
	if len(topics) == 0 {
		return nil, &Error{Kind: Usage, Text: "the plan has no partitions"}
	}
	details, err := c.Conn.Admin.ListTopicsWithInternal(ctx, slices.Sorted(maps.Keys(topics))...)
	if err != nil {
		return nil, c.Conn.Failed("ask for partitions", err)
	}
	for _, m := range plan.Partitions {
		d := details[m.Topic]
		if d.Err != nil {
			return nil, c.suggestTopic(ctx, m.Topic, Refused("look up", "topic "+m.Topic, d.Err, ""))
		}
		if _, ok := d.Partitions[m.Partition]; !ok {
			return nil, &Error{Kind: NotFound, Text: fmt.Sprintf("topic %s has no partition %d", m.Topic, m.Partition)}
		}
	}
	return details, nil
}

// CheckPlan checks a plan that a person has written, and fills in its effect. It leaves out partitions that have the
// planned replicas, or get them from a running reassignment.
func (c *Client) CheckPlan(ctx context.Context, plan *Plan) error {
	details, err := c.plannedTopics(ctx, plan)
	if err != nil {
		return err
	}
	live, err := c.Conn.Cluster(ctx)
	if err != nil {
		return err
	}
	seen, after := kadm.TopicsSet{}, c.afterMoves(ctx, details)
	for i := range plan.Partitions {
		m := &plan.Partitions[i]
		name := fmt.Sprintf("partition %d of %s", m.Partition, m.Topic)
		if seen.Lookup(m.Topic, m.Partition) {
			return &Error{Kind: Usage, Text: "the plan has " + name + " twice"}
		}
		seen.Add(m.Topic, m.Partition)
		if len(m.Replicas) == 0 {
			return &Error{Kind: Usage, Text: "the plan leaves no replica of " + name}
		}
		present := details[m.Topic].Partitions[m.Partition].Replicas
		m.From = after[m.Topic].Partitions[m.Partition].Replicas
		for at, id := range m.Replicas {
			if slices.Contains(m.Replicas[:at], id) {
				return &Error{Kind: Usage, Text: fmt.Sprintf("the plan has broker %d twice for %s", id, name)}
			}
			if !slices.Contains(present, id) && !slices.Contains(live.Brokers, id) {
				return &Error{Kind: Usage, Text: fmt.Sprintf("the plan moves %s to broker %d, which is not running", name, id), Next: "These are: " + live.Brokers.String() + "."}
			}
		}
	}
	plan.Partitions = slices.DeleteFunc(plan.Partitions, func(m Move) bool { return slices.Equal(m.From, m.Replicas) })
	c.addBytesToCopy(ctx, plan.Partitions)
	return nil
}

// PresentPlan returns the assignment of a topic as a plan, with the targets of running reassignments.
func (c *Client) PresentPlan(ctx context.Context, topic string) (*Plan, error) {
	d, err := c.TopicDetail(ctx, topic)
	if err != nil {
		return nil, err
	}
	plan := &Plan{Version: 1, Partitions: []Move{}}
	for _, p := range c.afterMoves(ctx, kadm.TopicDetails{topic: d})[topic].Partitions.Sorted() {
		plan.Partitions = append(plan.Partitions, Move{Topic: topic, Partition: p.Partition, Replicas: p.Replicas})
	}
	return plan, nil
}

func (c *Client) reassign(ctx context.Context, req kadm.AlterPartitionAssignmentsReq) error {
	resp, err := c.Conn.Admin.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return c.Conn.Failed("reassign partitions", err)
	}
	for _, r := range resp.Sorted() {
		if r.Err != nil {
			return Refused("reassign", fmt.Sprintf("partition %d of %s", r.Partition, r.Topic), r.Err, r.ErrMessage)
		}
	}
	return nil
}

// Reassignment is a partition that is being moved to other brokers.
type Reassignment struct {
	Topic     string           `json:"topic" col:"TOPIC"`
	Partition int32            `json:"partition" col:"PARTITION"`
	Copies    klammapi.Brokers `json:"copies" col:"REPLICAS"`
	Adding    klammapi.Brokers `json:"adding" col:"ADDING"`
	Removing  klammapi.Brokers `json:"removing" col:"REMOVING"`
	InSync    klammapi.Brokers `json:"inSync" col:"ISR,drop=1"`
	Bytes     klammapi.Bytes   `json:"bytes" col:"TO COPY,drop=2"` // for all added brokers; -1 if no broker reports it
	Left      klammapi.Bytes   `json:"left" col:"LEFT"`            // of Bytes
	Waits     string           `json:"waits,omitempty" col:"WAITS FOR,bad,drop=3"`
}

// ListMoves asks the controller for all running reassignments. kadm only asks for named partitions: without any, it
// returns an empty list.
func ListMoves(ctx context.Context, conn kmsg.Requestor) (kadm.ListPartitionReassignmentsResponses, error) {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, conn)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	moves := kadm.ListPartitionReassignmentsResponses{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if moves[t.Topic] == nil {
				moves[t.Topic] = map[int32]kadm.ListPartitionReassignmentsResponse{}
			}
			moves[t.Topic][p.Partition] = kadm.ListPartitionReassignmentsResponse{Topic: t.Topic, Partition: p.Partition,
				Replicas: p.Replicas, AddingReplicas: p.AddingReplicas, RemovingReplicas: p.RemovingReplicas}
		}
	}
	return moves, nil
}

// Reassignments returns the running reassignments.
func (c *Client) Reassignments(ctx context.Context) ([]Reassignment, error) {
	resp, err := ListMoves(ctx, c.Conn.Kafka)
	if err != nil {
		return nil, c.Conn.Failed("list reassignments", err)
	}
	out := []Reassignment{}
	var topics []string
	for _, r := range resp.Sorted() {
		out = append(out, Reassignment{Topic: r.Topic, Partition: r.Partition, Copies: r.Replicas, Adding: r.AddingReplicas, Removing: r.RemovingReplicas})
		topics = append(topics, r.Topic)
	}
	if len(topics) == 0 {
		return out, nil
	}
	details, err := c.Conn.Admin.ListTopicsWithInternal(ctx, slices.Compact(topics)...)
	if err != nil {
		return nil, c.Conn.Failed("ask for partitions", err)
	}
	live, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	brief, cancel := c.Conn.Soon(ctx)
	defer cancel()
	dirs, _ := c.Conn.Admin.DescribeAllLogDirs(brief, details.TopicsSet()) // without the permission there is no progress to show
	for i := range out {
		p := details[out[i].Topic].Partitions[out[i].Partition]
		out[i].InSync, out[i].Waits = p.ISR, out[i].awaited(p, live.Brokers)
		out[i].Bytes, out[i].Left = toCopy(&out[i], dirs)
	}
	c.addWaits(ctx, out, dirs)
	return out, nil
}

// awaited names the brokers without which a reassignment cannot end. It returns "" while it only copies.
func (r Reassignment) awaited(p kadm.PartitionDetail, live klammapi.Brokers) string {
	needed := without(r.Copies, r.Removing)
	if p.Leader < 0 { // nothing can be copied without a member of the ISR
		needed = append(needed, without(p.ISR, needed)...)
	}
	down, offline := klammapi.Brokers(without(needed, live)), klammapi.Brokers(without(needed, without(needed, p.OfflineReplicas)))
	switch lagging := klammapi.Brokers(without(without(needed, p.ISR), r.Adding)); {
	case len(down) > 0:
		return down.Named() + " to start"
	case len(offline) > 0:
		return "a log dir of " + offline.Named()
	case p.Leader < 0:
		return "a leader"
	case len(lagging) > 0 && len(p.ISR) > 0:
		return lagging.Named() + " to rejoin the ISR"
	}
	return ""
}

// addWaits names the brokers on which reassignments wait for space. It asks those that have described their log dirs.
func (c *Client) addWaits(ctx context.Context, moves []Reassignment, dirs kadm.DescribedAllLogDirs) {
	var brokers []klammapi.Broker
	for _, id := range slices.Sorted(maps.Keys(dirs)) {
		if slices.ContainsFunc(moves, func(m Reassignment) bool { return slices.Contains(m.Adding, id) }) {
			brokers = append(brokers, klammapi.Broker{ID: id})
		}
	}
	waiting := map[string]klammapi.Brokers{}
	for _, status := range askAnswering[klammapi.BrokerStatus](ctx, c, brokers, "/status") {
		for _, v := range status.Volumes {
			for _, partition := range v.Waiting {
				waiting[partition] = append(waiting[partition], v.Broker)
			}
		}
	}
	for i, m := range moves {
		if full := waiting[fmt.Sprintf("%s-%d", m.Topic, m.Partition)]; full != nil {
			slices.Sort(full)
			moves[i].Waits = "disk space on " + full.Named()
		}
	}
}

// toCopy returns the number of bytes that a move copies, and how many are left.
func toCopy(r *Reassignment, dirs kadm.DescribedAllLogDirs) (all, left klammapi.Bytes) {
	sizes := map[int32]klammapi.Bytes{}
	largest := klammapi.Bytes(-1)
	dirs.Each(func(d kadm.DescribedLogDir) {
		if p, ok := d.Topics.Lookup(r.Topic, r.Partition); ok && !p.IsFuture {
			sizes[d.Broker] = klammapi.Bytes(p.Size)
			largest = max(largest, klammapi.Bytes(p.Size))
		}
	})
	if largest < 0 {
		return -1, -1
	}
	for _, b := range r.Adding {
		all += largest
		if !slices.Contains(r.InSync, b) {
			left += max(largest-sizes[b], 0)
		}
	}
	return all, left
}

// CancelReassignments cancels the running reassignments of a topic, or of all for "". It returns their number.
func (c *Client) CancelReassignments(ctx context.Context, topic string) (int, error) {
	moving, err := c.Reassignments(ctx)
	if err != nil {
		return 0, err
	}
	var req kadm.AlterPartitionAssignmentsReq
	n := 0
	for _, r := range moving {
		if topic == "" || r.Topic == topic {
			req.CancelAssign(r.Topic, r.Partition)
			n++
		}
	}
	if n == 0 {
		return 0, nil
	}
	return n, c.reassign(ctx, req)
}
