package kafkatool

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

var reassignTool = tool{name: "kafka-reassign-partitions.sh", does: "move partitions between brokers", check: checkReassignOptions, run: reassign, options: []option{
	{name: "additional", help: "Add to reassignments that are under way."}, bootstrapOption, {name: "broker-list", arg: "ids", help: "With --generate: brokers to move to."},
	{name: "cancel", help: "Cancel reassignments."}, configOption, {name: "disable-rack-aware", help: "With --generate: ignore racks."},
	{name: "execute", help: "Start the reassignment."}, {name: "generate", help: "Propose a reassignment."}, {name: "list", help: "List what moves."},
	{name: "preserve-throttles", help: "With --verify and --cancel: leave throttles."}, {name: "reassignment-json-file", arg: "file", help: "The plan."},
	{name: dirThrottleOption, arg: "bytes/s", help: "Throttle of moves between log dirs."}, {name: "throttle", arg: "bytes/s", help: "Throttle of moves between brokers."},
	{name: "timeout", arg: "ms", help: "How long to wait until moves between log dirs can start (10000)."}, {name: "topics-to-move-json-file", arg: "file", help: "With --generate: the topics."}, {name: "verify", help: "Say how far the plan is."},
}}

func checkReassignOptions(a *arguments) error {
	_, errTimeout := a.dirMoveTimeout()
	return cmp.Or(
		errTimeout,
		a.needs("broker-list", "generate"),
		a.needs("topics-to-move-json-file", "generate"),
		a.needs("throttle", "execute"),
		a.needs(dirThrottleOption, "execute"),
	)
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
	c.printf("Error: %[1]s\n%[2]s: %[1]s\n", errorText(err), serverError("AdminCommandFailedException"))
	return exit(1)
}

