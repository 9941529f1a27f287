package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"klamm/internal/base/lazy"
	"klamm/internal/protocol/cluster"
)

// Dynamic holds the present configuration. Settings of this broker override those of all brokers, which override the
// broker's file. Topics and groups have their own. Reads take no lock. The Apply methods are safe for concurrent use,
// but the functions of OnTopic and OnBroker see changes in order only if one goroutine makes all calls.
type Dynamic struct {
	id        cluster.BrokerID
	onlyKlamm func() bool // see FollowCluster; nil for Kafka's defaults
	current   atomic.Pointer[brokerState]
	described atomic.Pointer[describedState]
	topics    sync.Map // topic to *LogConfig, of topics with settings of their own
	groups    sync.Map // id to *Group, likewise

	subscriptions atomic.Pointer[map[string]*Subscription] // by name; mu orders its writers
	topicRules    topicRules

	mu struct {
		sync.Mutex
		onTopic  []func(topic string, now *LogConfig)
		onBroker []func(changed []string, now *Broker)
		check    []func(now, next *Broker) error
	}
}

// brokerState is an immutable snapshot of the settings of brokers.
type brokerState struct {
	static           *Broker
	all              map[string]string // cluster-wide
	mine             map[string]string // of this broker
	held             bool              // see HoldDefaults
	peers            Peers
	liftsFutureLimit bool
	effective        *Broker

	storedAll, storedMine map[string]string // all and mine, with the settings that klamm cannot apply
}

// NewDynamic returns a Dynamic with the settings of the file.
func NewDynamic(static *Broker) *Dynamic {
	d := &Dynamic{id: static.ID}
	d.current.Store(&brokerState{static: static, effective: static})
	return d
}

// Broker returns the effective configuration of this broker. Keys that cannot change at run time are as in the file.
func (d *Dynamic) Broker() *Broker { return d.current.Load().effective }

// StoredBrokerSettings returns the settings of this broker that come from the store.
func (d *Dynamic) StoredBrokerSettings() map[string]string {
	s, out := d.current.Load(), map[string]string{}
	maps.Copy(out, s.all)
	maps.Copy(out, s.mine)
	return out
}

// LogConfig returns the effective configuration of a topic.
func (d *Dynamic) LogConfig(topic string) *LogConfig {
	if c, ok := d.topics.Load(topic); ok {
		return c.(*LogConfig)
	}
	return d.Broker().logDefaultsOf(topic)
}

// TopicOverrides returns the topic's own settings, or nil if it has none. The caller must not change them.
func (d *Dynamic) TopicOverrides(topic string) map[string]string { return d.LogConfig(topic).Overrides }

// OnTopic adds a function that is called after the settings of a topic have changed. The goroutine that applied them
// calls it, without locks.
func (d *Dynamic) OnTopic(fn func(topic string, now *LogConfig)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.onTopic = append(d.mu.onTopic, fn)
}

// OnBroker adds a function that is called after broker settings have changed. It gets the sorted names of the keys with
// a new effective value. Effective configurations of topics may have changed, too; OnTopic does not report that.
func (d *Dynamic) OnBroker(fn func(changed []string, now *Broker)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.onBroker = append(d.mu.onBroker, fn)
}

// CheckBroker adds a function that checks changes of broker settings before they are stored. If it returns an error,
// the change is refused.
func (d *Dynamic) CheckBroker(fn func(now, next *Broker) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.check = append(d.mu.check, fn)
}

// ApplyTopic replaces the topic's own settings. After its deletion, overrides is empty.
func (d *Dynamic) ApplyTopic(topic string, overrides map[string]string) {
	d.mu.Lock()
	var now *LogConfig
	if len(overrides) == 0 {
		d.topics.Delete(topic)
		now = d.Broker().logDefaultsOf(topic)
	} else {
		now = d.Broker().logConfigOf(topic, maps.Clone(overrides))
		d.topics.Store(topic, now)
	}
	listeners := slices.Clone(d.mu.onTopic)
	d.mu.Unlock()
	for _, fn := range listeners {
		fn(topic, now)
	}
}

