package klammapi

// Only brokers may send these requests. Brokers of the last release send and answer them during an upgrade.
const (
	// VerdictsPath asks the transaction coordinators of a broker about open transactions.
	VerdictsPath = "/verdicts"

	// The controller's broker directs a backup with these.
	RoundPrefix     = "/bucket/round/"
	BucketCutPath   = RoundPrefix + "cut"
	BucketCopyPath  = RoundPrefix + "copy"
	BucketBatchPath = RoundPrefix + "batch"
	BucketKeysPath  = RoundPrefix + "keys"
	BucketRoomPath  = RoundPrefix + "room"

	// It copies the records of a stand-in to a restored topic with these.
	MergeSpacePath    = "/merge/space"
	MergeSurveyPath   = "/merge/survey"
	MergeStepPath     = "/merge/step"
	MergeReadPath     = "/merge/read"
	MergeAppendPath   = "/merge/append"
	MergeLocatePath   = "/merge/locate"
	MergeWithholdPath = "/merge/withhold" // also for a swap

	// A broker takes the requests of the schema registry to the leader of _schemas, which asks the coordinator of a group
	// whether another registry runs.
	RegistryForwardPath = SchemaRegistryPath + "/forward"
	RegistryWritersPath = SchemaRegistryPath + "/writers"
)

// Workers names the goroutines of a broker that serve a request. Requests that may wait long have their own, so that
// they hold up no others.
type Workers uint8

// The kinds of workers.
const (
	SharedWorkers Workers = iota // they also serve Kafka's admin requests
	SearchWorkers                // for requests of clients that may read a whole topic
	BackupWorkers                // for brokers only
	MergeWorkers                 // for brokers only
	// RegistryWorkers stands for the reader of each connection. So a lookup never waits behind the changes of others.
	RegistryWorkers
	RegistryLeaderWorkers // the same, for brokers only
)
