package settings

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
)

// Alteration is a change of the settings of one topic, one broker or all brokers, and the outcome.
type Alteration struct {
	Entity
	config.Edit
	// IsUndo exempts the change from the rules for topics: an undo must bring back what a topic had.
	IsUndo bool

	Err cluster.APIError
}

// Write is a valid change of stored settings. BeforeWrites may add conditions, or refuse it with an error of the
// store.
type Write struct {
	Entity
	TopicID       cluster.TopicID
	Before, After map[string]string

	Conditions []coord.Op
	Err        error
}

// write applies the groups of the writes that BeforeWrites does not refuse.
func (m *Manager) write(ctx context.Context, writes []*Write, groups []*coord.AtomicGroup) {
	if m.Recovery.BeforeWrites != nil {
		m.Recovery.BeforeWrites(ctx, writes)
	}
	for i, w := range writes {
		groups[i].Ops, groups[i].Err = append(groups[i].Ops, w.Conditions...), w.Err
	}
	isRefused := func(g *coord.AtomicGroup) bool { return g.Err != nil }
	coord.WriteGroups(ctx, m.Store, slices.DeleteFunc(slices.Clone(groups), isRefused))
}

// Alter checks the changes and writes those that pass, unless validateOnly is set. Items that already have an error are
// skipped (Kafka: ZkAdminManager.alterConfigs).
func (m *Manager) Alter(ctx context.Context, items []*Alteration, validateOnly bool) {
	gate := coord.VersionGate{Store: m.Store}
	for _, a := range items {
		if !a.Err.Failed() {
			a.Err = requireSettings(ctx, &gate, a.Changes)
		}
	}
	pending := items
	for try := 0; len(pending) > 0; try++ {
		nodes, err := m.readNodes(ctx, pending)
		if err != nil {
			m.Log.Error("cannot change settings: the metadata store did not return the present ones", "err", err)
			for _, a := range pending {
				if !a.Err.Failed() {
					a.Err = coord.APIError(err)
				}
			}
			return
		}
		var groups []*coord.AtomicGroup
		var writing []*Alteration
		var writes []*Write
		for i, a := range pending {
			if a.Err.Failed() {
				continue
			}
			var settings map[string]string
			settings, a.Err = m.altered(a, nodes[i])
			if !a.Err.Failed() && a.Kind == coord.TopicConfigs {
				settings = m.Config.Broker().Declare(a.Name, nodes[i].settings, settings, a.Edit)
				a.Err = topics.RequireValidation(ctx, &gate, a.Name, a.Author, nodes[i].settings, settings)
			}
			if !a.Err.Failed() && slices.ContainsFunc(slices.Collect(maps.Values(settings)), config.IsUnencrypted) {
				a.Err = gate.Require(ctx, coord.MinVersion, "A password without password.encoder.secret")
			}
			if a.Err.Failed() || validateOnly {
				continue
			}
			groups = append(groups, &coord.AtomicGroup{Ops: nodes[i].writes(settings)})
			w := &Write{Entity: a.Entity, Before: nodes[i].settings, After: settings}
			if topic := nodes[i].topic; topic != nil {
				w.TopicID = topic.Value.ID
			}
			writing, writes = append(writing, a), append(writes, w)
		}
		m.write(ctx, writes, groups)
		pending = nil
		for i, a := range writing {
			switch err := groups[i].Err; {
			case err == nil:
			case coord.IsConflict(err) && try < coord.ConflictTriesMax:
				pending = append(pending, a)
			default:
				m.Log.Error("cannot write settings to the metadata store", "entity", a.String(), "err", err)
				a.Err = coord.APIError(err)
			}
		}
	}
}

func requireSettings(ctx context.Context, gate *coord.VersionGate, changes []config.Change) (e cluster.APIError) {
	for _, c := range changes {
		if !e.Failed() && c.Value != nil {
			e = topics.RequireSetting(ctx, gate, c.Name)
		}
	}
	return e
}

// configNode is the config node of a topic or broker as it was read. A topic has a second node for the settings that
// only klamm knows.
type configNode struct {
	Entity
	settings map[string]string // of both nodes
	noTopic  bool
	kafkas   *coord.Found[map[string]string]
	own      *coord.Found[coord.TopicSettings] // nil for brokers, like topic
	topic    *coord.Found[coord.Topic]
}

// readNodes reads the nodes of the items without an error. The result is parallel to items.
func (m *Manager) readNodes(ctx context.Context, items []*Alteration) (out []*configNode, err error) {
	for some := range slices.Chunk(items, coord.NamesPerRead) {
		nodes, err := m.readNodesTogether(ctx, some)
		if err != nil {
			return nil, err
		}
		out = append(out, nodes...)
	}
	return out, nil
}

func (m *Manager) readNodesTogether(ctx context.Context, items []*Alteration) ([]*configNode, error) {
	out := make([]*configNode, len(items))
	var reads coord.Reads
	for i, a := range items {
		if a.Err.Failed() {
			continue
		}
		out[i] = &configNode{Entity: a.Entity}
		switch {
		case a.Kind != coord.TopicConfigs:
			out[i].kafkas = a.read(&reads)
		case cluster.ValidateTopicName(a.Name) != nil: // it must not become a path
			out[i].noTopic = true
		default:
			out[i].kafkas, out[i].topic, out[i].own = a.read(&reads), reads.Topic(a.Name), reads.TopicSettings(a.Name)
		}
	}
	if err := reads.Do(ctx, m.Store); err != nil {
		return nil, err
	}
	for _, n := range out {
		if n != nil && n.kafkas != nil {
			if err := n.settle(); err != nil {
				return nil, err
			}
			if n.noTopic {
				*n = configNode{Entity: n.Entity, noTopic: true} // frees the nodes
			}
		}
	}
	return out, nil
}