// HoldTopic is called instead of ApplyTopic if the topic's own settings are unknown, or may be earlier ones. Until the
// next ApplyTopic no record of the topic is deleted or compacted: it may keep its records longer than others, or be
// compacted instead of cleaned by age. HoldTopic reports whether that is new.
func (d *Dynamic) HoldTopic(topic string, overrides map[string]string) bool {
	d.mu.Lock()
	before := d.LogConfig(topic).held
	now := held(d.Broker().logConfigOf(topic, maps.Clone(overrides)))
	d.topics.Store(topic, now)
	listeners := slices.Clone(d.mu.onTopic)
	d.mu.Unlock()
	for _, fn := range listeners {
		fn(topic, now)
	}
	return !before
}

// Held reports whether the configuration comes from HoldTopic.
func (c *LogConfig) Held() bool { return c.held }

// HeldTopics returns the topics whose configuration comes from HoldTopic, sorted.
func (d *Dynamic) HeldTopics() (out []string) {
	d.topics.Range(func(topic, c any) bool {
		if c.(*LogConfig).held {
			out = append(out, topic.(string))
		}
		return true
	})
	slices.Sort(out)
	return out
}

// TopicsWithSettings returns the configuration of all topics with settings of their own, or with unknown ones.
func (d *Dynamic) TopicsWithSettings() map[string]*LogConfig {
	out := map[string]*LogConfig{}
	d.topics.Range(func(topic, c any) bool {
		out[topic.(string)] = c.(*LogConfig)
		return true
	})
	return out
}

func held(of *LogConfig) *LogConfig {
	c := *of
	c.Delete, c.Compact, c.held = false, false, true
	return &c
}

// ApplyBroker replaces the settings of this broker with those in the store. It skips settings that are not valid, and
// returns a warning for each: a broker of another version may have stored them.
func (d *Dynamic) ApplyBroker(stored map[string]string) []Warning {
	overrides, warnings := d.decodePasswords(stored)
	return append(warnings, d.applyBroker(func(s *brokerState) { s.mine, s.storedMine = overrides, overrides })...)
}

// ApplyClusterDefault replaces the settings of all brokers, like ApplyBroker.
func (d *Dynamic) ApplyClusterDefault(overrides map[string]string) []Warning {
	return d.applyBroker(func(s *brokerState) { s.all, s.storedAll = overrides, overrides })
}

// HoldDefaults sets whether stored settings of brokers are unknown. They may keep records longer than the file does.
// So while they are unknown, no record is deleted or compacted, and the file cannot allow unclean elections.
func (d *Dynamic) HoldDefaults(hold bool) {
	d.applyBroker(func(s *brokerState) { s.held = hold })
}

// DefaultsHeld returns the last value of HoldDefaults.
func (d *Dynamic) DefaultsHeld() bool { return d.current.Load().held }

// WasApplied reports whether ApplyBroker or ApplyClusterDefault has applied the valid settings, given its warnings. It
// applies none if they contradict each other or the file.
func WasApplied(warnings []Warning) bool {
	return !slices.ContainsFunc(warnings, func(w Warning) bool { return strings.HasPrefix(w.Message, notApplied) })
}

const notApplied = "dynamic broker settings are not applied: "

func (d *Dynamic) applyBroker(set func(*brokerState)) []Warning {
	d.mu.Lock()
	next := *d.current.Load()
	before := next.effective
	set(&next)
	var warnings, more []Warning
	next.all, warnings = usable(next.all, false)
	next.mine, more = usable(next.mine, true)
	effective, faults := next.overlay()
	if faults != nil {
		d.mu.Unlock()
		return append(warnings, append(more, Warning{"", notApplied + faults.Error()})...)
	}
	next.effective = effective
	d.current.Store(&next)
	d.topics.Range(func(topic, c any) bool {
		next := effective.logConfigOf(topic.(string), c.(*LogConfig).Overrides)
		if c.(*LogConfig).held {
			next = held(next)
		}
		d.topics.Store(topic, next)
		return true
	})
	listeners := slices.Clone(d.mu.onBroker)
	d.mu.Unlock()
	if changed := differences(before, effective); len(changed) > 0 {
		for _, fn := range listeners {
			fn(changed, effective)
		}
	}
	return append(warnings, more...)
}

