package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/broker/metadata"
	"klamm/internal/config"
	"klamm/internal/config/topicrule"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
)

// creationValidator checks the topics of one request.
type creationValidator struct {
	manager *Manager
	room    *admission
	image   *metadata.Image
	found   map[string]*Stored
	// existing has the topics that may collide with those of the request, and its accepted ones, by their
	// collisionKey. It is nil if no name of the request can collide.
	existing map[string][]string
	assigned int // partitions of the topics accepted so far
	// trash returns the deleted topics. It reads them once for all restorations of the request.
	trash func() (*restorable, error)

	members      *members
	validateOnly bool
}

// validate runs the checks in Kafka's order and returns the first failure. It fills in the item's replicas and settings
// (Kafka: ZkAdminManager.createTopics, AdminZkClient.validateTopicCreate).
func (v *creationValidator) validate(ctx context.Context, c *Creation) cluster.APIError {
	if _, cached := v.image.Topic(c.Name); cached {
		return topicExists(c.Name)
	}
	if e := nullSettings(c.Settings); e.Failed() {
		return e
	}
	if (c.Partitions != -1 || c.ReplicationFactor != -1) && len(c.Assignment) > 0 {
		return cluster.Errorf(cluster.InvalidRequest, "Both numPartitions or replicationFactor and replicasAssignments were set. Both cannot be used at the same time.")
	}
	if e := v.fillDefaults(&c.NewTopic); e.Failed() {
		return e
	}
	if e := v.manager.checkLayoutRules(&c.NewTopic); e.Failed() {
		return e
	}
	if !c.charged {
		c.charged = true
		if e := chargeAssignment(ctx, int(c.Partitions)); e.Failed() {
			return e
		}
	}
	if e := v.assign(c); e.Failed() {
		return v.manager.withReplicasRule(&c.NewTopic, e)
	}
	if e := v.checkName(c); e.Failed() {
		return e
	}
	if e := v.checkAssignment(c); e.Failed() {
		return e
	}
	return v.checkSettings(c)
}

func nullSettings(settings []Setting) cluster.APIError {
	var null []string
	for _, s := range settings {
		if s.Value == nil {
			null = append(null, s.Name)
		}
	}
	if null == nil {
		return cluster.APIError{}
	}
	return cluster.Errorf(cluster.InvalidConfig, "Null value not supported for topic configs: %s", strings.Join(null, ","))
}

// assign takes the client's assignment, or makes one.
func (v *creationValidator) assign(c *Creation) cluster.APIError {
	if len(c.Assignment) > 0 {
		c.Replicas = c.Assignment
		return cluster.APIError{}
	}
	c.Replicas = map[int32][]cluster.BrokerID{}
	partitions := int(c.Partitions)
	if partitions == -1 {
		partitions = v.manager.fit(&c.NewTopic, topicrule.PartitionsMax, v.manager.Config.Broker().NumPartitions)
		v.manager.noteDefault(c, partitions)
	}
	if v.assigned+partitions > maxPartitionsPerRequest {
		return tooManyInRequest
	}
	if e := v.room.precheck(partitions, c.priority()); e.Failed() {
		return e
	}
	lists, e := v.members.assign(partitions, int(c.ReplicationFactor), cluster.RandomStart)
	for p, replicas := range lists {
		c.Replicas[int32(p)] = replicas
	}
	v.assigned += len(lists)
	return e
}

func (v *creationValidator) checkName(c *Creation) cluster.APIError {
	if err := cluster.ValidateTopicName(c.Name); err != nil {
		return cluster.Errorf(cluster.InvalidTopicException, "Topic name is invalid: %v", err)
	}
	t := v.found[c.Name]
	c.marked = t.Marked
	switch {
	case t.Marked:
		return cluster.Errorf(cluster.TopicAlreadyExists, "Topic '%s' is marked for deletion.", c.Name)
	case t.Exists:
		return topicExists(c.Name)
	}
	return v.manager.checkCollisions(c.Name, v.existing[collisionKey(c.Name)])
}

