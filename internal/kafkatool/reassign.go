package kafkatool

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/ops"
)

var reassignTool = tool{name: "kafka-reassign-partitions.sh", does: "move partitions between brokers", run: reassign, options: []option{
	{name: "additional", help: "Add to reassignments that are under way."}, bootstrapOption, {name: "broker-list", arg: "ids", help: "With --generate: brokers to move to."},
	{name: "cancel", help: "Cancel reassignments."}, configOption, {name: "disable-rack-aware", help: "With --generate: ignore racks."},
	{name: "execute", help: "Start the reassignment."}, {name: "generate", help: "Propose a reassignment."}, {name: "list", help: "List what moves."},
	{name: "preserve-throttles", help: "With --verify and --cancel: leave throttles."}, {name: "reassignment-json-file", arg: "file", help: "The plan."},
	{name: "replica-alter-log-dirs-throttle", arg: "bytes/s", help: "Throttle of moves between log dirs."}, {name: "throttle", arg: "bytes/s", help: "Throttle of moves between brokers."},
	{name: "timeout", arg: "ms", help: "Accepted."}, {name: "topics-to-move-json-file", arg: "file", help: "With --generate: the topics."}, {name: "verify", help: "Say how far the plan is."},
}}

type planPartition struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Replicas  []int32  `json:"replicas"`
	LogDirs   []string `json:"log_dirs,omitempty"`
}

type plan struct {
	Version    int             `json:"version"`
	Partitions []planPartition `json:"partitions"`
}

func (p planPartition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

func readPlan(path string) (plan, error) {
	text, err := readFile(path)
	if err != nil {
		return plan{}, err
	}
	var p plan
	if err := json.Unmarshal(text, &p); err != nil {
		return p, says("Error: the file %s is not valid JSON: %v", path, err)
	}
	return p, nil
}

func (p plan) String() string {
	text, err := json.Marshal(p)
	if err != nil {
		panic(err) // plain structs
	}
	return string(text)
}

func reassign(c *call) error {
	action, err := c.exactlyOne("Command must include exactly one action: --generate, --execute, --verify, --cancel, --list", "generate", "execute", "verify", "cancel", "list")
	if err != nil {
		return err
	}
	run := map[string]func(*call) error{"generate": generatePlan, "execute": executePlan, "verify": verifyPlan, "cancel": cancelPlan, "list": listMoves}[action]
	err = run(c)
	var code exit
	var wrong wrongUsage
	if err == nil || errors.As(err, &code) || errors.As(err, &wrong) {
		return err
	}
	c.printf("Error: %v\n%s: %v\n", err, serverError("AdminCommandFailedException"), err)
	return exit(1)
}

func (c *call) plan() (plan, error) {
	if err := c.require("reassignment-json-file"); err != nil {
		return plan{}, err
	}
	p, err := readPlan(c.value("reassignment-json-file"))
	if err == nil && len(p.Partitions) == 0 {
		err = says("Partition reassignment list cannot be empty")
	}
	slices.SortStableFunc(p.Partitions, func(a, b planPartition) int { return strings.Compare(a.Topic, b.Topic) })
	return p, err
}

// present returns the assignment of the partitions in p as it is.
func (c *call) present(p plan) (plan, kadm.TopicDetails, error) {
	var topics []string
	for _, x := range p.Partitions {
		topics = append(topics, x.Topic)
	}
	details, err := c.adm.ListTopicsWithInternal(c, topics...)
	if err != nil {
		return plan{}, nil, err
	}
	now := plan{Version: 1}
	for _, x := range p.Partitions {
		d, ok := details[x.Topic].Partitions[x.Partition]
		if !ok {
			return plan{}, nil, says("Partition %s-%d does not exist", x.Topic, x.Partition)
		}
		any := make([]string, len(d.Replicas))
		for i := range any {
			any[i] = "any"
		}
		now.Partitions = append(now.Partitions, planPartition{x.Topic, x.Partition, d.Replicas, any})
	}
	return now, details, nil
}

func executePlan(c *call) error {
	p, err := c.plan()
	if err != nil {
		return err
	}
	brokers, err := c.adm.ListBrokers(c)
	if err != nil {
		return err
	}
	for _, x := range p.Partitions {
		for _, id := range x.Replicas {
			if !slices.Contains(brokers.NodeIDs(), id) {
				return says("Unknown broker id %d", id)
			}
		}
	}
	now, _, err := c.present(p)
	if err != nil {
		return err
	}
	moving, err := ops.ListMoves(c, c.conn)
	if err != nil {
		return err
	}
	if len(moving) > 0 && !c.has("additional") {
		return says("Cannot execute because there is an existing partition assignment.  Use --additional to override this and create a new partition assignment in addition to the existing one. The --additional option can also be used to change the throttle by resubmitting the current reassignment.")
	}
	c.printf("Current partition replica assignment\n\n%s\n\nSave this to use as the --reassignment-json-file option during rollback\n", now)
	if err := c.throttle(p, now); err != nil {
		return err
	}
	var req kadm.AlterPartitionAssignmentsReq
	for _, x := range p.Partitions {
		req.Assign(x.Topic, x.Partition, x.Replicas)
	}
	resp, err := c.adm.AlterPartitionAssignments(c, req)
	if err != nil {
		return err
	}
	var names []string
	for _, r := range resp.Sorted() {
		if r.Err != nil {
			return says("Error reassigning partition(s):\n%s-%d: %s", r.Topic, r.Partition, exception(r.Err, r.ErrMessage))
		}
		names = append(names, fmt.Sprintf("%s-%d", r.Topic, r.Partition))
	}
	c.printf("Successfully started partition reassignment%s for %s\n", plural(len(names)), strings.Join(names, ","))
	return nil
}

func plural(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}

const (
	leaderThrottle   = "leader.replication.throttled.rate"
	followerThrottle = "follower.replication.throttled.rate"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
)

// throttle limits the copying that a plan needs: the rate at each broker, and which copies it holds for.
func (c *call) throttle(p, now plan) error {
	rate, err := c.number("throttle", -1)
	if err != nil || rate < 0 {
		return err
	}
	c.printf("Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.\n")
	leaders, followers := map[string][]string{}, map[string][]string{}
	brokers := map[int32]bool{}
	for i, x := range p.Partitions {
		var adding []int32
		for _, id := range x.Replicas {
			if !slices.Contains(now.Partitions[i].Replicas, id) {
				adding = append(adding, id)
			}
		}
		for _, id := range now.Partitions[i].Replicas {
			brokers[id] = true
			if len(adding) > 0 {
				leaders[x.Topic] = append(leaders[x.Topic], fmt.Sprintf("%d:%d", x.Partition, id))
			}
		}
		for _, id := range adding {
			brokers[id] = true
			followers[x.Topic] = append(followers[x.Topic], fmt.Sprintf("%d:%d", x.Partition, id))
		}
	}
	for topic := range leaders {
		if _, err := c.adm.AlterTopicConfigs(c, []kadm.AlterConfig{set(leaderReplicas, strings.Join(leaders[topic], ",")), set(followerReplicas, strings.Join(followers[topic], ","))}, topic); err != nil {
			return err
		}
	}
	text := strconv.FormatInt(rate, 10)
	if _, err := c.adm.AlterBrokerConfigs(c, []kadm.AlterConfig{set(leaderThrottle, text), set(followerThrottle, text)}, slices.Sorted(keys(brokers))...); err != nil {
		return err
	}
	c.printf("The inter-broker throttle limit was set to %d B/s\n", rate)
	return nil
}

func set(key, value string) kadm.AlterConfig {
	return kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value}
}