func (c *call) plan() (plan, error) {
	if err := c.require("reassignment-json-file"); err != nil {
		return plan{}, err
	}
	p, err := readPlan(c.value("reassignment-json-file"), "replicas")
	if err == nil && len(p.Partitions) == 0 {
		err = says("Partition reassignment list cannot be empty")
	}
	for _, x := range p.Partitions {
		if x.LogDirs != nil && len(x.LogDirs) != len(x.Replicas) {
			return plan{}, says("Size of replicas list is different from size of log dirs list for partition %s", x)
		}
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
		now.add(x.Topic, x.Partition, d.Replicas)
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
		if len(x.Replicas) == 0 {
			return says("Partition replica list cannot be empty")
		}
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
	if err := c.throttle(p, now, moving); err != nil {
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
	return c.startDirMoves(p.dirMoves())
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

// throttle sets the limits that the options ask for.
func (c *call) throttle(p, now plan, moving kadm.ListPartitionReassignmentsResponses) error {
	rate, errRate := c.number("throttle", -1)
	dirRate, errDirRate := c.number(dirThrottleOption, -1)
	if err := cmp.Or(errRate, errDirRate); err != nil || max(rate, dirRate) < 0 {
		return err
	}
	c.printf("Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.\n")
	if rate >= 0 {
		if err := c.throttleBetweenBrokers(p, now, moving, rate); err != nil {
			return err
		}
	}
	if dirRate >= 0 {
		return c.throttleDirMoves(p.dirMoves(), dirRate)
	}
	return nil
}

// throttleBetweenBrokers sets the rate at each broker, and the replicas that it applies to. Those include the replicas
// of running reassignments, because each topic has only one list.
func (c *call) throttleBetweenBrokers(p, now plan, moving kadm.ListPartitionReassignmentsResponses, rate int64) error {
	t := ops.ThrottledOf(moving)
	for i, x := range p.Partitions {
		t.Add(x.Topic, x.Partition, now.Partitions[i].Replicas, x.Replicas)
		for _, id := range now.Partitions[i].Replicas {
			t.Brokers[id] = true
		}
	}
	live, err := c.adm.ListBrokers(c)
	if err != nil {
		return err
	}
	for _, topic := range t.Topics() {
		if err := altered(c.adm.AlterTopicConfigs(c, t.Settings(topic), topic)); err != nil {
			return err
		}
	}
	text := strconv.FormatInt(rate, 10)
	for _, b := range live { // a stopped broker cannot be asked
		if !t.Brokers[b.NodeID] {
			continue
		}
		if err := altered(c.adm.AlterBrokerConfigs(c, []kadm.AlterConfig{set(leaderThrottle, text), set(followerThrottle, text)}, b.NodeID)); err != nil {
			return err
		}
	}
	c.printf("The inter-broker throttle limit was set to %d B/s\n", rate)
	return nil
}

// altered returns the error of a change of settings, or else the first refusal in its response.
func altered(resp kadm.AlterConfigsResponses, err error) error {
	for _, r := range resp {
		if err == nil && r.Err != nil {
			return says("Cannot change the throttle of %s: %s", r.Name, exception(r.Err, r.ErrMessage))
		}
	}
	return err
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
	if err := altered(c.adm.AlterBrokerConfigs(c, unset(leaderThrottle, followerThrottle, dirThrottle), ids...)); err != nil {
		return err
	}
	var topics []string
	for _, x := range p.Partitions {
		topics = append(topics, x.Topic)
	}
	topics = slices.Compact(topics)
	c.printf("Clearing topic-level throttles on topic%s %s\n", plural(len(topics)), strings.Join(topics, ","))
	return altered(c.adm.AlterTopicConfigs(c, unset(leaderReplicas, followerReplicas), topics...))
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
	copying, err := c.verifyDirMoves(p.dirMoves())
	if err != nil || busy || copying || len(moving) > 0 {
		return err
	}
	if len(p.dirMoves()) == 0 {
		c.printf("\n")
	}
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
	if err := c.cancelDirMoves(p.dirMoves()); err != nil {
		return err
	}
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
	targets, err := c.targetBrokers()
	if err != nil {
		return err
	}
	now, next := plan{Version: 1}, plan{Version: 1}
	var names []string
	for _, t := range in.Topics {
		names = append(names, t.Topic)
	}
	if len(names) == 0 { // kadm would list all topics
		return says("The file %s names no topics", c.value("topics-to-move-json-file"))
	}
	details, err := c.adm.ListTopicsWithInternal(c, names...)
	if err != nil {
		return err
	}
	for _, d := range details.Sorted() {
		if d.Err != nil {
			return says("Topic %s not found.", d.Topic)
		}
		for _, p := range d.Partitions.Sorted() {
			now.add(d.Topic, p.Partition, p.Replicas)
		}
		if err := next.spread(d, targets); err != nil {
			return err
		}
	}
	c.printf("Current partition replica assignment\n%s\n\nProposed partition reassignment configuration\n%s\n", now, next)
	return nil
}

// targetBrokers returns the live brokers of --broker-list. They have their racks unless --disable-rack-aware is set.
func (c *call) targetBrokers() (targets []cluster.BrokerRack, _ error) {
	live, err := c.adm.ListBrokers(c)
	if err != nil {
		return nil, err
	}
	withRack := 0
	for text := range strings.SplitSeq(c.value("broker-list"), ",") {
		at := slices.IndexFunc(live, func(b kadm.BrokerDetail) bool { return fmt.Sprint(b.NodeID) == strings.TrimSpace(text) })
		if at < 0 {
			if _, err := strconv.Atoi(strings.TrimSpace(text)); err != nil {
				return nil, usage("Cannot parse argument '%s' of option broker-list", text)
			}
			c.errorf("Warning: broker %s is not running, so the plan gives it no replicas.\n", text) // Kafka 3.9.1 skips it silently
			continue
		}
		b := cluster.BrokerRack{ID: cluster.BrokerID(live[at].NodeID)}
		if rack := deref(live[at].Rack); rack != "" && !c.has("disable-rack-aware") {
			b.Rack = rack
			withRack++
		}
		if slices.Contains(targets, b) {
			return nil, says("Broker list contains duplicate entries: %d", b.ID)
		}
		targets = append(targets, b)
	}
	if withRack > 0 && withRack < len(targets) {
		return nil, says("Only some of the brokers have a rack. Use --disable-rack-aware to ignore racks.")
	}
	return targets, nil
}

// spread adds the partitions of a topic, placed like those of a new topic. Each keeps its number of replicas.
func (p *plan) spread(topic kadm.TopicDetail, brokers []cluster.BrokerRack) error {
	most := 0
	for _, x := range topic.Partitions {
		most = max(most, len(x.Replicas))
	}
	lists, e := cluster.AssignReplicas(brokers, len(topic.Partitions), most, cluster.RandomStart, nil)
	if e.Failed() {
		return says("%s", e.Message)
	}
	for i, x := range topic.Partitions.Sorted() {
		replicas := make([]int32, len(x.Replicas))
		for j := range replicas {
			replicas[j] = int32(lists[i][j])
		}
		p.add(topic.Topic, x.Partition, replicas)
	}
	return nil
}
