package finding

import (
	"fmt"
	"strings"
)

// source is the input in which rules look for problems.
type source int

const (
	brokers        source = iota // the brokers' answers: State.Findings
	tree                         // the tree in ZooKeeper: package doctor, like the following ones
	treeAndBrokers               // the tree, compared with the brokers' answers
	logDirs                      // log dirs on this machine, compared with the tree
)

// from has the severities that a kind of finding can have, for each source in which it is found.
type from map[source][]Severity

// kind is a row of the catalogue.
type kind struct {
	code    string
	from    from
	meaning string // in Markdown, for docs/reference/findings.md
}

// otherSpellings are the codes under which package doctor prints a kind. Scripts and alerts use both.
var otherSpellings = map[string]string{"store-was-older": "store-older-than-logs"}

// spelling returns the code of a kind in the findings from a source.
func (k kind) spelling(s source) string {
	if other := otherSpellings[k.code]; other != "" && s != brokers {
		return other
	}
	return k.code
}

// catalogue has every kind of finding. Its tests compare it with the rules and write the reference page.
func catalogue() []kind {
	return []kind{
		{"store-without-majority", from{brokers: {Error}},
			"the etcd of the brokers has lost its quorum, with the brokers to start. Brokers, leaders and replicas are shown as they were before"},
		{"store-unreachable", from{brokers: {Error}},
			"no broker that answers has a session with the metadata store, so their metadata is stale"},
		{"store-at-risk", from{brokers: {Warning}}, "etcd members are down, and etcd loses its quorum if one more fails"},
		{"store-member-down", from{brokers: {Warning}}, "etcd members are down, but etcd tolerates another failure"},
		{"certificate-expired", from{brokers: {Error}}, "a certificate of a broker, or its CA, [has expired](../guide/certificates.md)"},
		{"certificate-expires", from{brokers: {Warning}},
			"a certificate [must be renewed](../guide/certificates.md): it is in its last 30 days, and in its last quarter"},
		{"broker-password-stale", from{brokers: {Error}}, "a broker authenticates to the others with a password that has been changed"},
		{"topics-at-risk", from{brokers: {Info, Warning}},
			"topics that would not stay fully available if one broker failed: they have one replica, or no more than " +
				"`min.insync.replicas`. A warning with three or more brokers"},
		{"rack-at-risk", from{brokers: {Info, Warning}},
			"partitions that would be offline or below `min.insync.replicas` without " +
				"[one rack](../guide/cluster.md#rack-awareness). A warning if `klamm cluster balance` fixes them"},
		{"rack-missing", from{brokers: {Info}}, "only some brokers have a `broker.rack`"},
		{"broker-not-ready", from{brokers: {Warning}},
			"a broker answers, but its metadata may be stale or incomplete, with the reason of `/readyz`"},
		{"no-controller", from{brokers: {Error}, tree: {Error}}, "no broker is the controller"},
		{"no-leader", from{brokers: {Error}, tree: {Error}}, "partitions that cannot be read or written, and the brokers that they wait for"},
		{"log-dir-failed", from{brokers: {Error}, treeAndBrokers: {Error}}, "a log dir of a broker has failed"},
		{"replica-failed", from{brokers: {Error}},
			"replicas are offline because [their files have errors](../guide/runbook.md#a-disk-has-errors), while their log dirs work"},
		{"records-lost", from{brokers: {Warning, Error}, logDirs: {Error}},
			"partitions that lead without [some segments](failures.md#a-segment-is-missing) or without " +
				"[their last records](../guide/runbook.md#the-last-records-are-lost), for 7 days. It is a warning if nothing proves a loss, " +
				"and for [records with `acks=1`](../guide/runbook.md#records-with-acks1-are-lost)"},
		{"records-after-point", from{brokers: {Info}}, "the offsets at which the partitions of a restored cluster continue"},
		{"transaction-open-too-long", from{brokers: {Error}},
			"a transaction has been [open](../guide/transactions.md#open-and-hanging-transactions) for a minute longer than `transaction.max.timeout.ms`"},
		{"store-was-older", from{brokers: {Warning}, logDirs: {Error}},
			"logs are newer than [the metadata store](../guide/runbook.md): a backup was restored, or the cluster no longer " +
				"uses it. A running broker reports it for a day"},
		{"defaults-differ", from{brokers: {Warning}},
			"brokers have [different retention or backup settings](cluster.md#different-defaults). All use the longest retention"},
		{"defaults-unreadable", from{brokers: {Warning}},
			"the stored settings of a broker cannot be read, so the others pause the default retention"},
		{"setting-overridden", from{brokers: {Info}},
			"a broker's setting has no effect, because [another one has precedence](../guide/maintenance.md#which-value-counts)"},
		{"setting-ignored", from{brokers: {Info, Warning}},
			"a broker ignores unknown keys. A warning if one is a misspelling of a setting that has its default"},
		{"setting-not-applied", from{brokers: {Info}}, "a broker's file was edited after its start, and a restart would change a value"},
		{"setting-invalid", from{brokers: {Warning}},
			"a broker's file was edited after its start, and now has an invalid value or cannot be read. The broker would not start again"},
		{"clocks-differ", from{brokers: {Warning}},
			"a broker's [clock](cluster.md#wrong-clocks) differs from others by more than a minute. " +
				"Retention follows the clock that is furthest behind"},
		{"clock-jumped", from{brokers: {Warning}},
			"a broker's clock was set by more than a minute within the last day, and no other broker confirms the new time"},
		{"clock-not-compared", from{brokers: {Warning}},
			"time-based retention is paused, because a broker cannot compare its clock with those of others"},
		{"retention-shortened", from{brokers: {Warning}},
			"a broker's start or removal has [shortened the default retention](../guide/undo.md#a-start-that-keeps-less), which can still be undone"},
		{"unread-records-hidden", from{brokers: {Warning}},
			"a change that [can be undone](../guide/undo.md) has deleted records that a group had not read"},
		{"backup-late", from{brokers: {Warning}},
			"the newest whole restore point of [the backup](../guide/backup.md) is older than three intervals, or the first one fails"},
		{"records-only-in-backup", from{brokers: {Warning}},
			"logs have lost records, and [a restore point with them](../guide/runbook.md#the-backup-has-the-lost-records) stays until you release it"},
		{"backup-damaged", from{brokers: {Warning, Error}},
			"restore points need objects that are [missing, damaged or archived](../reference/backup.md#checks-and-repairs). It is an error if the newest one does"},
		{"backup-unchecked", from{brokers: {Warning}}, "the controller cannot list or read the backup"},
		{"backup-keys-differ", from{brokers: {Warning}}, "brokers have different [keys for the backup](../reference/backup-encryption.md)"},
		{"backup-on-log-disk", from{brokers: {Warning}}, "the backup's directory is on the disk of a log dir of the controller's broker"},
		{"backup-not-adopted", from{brokers: {Warning}},
			"a cluster that was restored from a backup has not adopted it, so backups and retention are paused"},
		{"backup-skips-topic", from{brokers: {Warning}}, "a protected topic has `bucket.copy=false`, so the backup lacks its records"},
		{"task-failing", from{brokers: {Warning}},
			"a [background task](findings.md#background-tasks), such as compaction or retention, has given up or keeps failing"},
		{"schemas-unusable", from{brokers: {Warning}},
			"another schema registry has stored [something that does not work in klamm's](../guide/schemas.md#move-from-another-registry)"},
		{"schemas-unexamined", from{brokers: {Info}}, "the schema registry has not yet parsed all versions since its start"},
		{"stray-replicas", from{brokers: {Info}, treeAndBrokers: {Warning}},
			"logs without an assignment, which a deletion or a reassignment has left. Kafka does not report directories that already end in `-delete`; `--log-dirs` finds them"},
		{"kept-logs", from{brokers: {Warning}, logDirs: {Warning}},
			"unassigned logs that a broker does not delete, because [the metadata store was older](../guide/runbook.md) " +
				"and did not know them"},
		{"records-set-aside", from{brokers: {Info, Warning}, logDirs: {Warning}},
			"records that a broker has truncated from a log, and keeps for 7 days. `klamm log dump DIRECTORY` shows them. " +
				"Brokers report them as information if their partitions have other replicas"},
		{"too-few-brokers", from{brokers: {Error}},
			"clients wait for groups or transactions, whose internal topic cannot be created: its replication factor is above the number of running brokers"},
		{"internal-topic-retention", from{brokers: {Error}},
			"the cleanup policy or the retention of an internal topic removes records that its coordinator needs"},
		{"internal-topic-grown", from{brokers: {Warning}},
			"partitions were added to an internal topic, so coordinators no longer find some groups or transactional ids"},
		{"broker-down", from{brokers: {Warning}, tree: {Warning}}, "a broker with replicas is down"},
		{"broker-silent", from{brokers: {Warning}, treeAndBrokers: {Error}},
			"a registered broker does not answer. The metrics have it while a request of the controller or a fetch of a follower waits for that broker"},
		{"replicas-behind", from{brokers: {Warning}, tree: {Warning}}, "under-replicated partitions: a broker's replicas are not in the ISR"},
		{"one-copy-left", from{brokers: {Warning}}, "partitions with several replicas, of which only one is in the ISR"},
		{"disk-nearly-full", from{brokers: {Warning}},
			"more than 85 % of a volume's bytes or inodes are used, or more than half and it fills within six hours"},
		{"disk-will-fill", from{brokers: {Info, Warning}},
			"the rates and retentions of its topics [fill a volume](../guide/cluster.md#the-forecast) within days. Information until the rates have lasted"},
		{"disk-full", from{brokers: {Error}}, "a volume [takes no new records](../guide/runbook.md#the-disk-is-full)"},
		{"disk-hangs", from{brokers: {Error}}, "a volume [hangs](../guide/runbook.md#a-disk-hangs)"},
		{"reassignment-waits-for-space", from{brokers: {Warning}}, "replicas that move to a volume would fill it"},
		{"no-response", from{brokers: {Warning}}, "a request of the doctor has failed, so its other findings are incomplete"},
		{"store-full", from{brokers: {Warning, Error}},
			"etcd has no space, so [the cluster metadata cannot change](failures.md#when-etcd-has-no-space). " +
				"A warning if an etcd member has stopped instead"},
		{"store-moves", from{brokers: {Info}, tree: {Warning}},
			"the cluster metadata is [migrating to another metadata store](../guide/zookeeper.md)"},
		{"store-move-stuck", from{brokers: {Warning, Error}}, "that migration makes no progress. An error if no leader can be elected meanwhile"},
		{"store-setting-outdated", from{brokers: {Info}},
			"the file of a broker names a metadata store that the cluster has left, or former etcd members"},
		{"client-failing", from{brokers: {Info, Warning}},
			"[an application fails](../guide/clients.md). A warning if its records are rejected or not delivered, or its " +
				"requests denied or refused, for five minutes"},
		{"connector-failed", from{brokers: {Warning}},
			"a connector or a task of [Kafka Connect](../guide/integrations.md#kafka-connect) has failed. Only the doctor and the console read the status topics"},
		{"connect-without-workers", from{brokers: {Info, Warning}},
			"a status topic has connectors, but none of its workers runs. Information if they are MirrorMaker's"},
		{"connectors-unknown", from{brokers: {Info}}, "a status topic cannot be read, or that of running workers was not found"},
		{"rule-broken", from{brokers: {Warning}}, "topics break a [rule](rules.md), because they are older than it or were restored"},
		{"limit-near", from{brokers: {Warning}},
			"a broker uses 80 % of a [limit](../reference/limits.md#how-limits-work), or of a [budget](rules.md#budgets)"},
		{"limit-reached", from{brokers: {Warning}}, "clients wait because of such a limit, or were refused a moment ago"},
		{"tombstones-held", from{brokers: {Warning}},
			"compacted logs [keep their tombstones](../reference/retention.md#compaction-and-replicas) for a replica outside the ISR, and grow"},
		{"undo-gives-way", from{brokers: {Warning}},
			"a disk is so full that deleted records are " +
				"[purged early](../reference/retention.md#when-a-disk-needs-space), or soon will be"},
		{"trash-gives-way", from{brokers: {Warning}},
			"a disk is almost so full that [deleted topics](../guide/undo.md#deleted-topics) are purged early"},
		{"auto-created-after-deletion", from{brokers: {Warning}},
			"a client has [auto-created a topic](../guide/undo.md#while-applications-run) in place of one that is in the trash with records"},
		{"settings-unknown", from{brokers: {Warning}},
			"topics whose settings cannot be read. Retention and compaction are paused"},
		{"retention-in-doubt", from{brokers: {Warning}},
			"topics whose retention has reverted to an older version, as in a restored backup. " +
				"Retention and compaction are paused until you set it again"},
		{"group-without-members", from{brokers: {Warning}},
			"a group without members has a lag above 10,000 records, and no consumer with `assign()` has " +
				"committed for 15 minutes"},
		{"group-not-ready", from{brokers: {Warning}},
			"the members of a [streams group](../guide/groups.md#streams-groups) have no tasks: a topic is missing, is in the trash, cannot be created, or has the wrong number of partitions"},
		{"group-stuck", from{brokers: {Info, Warning}},
			"a running group [is stuck at a record](../guide/groups.md#why-is-my-consumer-stuck), such as a poison record. " +
				"Info if it has never committed, and does not restart"},
		{"group-waits-for-transaction", from{brokers: {Warning}},
			"a running group is at the last stable offset, behind a transaction that has been open for five minutes"},
		{"group-falls-behind", from{brokers: {Warning}},
			"for five minutes, a running group has committed less than 90 % of the new records, and its consumer lag is above two minutes. Needs a klamm broker as its coordinator"},
		{"mixed-releases", from{brokers: {Info, Warning}},
			"brokers run different releases of klamm, as during [an upgrade](../guide/maintenance.md#upgrade). Information if the cluster's version only waits for brokers that are down"},
		{"group-beyond-end", from{brokers: {Warning}}, "a committed offset is past the log end offset"},
		{"group-missed-records", from{brokers: {Warning}}, "records were removed before a group had read them"},
		{"way-back-closed", from{brokers: {Warning}},
			"on ZooKeeper, the logs have records that the Kafka of `inter.broker.protocol.version` [cannot read](../guide/zookeeper.md#the-way-back)"},
		{"new-groups-not-offered", from{brokers: {Info}},
			"the new consumer protocol or share groups are disabled: a broker may run Kafka, `inter.broker.protocol.version` " +
				"is below 3.5, or a setting turns them off"},
		{"decommission-incomplete", from{brokers: {Warning}}, "a decommissioned broker has replicas, and no reassignment runs"},
		{"throttle-left", from{brokers: {Warning}}, "replication is still throttled, although no reassignment runs"},
		{"deletion-waits", from{brokers: {Warning}}, "the deletion of a topic waits, with the reason. Needs a klamm broker as controller"},
		{"deletion-stuck", from{tree: {Error}}, "the deletion of a topic waits; [the reasons](#why-a-deletion-is-stuck)"},
		{"deletion-running", from{tree: {Info}}, "a deletion younger than a minute (`--deletion-grace`) that nothing blocks"},
		{"acls-ignored", from{tree: {Error}}, "brokers of Kafka ignore [ACLs](security.md#acls) for names with a slash or for ranges of addresses"},
		{"orphan-marker", from{tree: {Warning}}, "a deletion marker without a topic. Repairable"},
		{"half-removed-topic", from{tree: {Warning}}, "a deletion marker without a topic, but with configs. Repairable"},
		{"config-without-topic", from{tree: {Warning}}, "configs of a topic that does not exist. Repairable"},
		{"ghost-topic", from{tree: {Error}},
			"all replicas of a topic are on brokers that are not registered, and its partitions never had a leader. Kafka's tools do not show it, and can neither delete nor create it"},
		{"ghost-partitions", from{tree: {Error}}, "like `ghost-topic`, for some partitions of a topic"},
		{"never-initialised", from{tree: {Error}},
			"partitions without state although some of their brokers are registered: the topic was removed and created again by hand"},
		{"leader-not-registered", from{tree: {Error}}, "the leader in the state is not registered, and no controller has noticed"},
		{"isr-not-assigned", from{tree: {Error}}, "the state of a partition names a replica that its assignment lacks"},
		{"partition-not-assigned", from{tree: {Error}}, "a partition has a state, but no assignment"},
		{"broker-unknown", from{tree: {Warning}}, "a broker with replicas is not registered, and there is no sign that it ever existed"},
		{"reassignment-running", from{tree: {Info}}, "replicas are being reassigned"},
		{"reassignment-pending", from{tree: {Info}}, "a reassignment request that no controller has answered yet"},
		{"reassignment-stuck", from{brokers: {Warning}, tree: {Warning}}, "a reassignment waits for a broker that is not registered"},
		{"reassignment-of-unknown", from{tree: {Warning}},
			"a reassignment request names partitions that do not exist or are being deleted. Repairable"},
		{"election-of-unknown", from{tree: {Warning}}, "an election request names partitions that do not exist or are being deleted. Repairable"},
		{"election-crash-loop", from{tree: {Error}},
			"an election request names partitions that never had a leader. Every Kafka controller fails on it when it starts. Repairable"},
		{"election-pending", from{tree: {Info}}, "an election request that no controller has answered yet"},
		{"no-brokers", from{tree: {Error}}, "no broker is registered"},
		{"no-controller-epoch", from{tree: {Error}}, "there is no controller epoch"},
		{"controller-flapping", from{tree: {Error}},
			"several elections between the two checks. If they are seconds apart, each controller fails when it starts; if they are slower, sessions expire. `--pause 2m` counts over two minutes"},
		{"controller-moved", from{tree: {Info}}, "one election between the two checks"},
		{"controller-fenced", from{tree: {Error}}, "`/controller_epoch` was written after the election, so every write of the controller fails"},
		{"controller-not-registered", from{tree: {Error}}, "`/controller` names a broker that is not registered"},
		{"controller-not-ephemeral", from{tree: {Error}}, "`/controller` exists without its process"},
		{"registration-not-ephemeral", from{tree: {Error}}, "a registration exists without its process"},
		{"controller-other-session", from{tree: {Warning}}, "`/controller` and the registration of its broker belong to two sessions"},
		{"controller-epoch-fell", from{tree: {Error}}, "the controller epoch fell between the two checks: it was restored or written by hand"},
		{"epoch-from-the-future", from{tree: {Error}}, "states have a higher epoch than the controller, which therefore does not change them"},
		{"address-twice", from{tree: {Error}}, "two brokers advertise one address"},
		{"log-dir-event-unread", from{tree: {Warning}}, "notifications of failed log dirs that no controller has read"},
		{"isr-change-unread", from{tree: {Warning}}, "notifications of ISR changes that no controller has read"},
		{"leftovers", from{tree: {Info, Warning}},
			"replicas that a broker still has to delete, because it was down when their topic was deleted. " +
				"A warning if the broker is back"},
		{"unreadable-node", from{tree: {Error}}, "a node with unexpected content"},
		{"not-permitted", from{tree: {Warning}}, "nodes that this user may not read"},
		{"store-left", from{tree: {Error}},
			"the cluster metadata has [moved to another metadata store](../guide/zookeeper.md), so this tree is not examined"},
		{"kraft-migration", from{tree: {Warning}}, "the cluster migrates to KRaft"},
		{"controller-silent", from{treeAndBrokers: {Error}}, "the controller does not answer within 5 s"},
		{"broker-cut-off", from{brokers: {Error}, treeAndBrokers: {Error}},
			"a broker answers clients with stale metadata, because it is disconnected from the metadata store"},
		{"controller-zombie", from{treeAndBrokers: {Error}},
			"like `broker-cut-off`, and it believes that it is the controller. The other brokers no longer know it, so name all brokers in `--bootstrap-server` to find it"},
		{"brokers-of-another-cluster", from{treeAndBrokers: {Error}},
			"brokers and ZooKeeper have different cluster ids. No other answer of these brokers is used"},
		{"controllers-differ", from{treeAndBrokers: {Warning}}, "brokers that name a different controller than ZooKeeper"},
		{"leadership-not-announced", from{treeAndBrokers: {Error}}, "a leader in ZooKeeper that no answering broker reports"},
		{"topic-id-differs", from{treeAndBrokers: {Error}}, "brokers serve a topic with a different id than ZooKeeper has"},
		{"topic-only-at-broker", from{treeAndBrokers: {Error}}, "brokers serve a topic that was removed from ZooKeeper"},
		{"metadata-differs", from{treeAndBrokers: {Warning}}, "brokers name different leaders than ZooKeeper"},
		{"log-dirs-unknown", from{treeAndBrokers: {Info}}, "no permission to read the log dirs"},
		{"deleted-directories", from{logDirs: {Info, Warning}},
			"directories ending in `-delete`, except those of the trash. A warning if one has waited for more than ten minutes, which no broker reports"},
		{"stray-directories", from{logDirs: {Warning}}, "replicas without an assignment, and those that were set aside as `-stray`"},
		{"directories-of-former-topics", from{logDirs: {Error}},
			"replicas with the topic id of an earlier topic of that name. The broker refuses the replica of the new topic"},
		{"replicas-moving", from{logDirs: {Info}}, "replicas that are being moved from another log dir (`-future`)"},
		{"log-dir-of-another-cluster", from{logDirs: {Error}}, "`meta.properties` names a different cluster than ZooKeeper"},
		{"log-dir-unreadable", from{logDirs: {Error}}, "the log dir cannot be read"},
		{"log-dir-without-owner", from{logDirs: {Info}}, "there is no `meta.properties`"},
	}
}

// Reference returns the catalogue as tables in Markdown, one for each source.
func Reference() string {
	var b strings.Builder
	for s, title := range []string{"From the brokers", "From ZooKeeper", "From ZooKeeper with `--bootstrap-server`", "From ZooKeeper with `--log-dirs`"} {
		fmt.Fprintf(&b, "\n## %s\n\n| code | severity | meaning |\n|---|---|---|\n", title)
		for _, k := range catalogue() {
			var severities []string
			for _, severity := range k.from[source(s)] {
				severities = append(severities, string(severity))
			}
			if severities != nil {
				fmt.Fprintf(&b, "| [`%s`](../guide/runbook.md#%s) | %s | %s |\n",
					k.spelling(source(s)), sectionOf(k.code), strings.Join(severities, " or "), k.meaning)
			}
		}
	}
	return b.String() + "\n"
}
