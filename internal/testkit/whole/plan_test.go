package whole

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"klamm/internal/config"
)

// baseSettings are the defaults, with few partitions and with timers that fit into a run. Auto-creation is a choice,
// because most scripts want no stand-in.
const baseSettings = `
	auto.create.topics.enable=false web.listen=
	etcd.data.dir=/simulated/etcd bucket.url=` + bucketURL + ` bucket.interval.ms=15000 bucket.history.ms=600000
	offsets.topic.num.partitions=2 transaction.state.log.num.partitions=2 share.coordinator.state.topic.num.partitions=2
	log.initial.task.delay.ms=2000 log.retention.check.interval.ms=5000 log.segment.delete.delay.ms=5000
	log.cleaner.backoff.ms=5000 log.cleaner.dedupe.buffer.size=1048576
	group.initial.rebalance.delay.ms=0 group.share.delivery.count.limit=10 group.share.record.lock.duration.ms=15000
	group.consumer.min.session.timeout.ms=12000 group.consumer.session.timeout.ms=12000
	group.share.min.session.timeout.ms=12000 group.share.session.timeout.ms=12000
	group.streams.min.session.timeout.ms=12000 group.streams.session.timeout.ms=12000`

const (
	baseTopicSettings  = "segment.ms=10000 min.cleanable.dirty.ratio=0.01 delete.retention.ms=10000"
	tombstoneRetention = 10 * time.Second
	noSyncs            = "log.flush.interval.messages=" + config.NoSyncs
)