// usable returns the settings that can be applied at run time.
func usable(overrides map[string]string, perBroker bool) (map[string]string, []Warning) {
	out := map[string]string{}
	var warnings []Warning
	for _, k := range slices.Sorted(maps.Keys(overrides)) {
		if err := validateDynamic(map[string]string{k: overrides[k]}, perBroker); err != nil {
			warnings = append(warnings, Warning{k, fmt.Sprintf("dynamic broker setting %s is not applied: %s", k, err.Message)})
			continue
		}
		out[k] = overrides[k]
	}
	return out, warnings
}

// overlay computes the effective configuration: a key set dynamically also hides its synonyms in the layers below.
func (s *brokerState) overlay() (*Broker, *Faults) {
	set := s.static.Explicit()
	for _, layer := range []map[string]string{s.all, s.mine} {
		for k, v := range layer {
			if !listenerKey().MatchString(k) { // the other listeners still need the general key
				for _, other := range brokerSynonyms(k) {
					delete(set, other)
				}
			}
			set[k] = v
		}
	}
	b, faults := newBroker(set)
	if faults != nil {
		return nil, faults
	}
	b.ClusterID, b.ID = s.static.ClusterID, s.static.ID
	b.AdvertisedListeners = s.static.AdvertisedListeners
	b.explicit = set
	if s.liftsFutureLimit {
		b.liftFutureLimit()
	}
	b.keepFor(s.peers, sharedIn(s.all))
	if s.held {
		b.defaultsHeld, b.UncleanLeaderElectionEnable = true, false
		b.setLogDefaults()
	}
	return b, nil
}

// differences returns the keys with different effective values.
func differences(a, b *Broker) []string {
	out := keptDifferences(a, b)
	for _, list := range [][]*Definition{brokerDefinitions, throttleKeys} {
		for _, d := range list {
			va, okA := a.Get(d.Name)
			vb, okB := b.Get(d.Name)
			if va != vb || okA != okB {
				out = append(out, d.Name)
			}
		}
	}
	if a.LogDefaults.hasDefaultMinISR != b.LogDefaults.hasDefaultMinISR { // a 1 that is set lowers the default
		out = append(out, MinISRKey)
	}
	if a.defaultsHeld != b.defaultsHeld {
		out = append(out, "log.cleanup.policy", "unclean.leader.election.enable")
	}
	for k := range a.explicit {
		if listenerKey().MatchString(k) && a.explicit[k] != b.explicit[k] {
			out = append(out, k)
		}
	}
	for k := range b.explicit {
		if _, known := a.explicit[k]; !known && listenerKey().MatchString(k) {
			out = append(out, k)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// synonymGroups are broker keys with the same meaning, by precedence (Kafka: DynamicBrokerConfig.brokerConfigSynonyms).
var synonymGroups = [][]string{
	{"log.roll.ms", "log.roll.hours"},
	{"log.roll.jitter.ms", "log.roll.jitter.hours"},
	{"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
}

// brokerSynonyms returns the keys that can set the value of the named one, by precedence. It is one of them.
func brokerSynonyms(name string) []string {
	if name == "log.flush.interval.ms" {
		return []string{name, "log.flush.scheduler.interval.ms"}
	}
	for _, g := range synonymGroups {
		if slices.Contains(g, name) {
			return g
		}
	}
	if m := listenerKey().FindStringSubmatch(name); m != nil {
		return []string{name, m[1]}
	}
	return []string{name}
}

// fixedAtStart are keys that Kafka can change while it runs, but klamm cannot. DescribeConfigs returns them as
// read-only.
var fixedAtStart = lazy.Regexp(`^(listeners|advertised\.listeners|listener\.security\.protocol\.map|principal\.builder\.class|metric\.reporters|sasl\..*|ssl\..*)$`)

// ofOtherMechanisms are keys that klamm only reads at the start, or not at all, because its brokers do not log in with
// GSSAPI and OAUTHBEARER. They may be set while the broker runs, for a Kafka broker that replaces it.
var ofOtherMechanisms = lazy.Regexp(`^sasl\.(kerberos|login\.refresh)\.`)

// isFixed reports whether a key, one listener's or the general one, is fixed at start. Key and trust stores of a
// listener are not.
func isFixed(name string, def *Definition) bool {
	return fixedAtStart().MatchString(def.Name) && !ofOtherMechanisms().MatchString(def.Name) && !(def.Name != name && listenerOnly[def.Name])
}
