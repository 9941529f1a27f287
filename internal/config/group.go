package config

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/javatime"
	"klamm/internal/protocol/cluster"
)

// Group has the effective settings of one group, which need not exist. It is shared and must not be changed. A setting
// with the tag broker has that one as its default, and must be within the broker's settings with min and max in their
// names.
type Group struct {
	ConsumerSessionTimeout     time.Duration `key:"consumer.session.timeout.ms" default:"45000" min:"1" broker:"group.consumer.session.timeout.ms" doc:"How long a consumer group waits for a silent member before it removes it."`
	ConsumerHeartbeatInterval  time.Duration `key:"consumer.heartbeat.interval.ms" default:"5000" min:"1" broker:"group.consumer.heartbeat.interval.ms" doc:"Heartbeat interval of the members of a consumer group."`
	ConsumerAssignmentInterval time.Duration `key:"consumer.assignment.interval.ms" default:"1000" min:"0" broker:"group.consumer.assignment.interval.ms" doc:"Shortest time between two assignments of a consumer group."`

	ShareSessionTimeout          time.Duration `key:"share.session.timeout.ms" default:"45000" min:"1" broker:"group.share.session.timeout.ms" doc:"How long a share group waits for a silent member before it removes it."`
	ShareHeartbeatInterval       time.Duration `key:"share.heartbeat.interval.ms" default:"5000" min:"1" broker:"group.share.heartbeat.interval.ms" doc:"Heartbeat interval of the members of a share group."`
	ShareRecordLockDuration      time.Duration `key:"share.record.lock.duration.ms" default:"30000" min:"1000" broker:"group.share.record.lock.duration.ms" doc:"How long a record belongs to the member of a share group that has fetched it."`
	ShareDeliveryCountLimit      int           `key:"share.delivery.count.limit" default:"5" min:"2" broker:"group.share.delivery.count.limit" doc:"Number of deliveries after which a share group skips a record."`
	SharePartitionMaxRecordLocks int           `key:"share.partition.max.record.locks" default:"2000" min:"100" broker:"group.share.partition.max.record.locks" doc:"Maximum number of locked records of a partition in a share group."`
	ShareAutoOffsetReset         OffsetReset   `key:"share.auto.offset.reset" default:"latest" check:"offsetReset" doc:"Where a share group begins in a partition that is new to it: latest, earliest, or an age such as by_duration:PT1H."`
	ShareReadCommitted           bool          `key:"share.isolation.level" default:"read_uncommitted" oneof:"read_committed,read_uncommitted" true:"read_committed" is:"string" doc:"With read_committed, a share group gets only the records of committed transactions, and those outside of transactions."`
	ShareRenewAcknowledgeEnable  bool          `key:"share.renew.acknowledge.enable" default:"true" doc:"Whether members of a share group may renew their locks."`

	StreamsSessionTimeout        time.Duration `key:"streams.session.timeout.ms" default:"45000" min:"1" broker:"group.streams.session.timeout.ms" doc:"How long a streams group waits for a silent member before it removes it."`
	StreamsHeartbeatInterval     time.Duration `key:"streams.heartbeat.interval.ms" default:"5000" min:"1" broker:"group.streams.heartbeat.interval.ms" doc:"Heartbeat interval of the members of a streams group."`
	StreamsAssignmentInterval    time.Duration `key:"streams.assignment.interval.ms" default:"1000" min:"0" broker:"group.streams.assignment.interval.ms" doc:"Shortest time between two assignments of a streams group."`
	StreamsInitialDelay          time.Duration `key:"streams.initial.rebalance.delay.ms" default:"3000" min:"0" broker:"group.streams.initial.rebalance.delay.ms" doc:"How long the first assignment of an empty streams group waits for more members."`
	StreamsStandbys              int           `key:"streams.num.standby.replicas" default:"0" min:"0" broker:"group.streams.num.standby.replicas" doc:"Number of standbys of each task with state. A streams group ignores the application's num.standby.replicas."`
	StreamsRequiredTags          []string      `key:"streams.rack.aware.assignment.tags" default:"" check:"distinctWords" broker:"group.streams.rack.aware.assignment.tags" is:"low" doc:"Client tags that the members of a streams group are reminded to set. As in Kafka 4.4, the assignor does not use them."`
	StreamsTaskOffsetInterval    time.Duration `key:"streams.task.offset.interval.ms" default:"60000" min:"1" broker:"group.streams.task.offset.interval.ms" is:"internal" doc:"How often the members of a streams group report the offsets of their state."`
	StreamsAcceptableRecoveryLag int64         `key:"streams.acceptable.recovery.lag" default:"10000" min:"0" is:"internal" doc:"Lag in records up to which the members of a streams group count a copy of state as caught up."`

	DeadLetterTopic        string `key:"errors.deadletterqueue.topic.name" default:"" doc:"Topic for the records that a share group rejects or that use up their deliveries."`
	DeadLettersCopyRecords bool   `key:"errors.deadletterqueue.copy.record.enable" default:"false" doc:"Whether dead letters have the key and value of their record, besides the headers that locate it."`

	values map[string]any
}

