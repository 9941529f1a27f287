package settings

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/quota"
	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/users"
)

// FollowerOptions are the parts that a Follower works with. All fields are required.
type FollowerOptions struct {
	Log      *slog.Logger
	BrokerID cluster.BrokerID
	Store    coord.Store

	Config      *config.Dynamic // takes the settings of topics, groups and brokers
	Quotas      *quota.Clients
	Connections *quota.Connections
	Users       *users.Store // takes the SCRAM credentials
}

// Follower applies the settings in the store to this broker: all of them at start, single ones after a change
// notification, and the settings of topics that are new to this broker (Kafka: DynamicConfigManager and the config
// handlers). It is safe for concurrent use.
//
// Locks: applyMu serialises applying, so that an earlier read never replaces a later one. It is not held while reading
// the store. The listeners of config.Dynamic run while it is held and must not call the Follower.
type Follower struct {
	o FollowerOptions

	applyMu sync.Mutex
	applied map[string]appliedNode       // by path
	applies uint64                       // counts the nodes that were applied, to order them with the reads
	reading int                          // reads that are running
	absent  []string                     // paths in applied that may have no node
	refused map[Entity]bool              // entities that the store refused to return at the last read
	doubted Retentions                   // see Doubt
	brokers map[Entity]bool              // whether the settings of this broker, and of all brokers, were ever applied
	others  map[Entity]map[string]string // the settings of other brokers
	named   []string                     // see nameShortfallsLocked
}

// appliedNode is the last applied state of a node.
type appliedNode struct {
	entity Entity
	mzxid  int64  // change id; 0 if the node was absent
	at     uint64 // the value of applies at that time
}

// readBackoff is the pause between two attempts to read settings that a request needs.
const readBackoff = 100 * time.Millisecond

// refusedPause is the pause between two attempts to read settings that the store refused to return.
const refusedPause = 30 * time.Second

// NewFollower returns a Follower. It has no goroutine of its own.
func NewFollower(o FollowerOptions) *Follower {
	return &Follower{o: o, applied: map[string]appliedNode{}, refused: map[Entity]bool{}, doubted: Retentions{},
		brokers: map[Entity]bool{}, others: map[Entity]map[string]string{}}
}

// Run reads the settings again that the store refused to return, and those of brokers that were never applied, until
// ctx ends. No notification may follow their repair.
func (f *Follower) Run(ctx context.Context) error {
	for wait.Sleep(ctx, refusedPause) {
		f.applyMu.Lock()
		again := slices.AppendSeq(append(f.unknownBrokersLocked(), f.unknownPeers()...), maps.Keys(f.refused))
		f.applyMu.Unlock()
		if len(again) == 0 {
			continue
		}
		if refused, err := f.readOnce(ctx, again); refused != nil || err != nil {
			f.o.Log.Debug("cannot read settings in the metadata store, retrying", "err", errors.Join(refused, err))
		}
	}
	return nil
}

// HandleChange reads and applies the entity in a change notification. It is the handler for coord/notify on
// coord.ConfigChangesPath. It returns an error if the notification is malformed or the store cannot be read.
func (f *Follower) HandleChange(ctx context.Context, notification []byte) error {
	path, err := coord.DecodeConfigChange(notification)
	if err != nil {
		return err
	}
	return f.follow(ctx, path)
}

// follow applies the entity of a path such as "topics/T", "brokers/1" or "brokers/<default>".
func (f *Follower) follow(ctx context.Context, entityPath string) error {
	kind, name, ok := strings.Cut(entityPath, "/")
	e := Entity{kind, name}
	switch {
	case !ok:
		return fmt.Errorf("config change of %q: no entity", entityPath)
	case kind == coord.TopicConfigs && cluster.ValidateTopicName(name) != nil:
		return fmt.Errorf("config change of %q: not a topic name", entityPath)
	case kind == coord.ClientConfigs, kind == coord.UserConfigs, kind == coord.IPConfigs:
		if _, err := ownerOf(e); err != nil {
			return fmt.Errorf("config change of %q: %w", entityPath, err)
		}
	case isNamedKind(kind) && (name == "" || strings.Contains(name, "/")):
		return fmt.Errorf("config change of %q: not the name of a group, subscription or rule", entityPath)
	case f.isOtherBroker(e):
	case kind != coord.TopicConfigs && !isNamedKind(kind) && e != Broker("") && e != f.thisBroker():
		return nil
	}
	unreadable, err := f.readOnce(ctx, []Entity{e})
	return errors.Join(err, unreadable)
}