// checkAssignment checks an assignment that the client chose. Assignments by klamm are always valid.
func (v *creationValidator) checkAssignment(c *Creation) cluster.APIError {
	if len(c.Assignment) == 0 {
		return cluster.APIError{}
	}
	partitions := slices.Sorted(maps.Keys(c.Replicas))
	for _, p := range partitions {
		if len(c.Replicas[p]) != len(c.Replicas[partitions[0]]) {
			return cluster.Errorf(cluster.InvalidReplicaAssignment, "All partitions should have the same number of replicas")
		}
	}
	for _, p := range partitions {
		if hasDuplicates(c.Replicas[p]) {
			return cluster.Errorf(cluster.InvalidReplicaAssignment, "Duplicate replica assignment found: %s", formatAssignment(partitions, c.Replicas))
		}
	}
	for i, p := range partitions {
		if int(p) != i {
			return cluster.Errorf(cluster.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
	}
	if len(c.Replicas[0]) == 0 {
		return cluster.Errorf(cluster.InvalidReplicaAssignment, "Every partition needs at least one replica.")
	}
	lists := make([][]cluster.BrokerID, len(partitions))
	for i, p := range partitions {
		lists[i] = c.Replicas[p]
	}
	dead, e := v.members.unknown(lists)
	if len(dead) > 0 {
		slices.Sort(dead)
		return cluster.Errorf(cluster.InvalidReplicaAssignment, "Replica assignment names brokers that are not live: %s. Live brokers: %s.",
			joinIDs(dead), joinIDs(idsOf(v.image.Brokers())))
	}
	return e
}

func (v *creationValidator) checkSettings(c *Creation) cluster.APIError {
	if e := checkSizes(c.Settings, len(c.Replicas)); e.Failed() {
		return e
	}
	given := make(map[string]*string, len(c.Settings))
	for _, s := range c.Settings {
		given[s.Name] = s.Value
	}
	own, err := v.manager.Config.ValidateTopic(given)
	if err != nil {
		return cluster.APIError{Code: err.Code, Message: err.Message}
	}
	c.Own = own
	e := internaltopic.Check(c.Name, internaltopic.Settings{After: own}, v.manager.HasRegistry)
	if !e.Failed() && !c.FromBackup {
		c.Own, e = v.manager.Config.ObeyRetentionRule(c.Name, nil, own, config.NewTopic)
	}
	return e
}

func checkSizes(settings []Setting, partitions int) cluster.APIError {
	if err := config.CheckTopicSizes(config.ValuesOf(asChanges(settings)), nil, partitions); err != nil {
		return cluster.APIError{Code: err.Code, Message: err.Message}
	}
	return cluster.APIError{}
}

func asChanges(settings []Setting) []config.Change {
	changes := make([]config.Change, len(settings))
	for i, s := range settings {
		changes[i] = config.Change{Name: s.Name, Op: config.Set, Value: s.Value}
	}
	return changes
}

func formatAssignment(partitions []int32, assignment map[int32][]cluster.BrokerID) string {
	parts := make([]string, 0, len(partitions))
	for _, p := range partitions {
		parts = append(parts, fmt.Sprintf("%d -> (%s)", p, joinIDs(assignment[p])))
	}
	return "Map(" + strings.Join(parts, ", ") + ")"
}

func racksOf(brokers []cluster.Broker) []cluster.BrokerRack {
	out := make([]cluster.BrokerRack, len(brokers))
	for i, b := range brokers {
		out[i] = cluster.BrokerRack{ID: b.ID, Rack: b.Rack}
	}
	return out
}

func idsOf(brokers []cluster.Broker) []cluster.BrokerID {
	out := make([]cluster.BrokerID, len(brokers))
	for i, b := range brokers {
		out[i] = b.ID
	}
	return out
}

// hasDuplicates reports whether a list names a broker twice. The list comes from a client and may be long.
func hasDuplicates(ids []cluster.BrokerID) bool {
	seen := make(map[cluster.BrokerID]struct{}, len(ids))
	for _, id := range ids {
		seen[id] = struct{}{}
	}
	return len(seen) < len(ids)
}

// unknownBrokers returns the brokers in the lists that are not known, each once, in the order of their first
// appearance. The lists come from a client and may be long.
func unknownBrokers(lists [][]cluster.BrokerID, known func(cluster.BrokerID) bool) (out []cluster.BrokerID) {
	seen := map[cluster.BrokerID]struct{}{}
	for _, ids := range lists {
		for _, id := range ids {
			if _, again := seen[id]; again || known(id) {
				continue
			}
			seen[id] = struct{}{}
			out = append(out, id)
		}
	}
	return out
}