// OffsetReset tells where a share group begins. The zero value is the end of the partition.
type OffsetReset struct {
	Earliest   bool
	ByDuration bool // at the first record that is at most Duration old
	Duration   time.Duration
}

// parseOffsetReset follows Kafka's ShareGroupAutoOffsetResetStrategy.
func parseOffsetReset(text string) (OffsetReset, bool) {
	if age, found := strings.CutPrefix(text, "by_duration:"); found {
		ms, ok := javatime.ParseDuration(age)
		return OffsetReset{ByDuration: true, Duration: time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond}, ok && ms >= 0
	}
	return OffsetReset{Earliest: text == "earliest"}, text == "earliest" || text == "latest"
}

func offsetReset(name string, v any) (string, string) {
	if _, ok := parseOffsetReset(v.(string)); !ok {
		return v.(string), "Invalid value `" + v.(string) + "` for configuration " + name +
			". The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS.>'."
	}
	return "", ""
}

func distinctWords(_ string, v any) (string, string) {
	words := v.([]string)
	if slices.Contains(words, "") || len(slices.Compact(slices.Sorted(slices.Values(words)))) < len(words) {
		return strings.Join(words, ","), "The entries must be distinct, and none may be empty."
	}
	return "", ""
}

// As in Kafka, the key has no default, and is described with the assignor in use.
const streamsAssignorKey, streamsAssignor = "streams.assignor.name", "sticky"

var groupSettings, groupFields = declared[Group]()

// groupDefinitions are the keys of groups, sorted by name.
var groupDefinitions = byName(append([]*Definition{
	def("share.assignment.interval.ms", Int, "1000", Medium, atLeast(0), "Has no effect: klamm assigns the partitions of a share group at once."),
	{Name: streamsAssignorKey, Type: String, Importance: Medium, Doc: "Assignor of a streams group. The only one is sticky."},
	internal(def("streams.num.warmup.replicas", Int, "2", Medium, atLeast(0), "Has no effect: streams groups have no warm-up tasks.")),
	internal(def("streams.assignor.offload.enable", Boolean, "true", Medium, nil, "Has no effect: klamm assigns the tasks of a streams group within a heartbeat.")),
}, groupSettings...))

var groupIndex = indexByName(groupDefinitions)

// GroupKeys returns the keys of groups sorted by name. The caller must not change them.
func GroupKeys() []*Definition { return groupDefinitions }

// LookupGroup finds a key of groups.
func LookupGroup(name string) (*Definition, bool) {
	d, ok := groupIndex[name]
	return d, ok
}

// limitKeys returns the broker's keys for the smallest and the largest value of a group's key that has a default there.
func limitKeys(d *Definition) (least, most string) {
	kind, rest, _ := strings.Cut(d.Name, ".")
	rest = strings.TrimPrefix(rest, "num.")
	return "group." + kind + ".min." + rest, "group." + kind + ".max." + rest
}

// clamp returns the allowed value that is nearest to v, and the limits. These always admit the broker's own value.
func (b *Broker) clamp(d *Definition, v any) (nearest any, least, most int64) {
	number, isNumber := v.(int64)
	if len(d.brokerKeys) == 0 || !isNumber {
		return v, 0, 0
	}
	minKey, maxKey := limitKeys(d)
	usual := b.values[d.brokerKeys[0]].(int64)
	least, _ = b.values[minKey].(int64)
	most, hasMax := b.values[maxKey].(int64)
	if !hasMax {
		most = math.MaxInt32
	}
	least, most = min(least, usual), max(most, usual)
	return min(max(number, least), most), least, most
}

// group returns the configuration of a group with the given settings. They may come from a broker with other limits
// or of another release, so it replaces those that are not valid, and returns a warning for each.
func (b *Broker) group(overrides map[string]string) (*Group, []Warning) {
	g := &Group{values: map[string]any{streamsAssignorKey: streamsAssignor}}
	var warnings []Warning
	for _, d := range groupDefinitions {
		if d.HasDefault {
			g.values[d.Name] = d.mustParse(d.Default)
		}
		if len(d.brokerKeys) > 0 {
			g.values[d.Name] = b.values[d.brokerKeys[0]]
		}
		text, set := overrides[d.Name]
		if !set {
			continue
		}
		v, err := d.parse(text)
		if err != nil {
			warnings = append(warnings, Warning{d.Name, err.Error()})
			continue
		}
		nearest, least, most := b.clamp(d, v)
		g.values[d.Name] = nearest
		if _, isNumber := v.(int64); isNumber && nearest != v {
			warnings = append(warnings, Warning{d.Name, fmt.Sprintf("using %v, because this broker allows %d to %d", nearest, least, most)})
		}
	}
	fill(g, groupFields, g.values)
	return g, warnings
}

