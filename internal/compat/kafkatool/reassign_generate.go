package kafkatool

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/protocol/cluster"
)

// generatePlan prints the present assignment of topics, and one that spreads them over the brokers given.
func generatePlan(c *call) error {
	names, err := readTopicsFile(c.value("topics-to-move-json-file"))
	if err != nil {
		return err
	}
	targets, err := c.targetBrokers()
	if err != nil {
		return err
	}
	now, next := plan{Version: 1}, plan{Version: 1}
	details, err := c.adm.ListTopicsWithInternal(c, names...)
	if err != nil {
		return err
	}
	for _, d := range details.Sorted() {
		if d.Err != nil {
			return says("%s", exception(d.Err, "Topic "+d.Topic+" not found."))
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

// readTopicsFile reads {"topics": [{"topic": "t"}], "version": 1}.
func readTopicsFile(path string) (names []string, _ error) {
	in := struct {
		Version int
		Topics  []struct{ Topic string }
	}{Version: 1}
	if err := readJSON(path, &in); err != nil {
		return nil, err
	}
	for i, t := range in.Topics {
		if t.Topic == "" {
			return nil, says("No such field exists: `topic` in entry %d of %s", i+1, path)
		}
		names = append(names, t.Topic)
	}
	switch twice := duplicates(names); {
	case in.Version != 1:
		return nil, says("Not supported version field value %d", in.Version)
	case len(names) == 0: // kadm would list all topics
		return nil, says("The file %s names no topics", path)
	case len(twice) > 0:
		return nil, refusedPlan("List of topics to reassign contains duplicate entries: [%s]", strings.Join(twice, ", "))
	}
	return names, nil
}

// targetBrokers returns the live brokers of --broker-list. They have their racks unless --disable-rack-aware is set.
func (c *call) targetBrokers() (targets []cluster.BrokerRack, _ error) {
	live, err := c.adm.ListBrokers(c)
	if err != nil {
		return nil, err
	}
	ids, err := numbers(c.value("broker-list"))
	if err != nil {
		return nil, err
	}
	if twice := duplicates(ids); len(twice) > 0 {
		return nil, refusedPlan("Broker list contains duplicate entries: [%s]", join(twice, ", "))
	}
	withRack := 0
	for _, id := range ids {
		at := slices.IndexFunc(live, func(b kadm.BrokerDetail) bool { return b.NodeID == id })
		if at < 0 {
			c.errorf("Warning: broker %d is not running, so the plan gives it no replicas.\n", id) // Kafka 3.9.1 skips it silently
			continue
		}
		b := cluster.BrokerRack{ID: cluster.BrokerID(live[at].NodeID)}
		if rack := deref(live[at].Rack); rack != "" && !c.has("disable-rack-aware") {
			b.Rack = rack
			withRack++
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
		return refused(e.Code, &e.Message)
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
