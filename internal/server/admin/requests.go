package admin

import (
	"klamm/internal/klammapi"
	"klamm/internal/recovery/bucket"
	"klamm/internal/recovery/merge"
	"klamm/internal/recovery/undo"
)

// table has all of klamm's own requests, by the workers that serve them. A part of a path in braces is an argument.
var table = [...][]row{
	klammapi.SharedWorkers:         requests,
	klammapi.SearchWorkers:         searches,
	klammapi.BackupWorkers:         backupRequests,
	klammapi.MergeWorkers:          mergeRequests,
	klammapi.RegistryWorkers:       registryRequests,
	klammapi.RegistryLeaderWorkers: registryLeaderRequests,
}

// Programs depend on the paths and on the JSON of the answers, so /broker and /topics keep a different answer for each
// transport.
var requests = []row{
	{kafka, "/broker", anyClient, (*Server).release, "the release of this broker"},
	{web, "/broker", anyClient, (*Server).describeBroker, "this broker: listeners, log dirs, versions"},
	{kafka, "/brokers", anyClient, (*Server).klammBrokers, "the brokers that run klamm"},
	{both, "/version", anyClient, (*Server).clusterVersion, "the version of the cluster, and those that its brokers support"},
	{kafka, "/status", describesCluster, (*Server).status, "disks, traffic and throttle of this broker"},
	{kafka, "/standing", anyClient, (*Server).standing, "whether this broker reaches the metadata store and the etcd members"},
	{kafka, klammapi.ReadinessPath, anyClient, (*Server).readiness, "why this broker does not serve clients"},
	{kafka, klammapi.ClockPath, anyClient, (*Server).readClock, "the time on this broker"},
	{kafka, "/console", anyClient, (*Server).consoleAddress, "the HTTP listener of this broker"},
	{kafka, klammapi.RegistryURLPath, anyClient, (*Server).registryURL, "the schema registry of this broker"},
	{kafka, "/etcd-members", describesCluster, (*Server).etcdMembers, "the members of etcd.cluster"},
	{kafka, "/history", anyClient, (*Server).history, "the traffic of the last hour"},
	{kafka, "/trends", anyClient, (*Server).groupTrends, "the last hour of the groups that are coordinated here"},
	{kafka, "/deliveries", anyClient, (*Server).deliveries, "a share group's records in flight and redeliveries"},
	{kafka, klammapi.ResetPath, anyClient, (*Server).resetProgress, "the members that a reset of offsets waits for"},

	{kafka, "/brokers/{broker}/address", anyClient, (*Server).lastAddress, "the address of a broker at its last start"},
	{kafka, "/retired", anyClient, (*Server).retired, "the brokers that get no new replicas"},
	{kafka, "/hidden-replicas", describesCluster, (*Server).hiddenReplicas, "the numbers of replicas that ACLs hide"},
	{kafka, "/brokers/{broker}/retire", altersCluster, (*Server).retire, "begin to decommission broker {broker}"},
	{kafka, "/brokers/{broker}/reinstate", altersCluster, (*Server).reinstate, "cancel the decommission of broker {broker}"},
	{kafka, "/brokers/{broker}/dismiss", altersCluster, (*Server).dismiss, "complete the decommission of broker {broker}"},
	{kafka, "/etcd-members/join", altersCluster, (*Server).join, "start an etcd member"},
	{kafka, "/etcd-members/joining", describesCluster, (*Server).joining, "whether this broker is starting an etcd member"},
	{kafka, "/throttles", describesCluster, (*Server).keptThrottles, "the throttles from before a balance"},
	{kafka, "/throttles/keep", altersCluster, (*Server).keepThrottles, "note the throttles before a balance"},
	{kafka, "/throttles/forget", altersCluster, (*Server).forgetThrottles, "end the throttle of a balance"},

	{kafka, "/engine", describesCluster, (*Server).engine, "the metadata store, and its migrations"},
	{kafka, "/engine/plan", describesCluster, (*Server).planMove, "the target of a migration to another metadata store"},
	{kafka, "/engine/try", altersCluster, (*Server).tryMove, "try a migration to another metadata store"},
	{kafka, "/engine/move", altersCluster, (*Server).beginMove, "begin a migration to another metadata store"},
	{kafka, "/engine/abort", altersCluster, (*Server).abortMove, "take back the migration to another metadata store"},

	{both, "/controller", anyClient, (*Server).controllerStatus, "the controller: epoch, queue, last events"},
	{kafka, "/controller/move", altersCluster, (*Server).moveController, "move the controller"},
	{kafka, klammapi.TransitionsPath, anyClient, (*Server).transitions, "state changes of partitions and replicas"},
	{kafka, "/recoveries", anyClient, (*Server).recoveries, "partitions that wait for a more complete replica"},

	{both, "/losses", anyClient, (*Server).losses, "partitions that may have lost their last records"},
	{kafka, "/losses/dismiss", altersCluster, (*Server).dismissLosses, "dismiss the finding about lost records"},
	{web, "/findings", anyClient, (*Server).findings, "problems, with their effects and the next steps"},
	{kafka, "/topics-at-risk", anyClient, (*Server).atRisk, "topics that would not survive the loss of one broker or rack"},
	{kafka, "/held", anyClient, (*Server).held, "topics whose retention is paused"},
	{kafka, "/noted-logs", describesCluster, (*Server).notedLogs, "logs that are lost, truncated or without an assignment"},

	{kafka, "/topics", anyClient, (*Server).selection, "a page of topics"},
	{web, "/topics", anyClient, (*Server).topics, "topics and their partitions"},
	{web, "/topics/{topic}", anyClient, (*Server).topic, "a topic and its partitions"},
	{kafka, "/topics/{topic}/writers", describesTopic, (*Server).writers, "the clients that have written to a topic"},
	{kafka, "/topics/{topic}/retention", describesTopic, (*Server).retentionReasons, "why a topic still has its records"},
	{kafka, klammapi.ForecastPath, anyClient, (*Server).forecast, "how large topics get here, and whether that fits"},
	{kafka, "/partitions", anyClient, (*Server).partitions, "the numbers of partitions"},
	{kafka, "/waiting/{broker}", anyClient, (*Server).waiting, "the partitions that wait for a broker"},
	{kafka, "/storage", describesCluster, (*Server).storage, "log dirs and largest partitions"},
	{kafka, "/sizes", describesCluster, (*Server).ledSizes, "the bytes of the topics that are led here"},
	{kafka, "/ages", anyClient, (*Server).ages, "the ages of records"},
	{kafka, klammapi.AheadPath, anyClient, (*Server).ahead, "the record or the open transaction after offsets"},
	{kafka, klammapi.RecordCountsPath, anyClient, (*Server).recordCounts, "the numbers of records between offsets"},
	{web, "/transactions/open", anyClient, (*Server).openTransactions, "the transactions for which consumers wait"},

	{both, "/deletions", anyClient, (*Server).deletions, "running and waiting deletions, with reasons"},
	{both, "/topics/{topic}/deletion", anyClient, (*Server).deletion, "the deletion of a topic"},
	{kafka, "/deletions/{topic}/without/{broker}", altersCluster, (*Server).finishDeletion,
		"finish the deletion of topic {topic} without broker {broker}"},
	{both, "/leftovers", anyClient, (*Server).leftovers, "replicas that absent brokers must remove when they return"},
	{kafka, "/brokers/{broker}/leftovers", altersCluster, (*Server).forgetLeftovers, "forget broker {broker}"},
	{both, "/trash", anyClient, (*Server).deletedTopics, "deleted topics that can be restored"},
	{kafka, "/trash/groups", anyClient, (*Server).groupsInTrash, "the groups that get offsets back with a deleted topic"},
	{kafka, "/trash/offsets/{id}", anyClient, (*Server).trashedOffsets, "where these groups stand in one of them"},
	{kafka, "/trash/purge", deletesTopic, (*Server).purge, "remove a deleted topic for good"},

	{kafka, "/trash/merge/{topic}", describesTopic, (*Server).runningMerge, "the progress of a restore that copies records"},
	{kafka, "/trash/stop-merge/{topic}", deletesTopic, (*Server).stopMerge, "finish such a restore without them"},
	{kafka, "/undo", anyClient, undoHandler((*undo.Service).List), "changes that can be undone"},
	{kafka, "/undo/apply", madeChange, auditedUndoHandler("apply", (*undo.Service).Apply), "undo a change"},
	{kafka, "/undo/show", madeChange, undoHandler((*undo.Service).Show), "show hidden records on this broker"},
	{kafka, "/undo/finish", madeChange, undoHandler((*undo.Service).Finish), "complete an undo of records"},
	{kafka, "/undo/purge", madeChange, auditedUndoHandler("purge", (*undo.Service).Purge), "make a change final"},
	{kafka, "/undo/free", madeChange, undoHandler((*undo.Service).Free), "remove purged records on this broker"},

	{both, "/bucket", describesCluster, bucketHandler(bucketStatus), "the backup and its newest restore point"},
	{kafka, "/bucket/topics/{topic}", anyClient, bucketHandler(bucketCopy), "how long the backup keeps a topic"},
	{kafka, "/bucket/deleted-topics", anyClient, (*Server).deletedInBucket, "deleted topics in the backup"},
	{kafka, "/bucket/deleted-records", describesCluster, bucketHandler(recordsInBucket), "a point with deleted records"},
	{kafka, "/bucket/list", describesCluster, bucketHandler(listBucket), "the topics and restore points of the backup"},
	{kafka, "/bucket/plan", describesCluster, bucketHandler(planBucketRestore),
		"a topic that can be restored from the backup"},
	{kafka, "/bucket/restore/{topic}", altersCluster, bucketHandler(restoreFromBucket), "restore topic {topic} from the bucket"},
	{kafka, "/bucket/offline", describesCluster, bucketHandler(planFill), "replicas without a leader, beside their backup"},
	{kafka, "/bucket/fill", altersCluster, bucketHandler(beginFill), "fill replicas without a leader from the bucket"},
	{kafka, "/bucket/filling", describesCluster, bucketHandler(runningFill), "the progress of a fill on this broker"},
	{kafka, "/bucket/adoption", describesCluster, bucketHandler(planAdoption), "the records that only the backup has"},
	{kafka, "/bucket/adopt", altersCluster, bucketHandler(adoptBucket), "adopt the bucket"},
	{kafka, "/bucket/prune", altersCluster, bucketHandler(pruneBucket), "remove all earlier restore points"},
	{kafka, "/bucket/cancel-prune", altersCluster, bucketHandler(cancelPrune), "cancel the removal of restore points"},
	{kafka, "/bucket/release", altersCluster, bucketHandler(releasePoints), "release restore points with lost records"},

	{kafka, klammapi.TopicRulesPath, anyClient, (*Server).topicRules, "the rules for topics"},
	{kafka, klammapi.TopicRulesPath + "/{pattern}/limits", describesCluster, (*Server).ruleInForce, "a rule on this broker"},
	{kafka, klammapi.TopicRulesPath + "/{pattern}/preview", anyClient, (*Server).previewRule, "a rule after a change"},
	{kafka, klammapi.TopicRulesPath + "/{pattern}/alter", altersCluster, (*Server).alterRule, "change the rule {pattern}"},

	{kafka, "/identity", anyClient, (*Server).identity, "the principal and the host of the client"},
	{kafka, klammapi.ClientsPath, anyClient, (*Server).applications, "applications, and what fails for them"},
	{kafka, "/connections", describesCluster, (*Server).clients, "open connections by client"},
	{kafka, "/quotas", describesCluster, (*Server).quotaUses, "the clients under a quota"},
	{kafka, klammapi.AuthorizerPath, describesCluster, (*Server).authorizer, "whether resources without ACLs are closed"},
	{kafka, klammapi.ExemptionsPath, describesCluster, (*Server).exemptions, "what a principal may do without an ACL"},
	{kafka, "/rule-uses", describesCluster, (*Server).ruleUses, "the last uses of an ACL"},
	{kafka, klammapi.QueuedChangesPath, anyClient, (*Server).queuedChanges, "the audit entries that wait on this broker"},
	{kafka, klammapi.StoredChangesPath, anyClient, (*Server).storedChanges, "a page of the audit topic"},
}