// Group returns the effective configuration of a group.
func (d *Dynamic) Group(id string) *Group {
	if g, ok := d.groups.Load(id); ok {
		return g.(*Group)
	}
	return d.Broker().groupDefaults
}

// ApplyGroup replaces the group's own settings. It returns a warning for each that it cannot use as it is.
func (d *Dynamic) ApplyGroup(id string, overrides map[string]string) []Warning {
	if len(overrides) == 0 {
		d.groups.Delete(id)
		return nil
	}
	g, warnings := d.Broker().group(overrides) // the broker's settings for groups cannot change while it runs
	d.groups.Store(id, g)
	return warnings
}

// AlterGroup applies changes to a group's current settings and checks the result. It changes nothing itself. Settings
// that are not being changed may be outside of this broker's limits.
func (d *Dynamic) AlterGroup(current map[string]string, changes []Change) (map[string]string, *Error) {
	set, refusal := applyChanges(current, changes, LookupGroup)
	if refusal != nil {
		return nil, refusal
	}
	b := d.Broker()
	for _, c := range changes {
		if c.Op == Delete {
			continue
		}
		if refusal := b.checkGroupSetting(c.Name, set[c.Name]); refusal != nil {
			return nil, refusal
		}
	}
	g, _ := b.group(set)
	for _, kind := range []string{"consumer", "share", "streams"} {
		session, heartbeat := kind+".session.timeout.ms", kind+".heartbeat.interval.ms"
		if set[session]+set[heartbeat] != "" && g.values[session].(int64) <= g.values[heartbeat].(int64) {
			return nil, refuse(cluster.InvalidConfig, "%s must be greater than %s", session, heartbeat)
		}
	}
	return set, nil
}

// groupValueMax is the length of the longest value of a group's setting.
const groupValueMax = 249 // the longest name of a topic

func (b *Broker) checkGroupSetting(key, text string) *Error {
	d := groupIndex[key]
	switch {
	case d == nil:
		return refuse(cluster.InvalidConfig, "Unknown group config name: %s", key)
	case len(text) > groupValueMax:
		return refuse(cluster.InvalidConfig, "The value of %s is longer than %d bytes.", key, groupValueMax)
	}
	v, err := d.parse(text)
	if err != nil {
		return refuse(cluster.InvalidConfig, "%s", err)
	}
	if key == DeadLetterTopicKey && v != "" {
		if err := b.ShareGroups.CheckDeadLetterTopic(v.(string)); err != nil {
			return refuse(cluster.InvalidConfig, "%s: %s", key, err)
		}
	}
	if key == streamsAssignorKey && v != streamsAssignor {
		return refuse(cluster.InvalidConfig, "%s '%s' is not a registered task assignor. Registered assignors are: [sticky].", key, v)
	}
	nearest, least, most := b.clamp(d, v)
	if _, isNumber := v.(int64); !isNumber || nearest == v {
		return nil
	}
	// Kafka's GroupConfig only names the limits that the broker has a key for.
	switch minKey, maxKey := limitKeys(d); {
	case b.values[minKey] == nil:
		return refuse(cluster.InvalidConfig, "%s must be less than or equal to %d", key, most)
	case b.values[maxKey] == nil:
		return refuse(cluster.InvalidConfig, "%s must be greater than or equal to %d", key, least)
	}
	return refuse(cluster.InvalidConfig, "%s must be in the range %d to %d inclusive.", key, least, most)
}

// DescribeGroupWith describes the named keys of a group that has the given settings, or all when keys is empty.
func (d *Dynamic) DescribeGroupWith(overrides map[string]string, keys []string) (out []Entry) {
	s := d.current.Load()
	g, _ := s.effective.group(overrides)
	for _, def := range groupDefinitions {
		text, set := overrides[def.Name]
		if !wanted(keys, def.Name) || def.Internal && !set {
			continue
		}
		e := Entry{Name: def.Name, Value: new(render(g.values[def.Name])), Type: def.Type, Doc: def.Doc, Source: DefaultConfig}
		if set {
			e.Synonyms = append(e.Synonyms, Synonym{def.Name, &text, DynamicGroup})
		}
		if len(def.brokerKeys) > 0 {
			e.Synonyms = append(e.Synonyms, s.layers(def.brokerKeys[0], false)...)
		}
		if len(e.Synonyms) > 0 {
			e.Source = e.Synonyms[0].Source
		}
		out = append(out, e)
	}
	for _, k := range slices.Sorted(maps.Keys(overrides)) {
		if groupIndex[k] == nil && wanted(keys, k) { // of a later release
			out = append(out, Entry{Name: k, Sensitive: true, Source: DynamicGroup, Synonyms: []Synonym{{k, nil, DynamicGroup}}})
		}
	}
	return out
}
