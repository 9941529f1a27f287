package cluster

// TopicCreation describes the present topic of a name in the metadata store.
type TopicCreation struct {
	ID   TopicID // may be zero
	AtMs int64   // time of day by the store's clock; 0 if it is unknown
	// Change is the number of the store's change that created the topic; 0 if it is unknown.
	Change     int64
	Partitions int32 // their present number; 0 if it is unknown
}

// TopicDeletion describes a deleted topic.
type TopicDeletion struct {
	ID   TopicID
	AtMs int64 // time of day
}

// TopicCommits describes the offsets that groups have committed under a topic's name.
type TopicCommits struct {
	IDs    []TopicID // of their topics, each once; zero for offsets without one
	LastMs int64     // time of day; the last commit was not earlier
}

// TopicFates is what the metadata store has under the names of some topics. A name about which the store proves
// nothing is in neither field.
type TopicFates struct {
	IDs  map[string]TopicID // of the topics that exist
	Gone []string           // sorted; the topics that do not exist or are being deleted
}