// choices is the list from which each seed draws.
var choices = []choice{
	{name: "restore", operation: (*topic).deleteAndRestore},
	{name: "swap", operation: (*topic).deleteAndSwap},
	{name: "merge-created", operation: (*topic).deleteCreateAndMerge},
	{name: "purge-other", operation: (*topic).deletePurgeOtherAndRestore},
	{name: "purge", operation: (*topic).purgeAndCreate},
	{name: "expire", operation: (*topic).expireAndCreate},
	{name: "undo-truncation", operation: (*topic).truncateAndUndo},
	{name: "purge-records", operation: (*topic).truncateAndPurge},
	{name: "erase", operation: (*topic).erase, isExclusive: true}, // a prune takes the points of all topics
	{name: "undo-setting", operation: (*topic).misconfigureAndUndo},
	{name: "commit", operation: (*topic).commit},
	{name: "undo-group", operation: (*topic).deleteGroupAndUndo},
	{name: "undo-reset", operation: (*topic).resetGroupAndUndo},
	{name: "live-reset", operation: (*topic).resetRunningGroup},
	{name: "schemas", operation: (*topic).deleteSubjectAndUndo, setting: func(p *plan) { p.hasRegistry = true }},
	{name: "reassign", operation: (*topic).reassign, needsPeers: true},
	{name: "cancel-reassignment", operation: (*topic).reassignAndCancel, needsPeers: true},
	{name: "elect", operation: (*topic).elect, needsPeers: true},
	{name: "move-controller", operation: (*topic).moveController},
	{name: "move-to-log-dir", operation: (*topic).moveToLogDir},
	{name: "grow", operation: (*topic).grow},
	{name: "internal-topics", operation: (*topic).mistreatInternalTopic},
	{name: "misconfigured-client", operation: (*topic).misconfigureClient},
	{name: "budget", operation: (*topic).exhaustBudget},
	{name: "decommission", operation: (*topic).replaceBroker, needsPeers: true},
	{name: "download", operation: (*topic).purgeAndDownload},
	{name: "download-copy", operation: (*topic).downloadCopy},
	{name: "unclean-election", operation: func(t *topic) { t.w.electUncleanly() }, isExclusive: true, needsPeers: true},
	{name: "bucket-damage", operation: (*topic).damageBackup, isExclusive: true},
	{name: "fill", operation: func(t *topic) { t.w.loseDisksAndFill() }, isExclusive: true},
	{name: "fill-holes", operation: (*topic).loseSegmentsAndFill, isExclusive: true, needsPeers: true},
	{name: "spoiled-points", operation: (*topic).spoilPoints, isExclusive: true},
	{name: "snapshot", operation: (*topic).returnToSnapshot, isExclusive: true},
	{name: "rebuild", operation: func(t *topic) { t.w.rebuild() }, isExclusive: true},

	{name: "restart", fault: (*world).restartOne},
	{name: "kill", fault: (*world).killOne},
	{name: "kill-during-start", fault: (*world).killDuringStart},
	{name: "stop-several", fault: (*world).stopSeveral, needsPeers: true},
	{name: "last-leader", fault: (*world).loseLastLeader, needsPeers: true},
	{name: "kill-all", fault: (*world).killAll},
	{name: "power-cut", fault: (*world).cutPowerOfOne, needsPeers: true},
	{name: "blackout", fault: (*world).cutPowerOfAll},
	{name: "torn-round", fault: (*world).cutPowerInRound},
	{name: "interrupted-replay", fault: (*world).interruptReplays},
	{name: "damaged-journal", fault: (*world).damageJournal, needsPeers: true},
	{name: "lost-disk", fault: (*world).loseDisk, needsPeers: true},
	{name: "older-disks", fault: (*world).rollBackDisks, needsPeers: true},
	{name: "failed-disk", fault: (*world).failDisk},
	{name: "lost-write-back", fault: (*world).loseWriteBack, needsPeers: true},
	{name: "hung-disk", fault: (*world).hangDisk},
	{name: "full-disks", fault: (*world).fillDisks},
	{name: "isolation", fault: (*world).isolate, needsPeers: true},
	{name: "cut-link", fault: (*world).cutLink, needsPeers: true},
	{name: "lost-responses", fault: (*world).loseResponses},
	{name: "wrong-clock", fault: (*world).missetClock, needsPeers: true},
	{name: "other-default", isTuning: true, fault: (*world).missetDefault, needsPeers: true},
	{name: "store-down", fault: (*world).stopStore},
	{name: "store-lossy", fault: (*world).loseStoreResponses},
	{name: "bucket-down", fault: (*world).stopBucket},
	{name: "bucket-full", fault: (*world).fillBucket},
	{name: "bucket-locked", fault: (*world).lockBucket},

	{name: "auto-create", setting: ofBrokers("auto.create.topics.enable=true")},
	{name: "no-syncs", isTuning: true, setting: ofBrokers(noSyncs)},
	{name: "strict-trash", isTuning: true, setting: ofBrokers("log.trash.disk.percent=85")},
	{name: "short-timeouts", isTuning: true, setting: ofBrokers("replica.lag.time.max.ms=5000 log.disk.hang.timeout.ms=3000 " +
		"leader.imbalance.check.interval.seconds=10")},
	{name: "compact-internal", isTuning: true, setting: ofBrokers("offsets.topic.segment.bytes=4096 transaction.state.log.segment.bytes=4096")},
	{name: "compact", isTuning: true, setting: func(p *plan) { p.topicSettings += " cleanup.policy=compact,delete" }},
	{name: "old-transactions", setting: func(p *plan) { p.hasOldTransactions = true }},
	{name: "encrypted", isTuning: true, setting: func(p *plan) { p.isEncrypted = true }},
	{name: "late-space", setting: func(p *plan) { p.freesLate = true }},
	{name: "small-journal", setting: func(p *plan) { p.hasSmallJournal = true }},
	{name: "store-slow", setting: func(p *plan) { p.hasSlowStore = true }},
	{name: "store-flaky", setting: func(p *plan) { p.hasFlakyStore = true }},
	{name: "one-broker", setting: func(p *plan) { p.brokers = 1 }},
	{name: "four-brokers", setting: func(p *plan) { p.brokers = 4 }, needsPeers: true},
	{name: "two-topics", setting: func(p *plan) { p.topics = 2 }},
	{name: "two-members", setting: func(p *plan) { p.members = 2 }},
	{name: "processor", setting: ofGroup(processorGroup)},
	{name: "latest", setting: ofGroup(latestGroup)},
	{name: "kept-positions", setting: ofGroup(keepingGroup)},
	{name: "streams", setting: ofGroup(streamsGroup)},
	{name: "lasting-producer", setting: func(p *plan) { p.hasLastingProducer = true }},
	{name: "acks-1", setting: func(p *plan) { p.hasLeaderAcks = true }},
	{name: "bursts", setting: func(p *plan) { p.hasBursts = true }},
	{name: "slow-link", setting: func(p *plan) { p.hasSlowLink = true }, needsPeers: true},
	{name: "second-faults", setting: func(p *plan) { p.hasSecondFaults = true }},
	{name: "long-outages", setting: func(p *plan) { p.longestOutage = time.Minute }},
}

// choice is an operation, a fault or a setting. An operation that has a setting is drawn as often as settings are.
type choice struct {
	name        string
	operation   func(*topic)
	isExclusive bool // no other operation may run beside it
	fault       func(*world)
	setting     func(*plan)
	isTuning    bool // it gives brokers or topics other settings than the defaults
	needsPeers  bool // it is not for a single broker
}

// sixths is the chance of a setting in a seed that may have it.
func (c choice) sixths() int {
	if c.isTuning {
		return 3
	}
	return 2
}

