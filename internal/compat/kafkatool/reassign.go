package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/tools/ops"
)

var reassignTool = tool{name: "kafka-reassign-partitions.sh", does: "reassign partitions to other brokers", clientID: "reassign-partitions-tool",
	check: checkReassignOptions, report: reportReassignError, run: reassign, options: []option{
		controllerOption,
		{name: "disallow-replication-factor-change", help: "With --execute: refuse another number of replicas."},
		{name: "additional", help: "Add to reassignments that are under way."}, bootstrapOption, {name: "broker-list", arg: "ids", help: "With --generate: brokers to move to."},
		{name: "cancel", help: "Cancel reassignments."}, configOption, {name: "disable-rack-aware", help: "With --generate: ignore racks."},
		{name: "execute", help: "Start the reassignment."}, {name: "generate", help: "Propose a reassignment."}, {name: "list", help: "List the running reassignments."},
		{name: "preserve-throttles", help: "With --verify and --cancel: leave throttles."}, {name: "reassignment-json-file", arg: "file", help: "The plan."},
		{name: dirThrottleOption, arg: "bytes/s", bits: 64, help: "Throttle of moves between log dirs."}, {name: "throttle", arg: "bytes/s", bits: 64, help: "Throttle of reassignments between brokers."},
		{name: "timeout", arg: "ms", bits: 64, help: "How long to wait until moves between log dirs can start (10000)."}, {name: "topics-to-move-json-file", arg: "file", help: "With --generate: the topics."}, {name: "verify", help: "Say how far the plan is."},
		zooKeeperOption,
	}}

var reassignActions = []string{"generate", "execute", "verify", "cancel", "list"}

func checkReassignOptions(a *arguments) error {
	err := cmp.Or(
		a.exactlyOne("Command must include exactly one action: --generate, --execute, --verify, --cancel, --list", reassignActions...),
		a.needs("broker-list", "generate"),
		a.needs("topics-to-move-json-file", "generate"),
		a.needs("throttle", "execute"),
		a.needs("disallow-replication-factor-change", "execute"),
		a.needs(dirThrottleOption, "execute"),
		a.excludes("reassignment-json-file", "list", "generate"),
	)
	switch {
	case err != nil, a.has("list"):
		return err
	case a.has("generate"):
		return a.require("topics-to-move-json-file", "broker-list")
	}
	return a.require("reassignment-json-file")
}

func reassign(c *call) error {
	return map[string]func(*call) error{"generate": generatePlan, "execute": executePlan, "verify": verifyPlan, "cancel": cancelPlan,
		"list": listMoves}[c.oneOf(reassignActions...)](c)
}

func reportReassignError(c *call, err error) {
	if f, ok := errors.AsType[*failure](err); ok {
		c.printf("Error: %[1]s\n%[2]s: %[1]s\n", f.message, f.class)
	} else {
		c.printf("Error: %s\n", errorText(err))
	}
}