var searches = []row{
	{kafka, klammapi.RemainsPrefix + "{topic}", describesTopic, (*Server).remains, "where deleted records are still stored"},
}

var backupRequests = []row{
	{kafka, klammapi.BucketCutPath, isBroker, backupHandler((*bucket.Service).ServeCut), "take a step of a cut"},
	{kafka, klammapi.BucketCopyPath, isBroker, backupHandler((*bucket.Service).ServeCopy), "upload ranges of logs"},
	{kafka, klammapi.BucketBatchPath, isBroker, backupHandler((*bucket.Service).ServeBatch), "whether a log has a batch"},
	{kafka, klammapi.BucketKeysPath, isBroker, backupHandler((*bucket.Service).ServeKeys), "the ids of the backup's keys"},
	{kafka, klammapi.BucketRoomPath, isBroker, (*Server).roomForRestore, "whether replicas fit here"},
}

var mergeRequests = []row{
	{kafka, klammapi.MergeSpacePath, isBroker, mergeHandler((*merge.Service).ServeSpace), "the room for a merge"},
	{kafka, klammapi.MergeSurveyPath, isBroker, mergeHandler((*merge.Service).ServeSurvey), "the ends of deleted logs"},
	{kafka, klammapi.MergeStepPath, isBroker, mergeHandler((*merge.Service).ServeStep), "copy the next batches"},
	{kafka, klammapi.MergeReadPath, isBroker, mergeHandler((*merge.Service).ServeRead), "batches of the new topic"},
	{kafka, klammapi.MergeAppendPath, isBroker, mergeHandler((*merge.Service).ServeAppend), "append such batches"},
	{kafka, klammapi.MergeLocatePath, isBroker, mergeHandler((*merge.Service).ServeLocate), "where groups continue"},
	{kafka, klammapi.MergeWithholdPath, isBroker, mergeHandler((*merge.Service).ServeWithhold), "take a topic from groups"},
	{kafka, klammapi.VerdictsPath, isBroker, (*Server).verdicts, "the outcomes of open transactions"},
}