// clearThrottles removes the settings of throttle from all brokers.
func (c *call) clearThrottles(p plan) error {
	if c.has("preserve-throttles") {
		return nil
	}
	brokers, err := c.adm.ListBrokers(c)
	if err != nil {
		return err
	}
	ids := slices.Sorted(slices.Values(brokers.NodeIDs()))
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = strconv.Itoa(int(id))
	}
	c.printf("Clearing broker-level throttles on broker%s %s\n", plural(len(ids)), strings.Join(names, ","))
	unset := func(keys ...string) (out []kadm.AlterConfig) {
		for _, k := range keys {
			out = append(out, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
		}
		return out
	}
	if _, err := c.adm.AlterBrokerConfigs(c, unset(leaderThrottle, followerThrottle, "replica.alter.log.dirs.io.max.bytes.per.second"), ids...); err != nil {
		return err
	}
	var topics []string
	for _, x := range p.Partitions {
		topics = append(topics, x.Topic)
	}
	topics = slices.Compact(topics)
	c.printf("Clearing topic-level throttles on topic%s %s\n", plural(len(topics)), strings.Join(topics, ","))
	_, err = c.adm.AlterTopicConfigs(c, unset(leaderReplicas, followerReplicas), topics...)
	return err
}

// planUnderWay returns the plan of the call and the reassignments that are running.
func (c *call) planUnderWay() (plan, kadm.ListPartitionReassignmentsResponses, error) {
	p, err := c.plan()
	if err != nil {
		return p, nil, err
	}
	moving, err := ops.ListMoves(c, c.conn)
	return p, moving, err
}