func (f *Follower) thisBroker() Entity { return brokerEntity(f.o.BrokerID) }

// LoadAll reads and applies the settings of all topics and groups, of this broker and of all brokers, all quotas,
// credentials, subscriptions and rules for topics.
func (f *Follower) LoadAll(ctx context.Context) error {
	if err := f.ReadBroker(ctx); err != nil {
		return err
	}
	topics, err := coord.List(ctx, f.o.Store, coord.ConfigTypePath(coord.TopicConfigs))
	if err != nil {
		return fmt.Errorf("list topic configs: %w", err)
	}
	if err := f.read(ctx, topicEntities(topics)); err != nil {
		return err
	}
	owners, err := listQuotaEntities(ctx, f.o.Store)
	if err != nil {
		return err
	}
	for _, kind := range namedKinds {
		entities, err := listNamed(ctx, f.o.Store, kind)
		if err != nil {
			return fmt.Errorf("list the configs of %s: %w", kind, err)
		}
		owners = append(owners, entities...)
	}
	return f.read(ctx, append(owners, f.unlisted(topics, owners)...))
}

// unlisted returns the entities with settings here that the store did not list. It lacks them if it was restored to an
// earlier state.
func (f *Follower) unlisted(topics []string, owners []Entity) (out []Entity) {
	listed := map[Entity]bool{Broker(""): true, f.thisBroker(): true}
	for _, e := range append(topicEntities(topics), owners...) {
		listed[e] = true
	}
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	for _, node := range f.applied {
		if node.mzxid != 0 && !listed[node.entity] {
			out = append(out, node.entity)
		}
	}
	return out
}

// ReadBroker reads and applies the settings of this broker, of all brokers and of its peers.
func (f *Follower) ReadBroker(ctx context.Context) error {
	return f.read(ctx, append([]Entity{Broker(""), f.thisBroker()}, brokerEntities(f.o.Config.Peers())...))
}

// ReadTopics reads and applies the settings of topics. It retries until the store answers, and returns an error only if
// the context ended.
func (f *Follower) ReadTopics(ctx context.Context, names []string) error {
	for {
		err := f.read(ctx, topicEntities(names))
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		f.o.Log.Warn("cannot read the settings of topics that are new to this broker, retrying", "err", err)
		wait.Sleep(ctx, readBackoff)
	}
}

// Reload reads and applies the settings of topics and brokers, without waiting for a notification.
func (f *Follower) Reload(ctx context.Context, entities []Entity) error {
	return f.read(ctx, slices.DeleteFunc(entities, func(e Entity) bool {
		return e.Kind == coord.BrokerConfigs && e != Broker("") && e != f.thisBroker() && !f.isOtherBroker(e)
	}))
}

// ForgetTopic drops the settings of a deleted topic.
func (f *Follower) ForgetTopic(name string) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	f.noteAbsentLocked(Topic(name))
	delete(f.doubted, name)
	f.o.Config.ApplyTopic(name, nil)
}

func topicEntities(topics []string) []Entity {
	out := make([]Entity, len(topics))
	for i, t := range topics {
		out[i] = Topic(t)
	}
	return out
}

// read reads and applies entities. If the store refuses to read one, read logs it and keeps its former settings.
func (f *Follower) read(ctx context.Context, entities []Entity) error {
	unreadable, err := f.readOnce(ctx, entities)
	if unreadable != nil {
		f.o.Log.Error("no permission to read settings in the metadata store, using the last known ones", "err", unreadable)
	}
	return err
}