func ofBrokers(settings string) func(*plan) {
	return func(p *plan) { p.brokerSettings += " " + settings }
}

func ofGroup(g groupType) func(*plan) {
	return func(p *plan) { p.moreGroups = append(p.moreGroups, g) }
}

// plan describes a run. The zero value is three brokers with the base settings.
type plan struct {
	names              []string // of its choices
	operations, faults []choice

	brokerSettings, topicSettings string // KEY=VALUE, with spaces between
	isBrisk                       bool   // applications make short pauses
	brokers, topics, members      int
	hasSlowStore, hasFlakyStore   bool
	hasOldTransactions            bool
	freesLate, isEncrypted        bool
	hasSmallJournal               bool
	longestOutage                 time.Duration
	isBesideKafka                 bool // the brokers take their store for a ZooKeeper in which Kafka has a broker

	moreGroups                        []groupType
	hasLastingProducer, hasLeaderAcks bool
	hasBursts, hasSlowLink            bool
	hasSecondFaults, hasRegistry      bool
}

// with returns the plan that has the named choices.
func with(names ...string) plan {
	p := plan{names: names}
	for _, name := range names {
		i := slices.IndexFunc(choices, func(c choice) bool { return c.name == name })
		switch {
		case i < 0:
			panic(fmt.Sprintf("there is no choice %q; plan_test.go lists them", name))
		case choices[i].operation != nil:
			p.operations = append(p.operations, choices[i])
		case choices[i].fault != nil:
			p.faults = append(p.faults, choices[i])
		}
		if choices[i].setting != nil {
			choices[i].setting(&p)
		}
	}
	return p
}

// brisk returns the plan with applications that pause for a tenth of the usual time, for a run in real time.
func (p plan) brisk() plan {
	p.isBrisk = true
	p.brokerSettings += ` group.consumer.min.heartbeat.interval.ms=500 group.consumer.heartbeat.interval.ms=500
		group.share.min.heartbeat.interval.ms=500 group.share.heartbeat.interval.ms=500`
	return p
}

// withoutSyncs returns the plan with Kafka's default, for a script whose power cut must be able to take records.
func (p plan) withoutSyncs() plan {
	ofBrokers(noSyncs)(&p)
	return p
}

// pause returns the time for which an application waits in this plan.
func (p plan) pause(usual time.Duration) time.Duration {
	if p.isBrisk {
		return usual / 10
	}
	return usual
}

// draw returns the names of a seed's choices. They are few, so that the same ones meet many times. Each seed has
// an undo, which is klamm's main job.
//
// Even seeds have the default settings, as most clusters do: they auto-create topics, and draw no tuning. Odd seeds
// make up for that.
func draw(seed uint64) (names []string) {
	rng := rand.New(rand.NewPCG(seed, 0))
	operations, faults := 1+rng.IntN(3), 1<<rng.IntN(4)
	undo := []string{"restore", "restore", "merge-created", "undo-truncation", "undo-setting"}[rng.IntN(5)]
	resetsLive := rng.IntN(4) == 0
	isSingle, hasDefaults := rng.IntN(6) == 0, seed%2 == 0
	for _, i := range rng.Perm(len(choices)) {
		switch c := choices[i]; {
		case c.name == undo, c.name == "one-broker" && isSingle, c.name == "live-reset" && resetsLive:
		case c.name == "auto-create" && hasDefaults:
		case c.name == "one-broker", c.needsPeers && isSingle, c.isTuning && hasDefaults:
			continue
		case c.operation != nil && operations > 0:
			operations--
		case c.fault != nil && faults > 0:
			faults--
		case c.setting != nil && rng.IntN(6) < c.sixths():
		default:
			continue
		}
		names = append(names, choices[i].name)
	}
	return names
}

func (p plan) replicationFactor() int { return min(cmp.Or(p.brokers, 3), 3) }

// journalFileMax draws the size of the journal's files for one start.
func (p plan) journalFileMax() int64 {
	if !p.hasSmallJournal {
		return 0
	}
	return 1024 << rand.N(4)
}

func (p plan) compacts() bool { return strings.Contains(p.topicSettings, "compact") }

func (p plan) autoCreates() bool {
	return pairs(p.brokerSettings)["auto.create.topics.enable"] == "true"
}

func (p plan) syncsEachBatch() bool { return !strings.Contains(p.brokerSettings, noSyncs) }

// pairs parses settings. A later one replaces an earlier one.
func pairs(texts ...string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsSeq(strings.Join(texts, " ")) {
		key, value, _ := strings.Cut(pair, "=")
		all[key] = value
	}
	return all
}