func verifyPlan(c *call) error {
	p, moving, err := c.planUnderWay()
	if err != nil {
		return err
	}
	now, _, err := c.present(p)
	if err != nil {
		return err
	}
	c.printf("Status of partition reassignment:\n")
	busy := false
	for i, x := range p.Partitions {
		_, active := moving[x.Topic][x.Partition]
		busy = busy || active
		switch {
		case active:
			c.printf("Reassignment of partition %s is still in progress.\n", x)
		case slices.Equal(now.Partitions[i].Replicas, x.Replicas):
			c.printf("Reassignment of partition %s is completed.\n", x)
		default:
			c.printf("There is no active reassignment of partition %s, but replica set is %s rather than %s.\n", x, ids(now.Partitions[i].Replicas), ids(x.Replicas))
		}
	}
	if busy || len(moving) > 0 {
		return nil
	}
	c.printf("\n")
	return c.clearThrottles(p)
}

func ids(brokers []int32) string {
	parts := make([]string, len(brokers))
	for i, id := range brokers {
		parts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(parts, ",")
}

func listMoves(c *call) error {
	moving, err := ops.ListMoves(c, c.conn)
	if err != nil {
		return err
	}
	if len(moving) == 0 {
		c.printf("No partition reassignments found.\n")
		return nil
	}
	c.printf("Current partition reassignments:\n")
	for _, r := range moving.Sorted() {
		c.printf("%s-%d: replicas: %s.", r.Topic, r.Partition, ids(r.Replicas))
		if len(r.AddingReplicas) > 0 {
			c.printf(" adding: %s.", ids(r.AddingReplicas))
		}
		if len(r.RemovingReplicas) > 0 {
			c.printf(" removing: %s.", ids(r.RemovingReplicas))
		}
		c.printf("\n")
	}
	return nil
}

func cancelPlan(c *call) error {
	p, moving, err := c.planUnderWay()
	if err != nil {
		return err
	}
	var req kadm.AlterPartitionAssignmentsReq
	var names []string
	for _, x := range p.Partitions {
		if _, ok := moving[x.Topic][x.Partition]; ok {
			req.CancelAssign(x.Topic, x.Partition)
			names = append(names, x.String())
		}
	}
	if len(names) == 0 {
		c.printf("None of the specified partition reassignments are active.\n")
	} else {
		resp, err := c.adm.AlterPartitionAssignments(c, req)
		if err != nil {
			return err
		}
		for _, r := range resp.Sorted() {
			if r.Err != nil {
				return says("Error cancelling partition reassignment for %s-%d: %s", r.Topic, r.Partition, exception(r.Err, r.ErrMessage))
			}
		}
		c.printf("Successfully cancelled partition reassignment%s for: %s\n", plural(len(names)), strings.Join(names, ","))
	}
	c.printf("None of the specified partition moves are active.")
	return c.clearThrottles(p)
}

// generatePlan prints the present assignment of topics, and one that spreads them over the brokers given.
func generatePlan(c *call) error {
	if err := c.require("topics-to-move-json-file", "broker-list"); err != nil {
		return err
	}
	text, err := readFile(c.value("topics-to-move-json-file"))
	if err != nil {
		return err
	}
	var in struct {
		Topics []struct{ Topic string } `json:"topics"`
	}
	if err := json.Unmarshal(text, &in); err != nil {
		return err
	}
	var targets []int32
	for _, s := range strings.Split(c.value("broker-list"), ",") {
		id, err := strconv.ParseInt(strings.TrimSpace(s), 10, 32)
		if err != nil {
			return err
		}
		targets = append(targets, int32(id))
	}
	now, next := plan{Version: 1}, plan{Version: 1}
	var names []string
	for _, t := range in.Topics {
		names = append(names, t.Topic)
	}
	details, err := c.adm.ListTopicsWithInternal(c, names...)
	if err != nil {
		return err
	}
	for _, d := range details.Sorted() {
		if d.Err != nil {
			return says("Topic %s not found.", d.Topic)
		}
		for i, p := range d.Partitions.Sorted() {
			if len(p.Replicas) > len(targets) {
				return says("Replication factor: %d larger than available brokers: %d.", len(p.Replicas), len(targets))
			}
			any := slices.Repeat([]string{"any"}, len(p.Replicas))
			now.Partitions = append(now.Partitions, planPartition{d.Topic, p.Partition, p.Replicas, any})
			spread := make([]int32, len(p.Replicas))
			for j := range spread { // the shift per round keeps pairs of brokers from sharing all partitions
				spread[j] = targets[(i+j+j*(i/len(targets)))%len(targets)]
			}
			if len(slices.Compact(slices.Sorted(slices.Values(spread)))) < len(spread) {
				for j := range spread {
					spread[j] = targets[(i+j)%len(targets)]
				}
			}
			next.Partitions = append(next.Partitions, planPartition{d.Topic, p.Partition, spread, any})
		}
	}
	c.printf("Current partition replica assignment\n%s\n\nProposed partition reassignment configuration\n%s\n", now, next)
	return nil
}