// readOnce reads and applies entities. unreadable lists the entities that the store refuses to read.
func (f *Follower) readOnce(ctx context.Context, entities []Entity) (unreadable, err error) {
	for len(entities) > 0 {
		var reads coord.Reads
		nodes := make([]*coord.Found[map[string]string], len(entities))
		for i, e := range entities {
			nodes[i] = e.read(&reads)
		}
		f.applyMu.Lock()
		began := f.applies
		f.reading++
		f.applyMu.Unlock()
		err := reads.Do(ctx, f.o.Store)
		var again []Entity
		f.applyMu.Lock()
		for i, n := range nodes {
			if err == nil {
				delete(f.refused, entities[i])
			}
			switch {
			case err != nil:
			case n.Exists() && !n.WasRead():
				f.refused[entities[i]] = true
				f.holdLocked(entities[i])
				unreadable = errors.Join(unreadable, fmt.Errorf("read %s: %w", n.Path, n.Err))
			case f.overtakenLocked(n, began):
				again = append(again, entities[i])
			default:
				f.applyLocked(entities[i], n, began)
			}
		}
		f.endReadLocked()
		f.applyMu.Unlock()
		if err != nil {
			return unreadable, fmt.Errorf("read %s configs: %w", entities[0].Kind, err)
		}
		entities = again
	}
	return unreadable, nil
}

// overtakenLocked reports whether another read of the node was applied since this one began and their order is unknown.
// Change ids order two reads that found a node. An absent node has no change id, so the node must be read again.
func (f *Follower) overtakenLocked(node *coord.Found[map[string]string], began uint64) bool {
	last := f.applied[node.Path]
	return last.at > began && node.Exists() != (last.mzxid != 0)
}

// endReadLocked forgets the absent nodes once no running read can have begun before they were found absent.
func (f *Follower) endReadLocked() {
	if f.reading--; f.reading > 0 {
		return
	}
	for _, path := range f.absent {
		if f.applied[path].mzxid == 0 {
			delete(f.applied, path)
		}
	}
	f.absent = f.absent[:0]
}

// noteAbsentLocked records that a node is absent, for as long as reads are running.
func (f *Follower) noteAbsentLocked(e Entity) {
	path := e.path()
	f.applies++
	f.applied[path] = appliedNode{entity: e, at: f.applies}
	f.absent = append(f.absent, path)
	if f.reading == 0 {
		f.reading++
		f.endReadLocked()
	}
}

// applyLocked applies a node unless this or a later state of it was applied before. began is the value of applies when
// the read began. A read that began after the later state was applied would have found that one, unless the store was
// restored to an earlier state. If the node is malformed, applyLocked logs an error and keeps the former settings.
func (f *Follower) applyLocked(e Entity, node *coord.Found[map[string]string], began uint64) {
	settings, wentBack := node.Value, false
	if node.Exists() {
		last := f.applied[node.Path]
		wentBack = node.Stat.Mzxid < last.mzxid
		if mzxid := node.Stat.Mzxid; mzxid == last.mzxid || mzxid < last.mzxid && last.at > began {
			return
		}
		if node.Err != nil {
			f.o.Log.Error("cannot decode settings in the metadata store, using the last known ones. Repair the node", "path", node.Path, "err", node.Err)
			f.holdLocked(e)
			return
		}
		f.applies++
		f.applied[node.Path] = appliedNode{e, node.Stat.Mzxid, f.applies}
	} else {
		f.noteAbsentLocked(e)
	}
	var warnings []config.Warning
	switch {
	case e.Kind == coord.TopicConfigs && wentBack && !maps.Equal(retentionOf(settings), retentionOf(f.o.Config.TopicOverrides(e.Name))):
		f.doubtLocked(e.Name, settings)
	case e.Kind == coord.TopicConfigs:
		delete(f.doubted, e.Name)
		f.o.Config.ApplyTopic(e.Name, settings)
	case f.isOtherBroker(e):
		f.others[e] = settings
		f.applyPeersLocked(f.o.Config.Peers())
		return
	case e == Broker(""):
		warnings = f.o.Config.ApplyClusterDefault(settings)
	case e.Kind == coord.BrokerConfigs:
		warnings = f.o.Config.ApplyBroker(settings)
	case isNamedKind(e.Kind):
		warnings = f.applyNamed(e, settings)
	default:
		if err := f.applyQuotas(e, settings); err != nil {
			warnings = append(warnings, config.Warning{Message: err.Error()})
		}
		if err := f.applyCredentials(e, settings); err != nil {
			warnings = append(warnings, config.Warning{Message: err.Error()})
		}
	}
	if e.Kind == coord.TopicConfigs || e.Kind == coord.BrokerConfigs {
		f.nameShortfallsLocked(e, settings)
	}
	if e.Kind == coord.BrokerConfigs {
		f.noteBrokerLocked(e, config.WasApplied(warnings))
	}
	for _, w := range warnings {
		f.o.Log.Warn("ignoring an invalid setting in the metadata store", "entity", e.String(), "key", w.Key, "err", w.Message)
	}
}

