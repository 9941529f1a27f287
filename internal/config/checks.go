package config

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// checker parses settings into a Broker and collects every fault.
type checker struct {
	set     map[string]string // as given
	sources map[string]string
	values  map[string]any  // parsed, with defaults; null keys are absent
	bad     map[string]bool // keys whose value could not be parsed
	used    map[string]bool // keys that were looked up for a listener and have an effect
	faults  []Fault
	doubts  []Warning

	refusals []Fault // see Broker.Refusals
}

func (c *checker) fault(key, format string, args ...any) { c.need(nil, key, format, args...) }

// need records a fault that some lines would end.
func (c *checker) need(lines []string, key, format string, args ...any) {
	c.faults = append(c.faults, c.newFault(lines, key, format, args...))
}

func (c *checker) newFault(lines []string, key, format string, args ...any) Fault {
	v, set := c.set[key]
	if secret(key) && !slices.Contains(pluginKeys, key) {
		v = "[hidden]"
	}
	return Fault{key, v, set, c.sources[key], fmt.Sprintf(format, args...), lines}
}

// text returns the effective value of a String key, trimmed. It is empty if the value is null or invalid.
func (c *checker) text(key string) string {
	s, _ := c.values[key].(string)
	return s
}

func (c *checker) num(key string) int64 {
	n, _ := c.values[key].(int64)
	return n
}

// ProblemOf returns why no broker starts with a setting, whatever the rest of its file says, or "".
func ProblemOf(key, value string) string {
	c := &checker{set: map[string]string{key: value}}
	c.checkAuthorizer(c.checkValues())
	c.checkSelector()
	if i := slices.IndexFunc(c.faults, func(f Fault) bool { return f.Key == key }); i >= 0 {
		return c.faults[i].Problem
	}
	return ""
}

// checkValues parses the settings, and checks each by itself.
func (c *checker) checkValues() *Broker {
	c.bad, c.used = map[string]bool{}, map[string]bool{}
	c.values = make(map[string]any, len(brokerDefinitions)+len(throttleKeys))
	for _, d := range brokerDefinitions {
		c.parse(d)
	}
	for _, d := range throttleKeys {
		c.parse(d)
	}
	c.refuse()
	return &Broker{explicit: maps.Clone(c.set), values: c.values}
}

func (c *checker) run() *Broker {
	b := c.checkValues()
	c.checkIdentity()
	c.checkAuthorizer(b)
	c.checkSelector()
	c.checkListeners(b)
	c.checkListenerSecurity(b)
	c.checkWebSite()
	c.checkOIDC(b)
	c.checkMasks()
	c.checkBucket(b)
	c.checkLogDirs(b)
	c.checkEtcd(b)
	c.checkZooKeeper()
	c.checkRelations()
	c.checkAssignors()
	if c.sources != nil { // dynamic settings have checkUndefined
		c.refuseMisspelled(b)
	}
	b.topic, b.refusals = topicBase(c.values), c.refusals
	return b
}

// parse sets the value of one key, or its default.
func (c *checker) parse(d *Definition) {
	text, set := c.set[d.Name]
	if !set {
		if d.HasDefault {
			c.values[d.Name] = d.mustParse(d.Default)
		}
		return
	}
	v, err := d.parse(text)
	if err != nil {
		c.fault(d.Name, "%s", err.Allowed)
		c.bad[d.Name] = true
		return
	}
	if d.check == nil && v == "" && !d.HasDefault {
		return // an empty text for a key without default reads as not set
	}
	c.values[d.Name] = v
}

// refuse reports settings that klamm does not support and must not ignore: without them the cluster would work
// differently, or be open.
func (c *checker) refuse() {
	given := func(key string) bool { return strings.TrimSpace(c.set[key]) != "" }
	if given(rolesKey) { // Load has translated it
		c.fault(rolesKey, "can only be set in the file, the environment or --override of klamm serve")
	}
	if c.values["remote.log.storage.system.enable"] == true {
		c.fault("remote.log.storage.system.enable", "remote storage is not supported: must be false")
	}
	if c.values["zookeeper.metadata.migration.enable"] == true {
		c.fault("zookeeper.metadata.migration.enable", "klamm takes no part in a migration to KRaft: must be false")
	}
	for _, key := range []string{"create.topic.policy.class.name", "alter.config.policy.class.name", "client.quota.callback.class"} {
		if given(key) {
			c.fault(key, "names a Java class that restricts what clients may do; klamm cannot load it and does not start without it: "+
				"remove the key to run without, and see klamm rule set --help or klamm quota set --help for klamm's own limits")
		}
	}
	for _, d := range throttleKeys {
		if _, set := c.set[d.Name]; set && c.sources != nil {
			c.fault(d.Name, "can only be set dynamically, with kafka-configs --alter --entity-type brokers")
		}
	}
	if v, ok := parseProtocolVersion(c.text("inter.broker.protocol.version")); ok && v.Major > 3 {
		c.fault("inter.broker.protocol.version", "must not be above 3.9: later releases have no ZooKeeper-mode control plane")
	}
}