var registryRequests = []row{
	{kafka, klammapi.SchemaRegistryPath, anyClient, (*Server).schemaRegistry, "the REST API of the schema registry"},
}

var registryLeaderRequests = []row{
	{kafka, klammapi.RegistryForwardPath, isBroker, (*Server).forwardedToRegistry, "a request for the leader of _schemas"},
	{kafka, klammapi.RegistryWritersPath, isBroker, (*Server).registryWriters, "the instances of another registry"},
}

// handler returns a value for JSON, or a whole *wire.OwnResponse.
type handler = func(*Server, *request) (any, error)

// row describes a request.
type row struct {
	over   transport
	path   string
	needs  permission
	handle handler
	// about describes the answer for the index of the web API, or the change for the audit.
	about string
}

// transport is a set of the ways on which a request can arrive.
type transport uint8

const (
	kafka transport = 1 << iota // a wire.OwnRequest on a connection with a login
	web                         // GET below /api/v1, with the rights of its visitor
	both  = kafka | web
)

// permission is what a client needs for a request. Each handler also leaves out the topics and groups that the client
// may not describe.
type permission uint8

const (
	anyClient        permission = iota + 1
	describesCluster            // DESCRIBE on the cluster
	describesTopic              // DESCRIBE on the topic in the path
	deletesTopic                // DELETE on the topic, which the handler looks up
	madeChange                  // the ACLs of the change in an undo entry, which only the handler can look up
	altersCluster               // ALTER on the cluster; the audit gets the change or its refusal
	isBroker                    // a connection from a broker; for a client, the request does not exist
)