// nameShortfallsLocked logs the settings that do less than in Kafka. It names each key once, because thousands of
// topics may have it.
func (f *Follower) nameShortfallsLocked(e Entity, settings map[string]string) {
	for key := range settings {
		if less := config.Shortfall(key); less != "" && !slices.Contains(f.named, key) {
			f.named = append(f.named, key)
			f.o.Log.Warn("a stored setting "+less, "entity", e.String(), "key", key)
		}
	}
}

// holdLocked keeps the records that depend on settings which cannot be read and were not read before.
func (f *Follower) holdLocked(e Entity) {
	if e.Kind == coord.BrokerConfigs && !f.isOtherBroker(e) {
		f.noteBrokerLocked(e, false)
	}
	if e.Kind != coord.TopicConfigs || f.applied[e.path()].mzxid != 0 {
		return
	}
	if f.o.Config.HoldTopic(e.Name, nil) {
		f.o.Log.Warn("cannot read the settings of a topic, keeping all its records until they can be read", "topic", e.Name)
	}
}

// noteBrokerLocked notes an attempt to apply settings of brokers. It keeps all records while some were never applied.
func (f *Follower) noteBrokerLocked(e Entity, applied bool) {
	if f.brokers[e] = f.brokers[e] || applied; !f.brokers[e] {
		delete(f.applied, e.path()) // the same settings may be valid after the other node was applied
	}
	hold := len(f.unknownBrokersLocked()) > 0
	if hold == f.o.Config.DefaultsHeld() {
		return
	}
	if f.o.Config.HoldDefaults(hold); hold {
		f.o.Log.Warn("cannot use the stored settings of brokers, keeping all records and topics until the settings are repaired", "path", e.path())
	}
}

func (f *Follower) unknownBrokersLocked() (out []Entity) {
	for e, applied := range f.brokers {
		if !applied {
			out = append(out, e)
		}
	}
	return out
}

// applyCredentials applies the SCRAM credentials of a user.
func (f *Follower) applyCredentials(e Entity, settings map[string]string) error {
	if e.Kind != coord.UserConfigs || e.Name == coord.DefaultEntity || strings.Contains(e.Name, "/") {
		return nil
	}
	user, err := coord.DesanitizeEntity(e.Name)
	if err != nil {
		return err
	}
	return f.o.Users.Apply(user, settings)
}

// applyQuotas applies the quotas of a user, client id or address. It ignores other settings, such as credentials.
func (f *Follower) applyQuotas(e Entity, settings map[string]string) error {
	owner, err := ownerOf(e)
	if err != nil {
		return err
	}
	if owner.isAddress() {
		return f.applyConnectionRate(owner.IP, settings)
	}
	rates := map[quota.Kind]float64{}
	var faults []error
	for key, text := range settings {
		if k, ok := quota.KindOfKey(key); ok {
			v, err := quotaValue(key, text)
			if err != nil {
				faults = append(faults, err)
				continue
			}
			rates[k] = v
		}
	}
	f.o.Quotas.SetEntity(owner.Entity, rates)
	return errors.Join(faults...)
}

func (f *Follower) applyConnectionRate(ip quota.Part, settings map[string]string) error {
	text, ok := settings[quota.ConnectionRateKey]
	if !ok {
		f.o.Connections.SetIP(ip, 0, false)
		return nil
	}
	v, err := quotaValue(quota.ConnectionRateKey, text)
	f.o.Connections.SetIP(ip, v, err == nil)
	return err
}