// plan returns the partitions of the file in order. A broker judges each partition alone, so the faults that show in
// the file are found here, before any partition moves.
func (c *call) plan() (plan, error) {
	p, err := readPlan(c.value("reassignment-json-file"), "replicas")
	if err != nil {
		return p, err
	}
	if len(p.Partitions) == 0 {
		return p, refusedPlan("Partition reassignment list cannot be empty")
	}
	var twice []string
	for _, x := range p.Partitions {
		if x.LogDirs != nil && len(x.LogDirs) != len(x.Replicas) {
			return p, refusedPlan("Size of replicas list [%s] is different from size of log dirs list [%s] for partition %s",
				join(x.Replicas, ", "), strings.Join(x.LogDirs, ", "), x)
		}
		if !c.has("execute") {
			continue
		}
		if len(x.Replicas) == 0 {
			return p, refusedPlan("Partition replica list cannot be empty")
		}
		if ids := duplicates(x.Replicas); len(ids) > 0 {
			twice = append(twice, fmt.Sprintf("%s contains multiple entries for %s", x, join(ids, ",")))
		}
	}
	if len(twice) > 0 {
		return p, refusedPlan("Partition replica lists may not contain duplicate entries: %s", strings.Join(twice, ". "))
	}
	slices.SortFunc(p.Partitions, func(a, b planPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return p, nil
}

// present returns the partitions in p with the replicas that they have. Those that do not exist have none.
func (c *call) present(p plan) (plan, error) {
	details, err := c.adm.ListTopicsWithInternal(c, p.topics()...)
	now := plan{Version: 1}
	for _, x := range p.Partitions {
		now.add(x.Topic, x.Partition, details[x.Topic].Partitions[x.Partition].Replicas)
	}
	return now, err
}

func (p plan) topics() (names []string) {
	for _, x := range p.Partitions {
		names = append(names, x.Topic)
	}
	return distinct(names)
}

// checkTargets returns an error if a plan names a broker, a partition or a log dir that does not exist.
func (c *call) checkTargets(p, now plan) error {
	brokers, err := c.adm.ListBrokers(c)
	if err != nil {
		return err
	}
	live := brokers.NodeIDs()
	for i, x := range p.Partitions {
		for _, id := range x.Replicas {
			if !slices.Contains(live, id) {
				return refusedPlan("Unknown broker id %d", id)
			}
		}
		if len(now.Partitions[i].Replicas) == 0 {
			return says("%sUnknownTopicOrPartitionException: Unable to find partition: %s", kafkaErrors, x)
		}
	}
	return c.checkDirs(p.dirMoves())
}

// refusedMoves prints the partitions that the controller has refused, and returns an error if there are any.
func (c *call) refusedMoves(title string, resp kadm.AlterPartitionAssignmentsResponses) error {
	var lines []string
	for _, r := range resp.Sorted() {
		if r.Err != nil {
			lines = append(lines, fmt.Sprintf("%s-%d: %s", r.Topic, r.Partition, cmp.Or(r.ErrMessage, errorText(r.Err))))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	c.printf("%s\n%s\n", title, strings.Join(lines, "\n"))
	return exit(1)
}

func executePlan(c *call) error {
	ctx := c.Context
	if c.has("disallow-replication-factor-change") {
		if err := c.requireVersion(kmsg.AlterPartitionAssignments, 1, "--disallow-replication-factor-change"); err != nil {
			return err
		}
		ctx = kadm.ForbidAlterRf(ctx)
	}
	p, moving, err := c.planUnderWay()
	if err != nil {
		return err
	}
	if len(moving) > 0 && !c.has("additional") {
		c.printf("Cannot execute because there is an existing partition assignment.  Use --additional to override this and create a new partition assignment in addition to the existing one. The --additional flag can also be used to change the throttle by resubmitting the current reassignment.\n")
		return exit(1)
	}
	now, err := c.present(p)
	if err == nil {
		err = c.checkTargets(p, now)
	}
	if err != nil {
		return err
	}
	c.printf("Current partition replica assignment\n\n%s\n\nSave this to use as the --reassignment-json-file option during rollback\n", now)
	if err := c.throttle(p, now, moving); err != nil {
		return err
	}
	var req kadm.AlterPartitionAssignmentsReq
	var names []string
	for _, x := range p.Partitions {
		req.Assign(x.Topic, x.Partition, x.Replicas)
		names = append(names, x.String())
	}
	resp, err := c.adm.AlterPartitionAssignments(ctx, req)
	if err == nil {
		err = c.refusedMoves("Error reassigning partition(s):", resp)
	}
	if err != nil {
		return err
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
	rate, dirRate := c.number("throttle", -1), c.number(dirThrottleOption, -1)
	if max(rate, dirRate) < 0 {
		return nil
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
	c.printf("Clearing broker-level throttles on broker%s %s\n", plural(len(ids)), join(ids, ","))
	unset := func(keys ...string) (out []kadm.AlterConfig) {
		for _, k := range keys {
			out = append(out, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
		}
		return out
	}
	if err := altered(c.adm.AlterBrokerConfigs(c, unset(leaderThrottle, followerThrottle, dirThrottle), ids...)); err != nil {
		return err
	}
	topics := p.topics()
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
	now, err := c.present(p)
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
			c.printf("There is no active reassignment of partition %s, but replica set is %s rather than %s.\n", x, join(now.Partitions[i].Replicas, ","), join(x.Replicas, ","))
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
		c.printf("%s-%d: replicas: %s.", r.Topic, r.Partition, join(r.Replicas, ","))
		if len(r.AddingReplicas) > 0 {
			c.printf(" adding: %s.", join(r.AddingReplicas, ","))
		}
		if len(r.RemovingReplicas) > 0 {
			c.printf(" removing: %s.", join(r.RemovingReplicas, ","))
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
		if err == nil {
			err = c.refusedMoves("Error cancelling partition reassignment"+plural(len(names))+" for:", resp)
		}
		if err != nil {
			return err
		}
		c.printf("Successfully cancelled partition reassignment%s for: %s\n", plural(len(names)), strings.Join(names, ","))
	}
	if err := c.cancelDirMoves(p.dirMoves()); err != nil {
		return err
	}
	return c.clearThrottles(p)
}