// checkIdentity gives broker.id and node.id the same value.
func (c *checker) checkIdentity() {
	_, byBroker := c.set["broker.id"]
	_, byNode := c.set["node.id"]
	switch {
	case byBroker && byNode && c.num("broker.id") != c.num("node.id"):
		c.fault("node.id", "is another name of broker.id and must have the same value")
	case byNode && !byBroker:
		c.values["broker.id"] = c.values["node.id"]
	default:
		c.values["node.id"] = c.values["broker.id"]
	}
	key := "broker.id"
	if byNode && !byBroker {
		key = "node.id"
	}
	if c.bad[key] {
		return
	}
	id, top := c.num("broker.id"), c.num("reserved.broker.max.id")
	switch generates := c.values["broker.id.generation.enable"] == true; {
	case !generates && id < 0:
		c.fault(key, "must be 0 or more, since broker.id.generation.enable is false")
	case generates && id < -1:
		c.fault(key, "must be -1, to have one generated, or from 0 to reserved.broker.max.id, %d", top)
	case generates && id > top:
		c.fault(key, "must not be above reserved.broker.max.id, %d: larger ids are for generation", top)
	}
}

func (c *checker) checkLogDirs(b *Broker) {
	key := "log.dirs"
	if c.text(key) == "" {
		key = "log.dir"
	}
	dirs := splitList(c.text(key))
	if len(dirs) == 0 {
		c.fault(key, "at least one directory is needed")
		return
	}
	for i, d := range dirs {
		if d == "" {
			c.fault(key, "the list has an empty entry")
			return
		}
		for _, o := range dirs[:i] {
			if filepath.Clean(o) == filepath.Clean(d) {
				c.fault(key, "names %s twice", d)
			}
		}
	}
	b.LogDirs = dirs
	if c.text("etcd.data.dir") == "" {
		c.values["etcd.data.dir"] = etcdBeside(dirs[0])
	}
	if slices.ContainsFunc(dirs, func(d string) bool { return filepath.Clean(d) == filepath.Clean(c.text("etcd.data.dir")) }) {
		c.fault("etcd.data.dir", "must not be one of log.dirs")
	}
}

// checkRelations checks settings that depend on each other (Kafka: KafkaConfig.validateValues).
func (c *checker) checkRelations() {
	c.notAbove("group.min.session.timeout.ms", "group.max.session.timeout.ms")
	c.notAbove("group.consumer.min.session.timeout.ms", "group.consumer.session.timeout.ms")
	c.notAbove("group.consumer.session.timeout.ms", "group.consumer.max.session.timeout.ms")
	c.notAbove("group.consumer.min.heartbeat.interval.ms", "group.consumer.heartbeat.interval.ms")
	c.notAbove("group.consumer.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms")
	c.notAbove("group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms")
	c.notAbove("replica.fetch.wait.max.ms", "replica.socket.timeout.ms")
	c.notAbove("replica.fetch.wait.max.ms", "replica.lag.time.max.ms")
	c.notAbove("log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms")
	for _, key := range []string{"log.retention.hours", "log.retention.minutes", "log.retention.ms"} {
		if v, set := c.values[key]; set && v != int64(Unlimited) && v.(int64) < 1 {
			c.fault(key, "must be -1 for no limit, or 1 or more")
		}
	}
	for _, key := range []string{"log.roll.ms", "replica.lag.time.max.ms", "num.replica.fetchers", "replica.high.watermark.checkpoint.interval.ms", "request.timeout.ms"} {
		if v, set := c.values[key]; set && v.(int64) < 1 {
			c.fault(key, "must be 1 or more")
		}
	}
	if n := c.num("queued.max.request.bytes"); n > 0 && n < c.num("socket.request.max.bytes") {
		c.fault("queued.max.request.bytes", "must be -1 for no limit, or at least socket.request.max.bytes, %d", c.num("socket.request.max.bytes"))
	}
	for _, key := range []string{"socket.send.buffer.bytes", "socket.receive.buffer.bytes"} {
		if n := c.num(key); !c.bad[key] && (n == 0 || n < -1) {
			c.fault(key, "must be -1 for the system's choice, or 1 or more")
		}
	}
	if n := c.num("offsets.topic.compression.codec"); n < 0 || n > 4 {
		c.fault("offsets.topic.compression.codec", "must be the number of a codec: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd")
	}
	if n := c.num("offsets.commit.required.acks"); n < -1 || n > 1 {
		c.fault("offsets.commit.required.acks", "must be -1, 0 or 1")
	}
	if n := c.num("default.replication.factor"); !c.bad["default.replication.factor"] && (n < 1 || n > 1<<15-1) {
		c.fault("default.replication.factor", "must be between 1 and 32767")
	}
	if _, err := parsePerIP(c.text("max.connections.per.ip.overrides")); err != nil {
		c.fault("max.connections.per.ip.overrides", "%s", err)
	}
}

// notAbove reports a fault if low is larger than high. The fault names the key that was set, low if both were.
func (c *checker) notAbove(low, high string) {
	if c.bad[low] || c.bad[high] || c.num(low) <= c.num(high) {
		return
	}
	if _, set := c.set[low]; set {
		c.fault(low, "must not be larger than %s, %d", high, c.num(high))
		return
	}
	c.fault(high, "must not be smaller than %s, %d", low, c.num(low))
}