// settle sets the settings from the nodes that were read.
func (n *configNode) settle() (err error) {
	if n.kafkas.Malformed {
		return n.kafkas.Err
	}
	n.settings = n.kafkas.Value
	if n.topic == nil {
		return nil
	}
	if !n.topic.WasRead() {
		n.noTopic = !n.topic.Exists()
		return nil
	}
	if n.topic.Malformed {
		return n.topic.Err
	}
	n.settings, err = coord.SettingsOf(n.topic.Value.ID, n.kafkas, n.own)
	return err
}

// altered validates the changes and returns the new settings.
func (m *Manager) altered(a *Alteration, n *configNode) (map[string]string, cluster.APIError) {
	if n.noTopic {
		return nil, cluster.Errorf(cluster.UnknownTopicOrPartition, "The topic '%s' does not exist.", a.Name)
	}
	var settings map[string]string
	var err *config.Error
	isTopic, isOne := a.Kind == coord.TopicConfigs, a.Name != coord.DefaultEntity
	switch {
	case isTopic:
		settings, err = m.alteredTopic(a, n)
	case a.Replace:
		settings, err = m.Config.ValidateBroker(wholeSet(a.Changes), isOne)
	default:
		settings, err = m.Config.AlterBroker(n.settings, a.Changes, isOne)
	}
	switch {
	case err == nil && isTopic:
		config.DropPassedProtectionEnd(settings, a.Effective(n.settings), time.Now())
		e := internaltopic.Check(a.Name, internaltopic.Settings{Before: n.settings, After: settings}, m.HasRegistry)
		if e.Failed() || a.IsUndo {
			return settings, e
		}
		return m.Config.ObeyRetentionRule(a.Name, n.settings, settings, config.ExistingTopic)
	case err == nil:
		return settings, cluster.APIError{}
	case m.Config.Broker().ZooKeeper.Connect == "":
		return nil, cluster.APIError{Code: err.Code, Message: cmp.Or(err.Kafka4Message, err.Message)}
	case isTopic && err.Code == cluster.InvalidConfig && strings.HasPrefix(err.Message, "Invalid value "):
		// Kafka on ZooKeeper: a ConfigException gets this prefix, other exceptions do not.
		resource := fmt.Sprintf("ConfigResource(type=TOPIC, name='%s')", a.Name)
		return nil, cluster.Errorf(err.Code, "Invalid config value for resource %s: %s", resource, err.Message)
	default:
		return nil, cluster.APIError{Code: err.Code, Message: err.Message}
	}
}

// alteredTopic checks the sizes twice: before the values are parsed, and after lists have grown.
func (m *Manager) alteredTopic(a *Alteration, n *configNode) (map[string]string, *config.Error) {
	partitions := len(n.topic.Value.Partitions)
	if err := config.CheckTopicSizes(config.ValuesOf(a.Changes), n.settings, partitions); err != nil {
		return nil, err
	}
	if a.Replace {
		return m.Config.ValidateTopic(withOwnSettings(wholeSet(a.Changes), n.settings))
	}
	settings, err := m.Config.AlterTopic(n.settings, a.Effective(n.settings))
	if err != nil {
		return nil, err
	}
	return settings, config.CheckTopicSizes(settings, n.settings, partitions)
}

// withOwnSettings adds the present settings that only klamm knows, unless the new set has them. A client that replaces
// all settings of a topic may not know deletion.protection, and must not remove it by accident.
func withOwnSettings(set map[string]*string, present map[string]string) map[string]*string {
	_, own := config.SplitTopic(present)
	for k, v := range own {
		if _, given := set[k]; !given {
			set[k] = &v
		}
	}
	return set
}

func wholeSet(changes []config.Change) map[string]*string {
	out := make(map[string]*string, len(changes))
	for _, c := range changes {
		out[c.Name] = c.Value
	}
	return out
}

// writes returns the writes that replace the settings and announce the change. A topic must still exist, so that no
// settings outlive it.
func (n *configNode) writes(settings map[string]string) []coord.Op {
	if n.Kind != coord.TopicConfigs {
		return []coord.Op{n.write(settings), n.changed()}
	}
	kafkas, own := config.SplitTopic(settings)
	ops := []coord.Op{coord.Check(coord.TopicPath(n.Name), coord.AnyVersion), n.write(kafkas), n.changed()}
	return append(ops, topics.OwnSettingsWrites(n.Name, n.topic.Value.ID, own, n.own)...)
}

// write returns the write of Kafka's node.
func (n *configNode) write(settings map[string]string) coord.Op {
	if n.kafkas.WasRead() {
		return coord.Set(n.path(), coord.EncodeConfig(settings), n.kafkas.Stat.Version)
	}
	return coord.Create(n.path(), coord.EncodeConfig(settings))
}
