package klammapi

// NotedLogs are the facts about a broker's logs that an operator should know.
type NotedLogs struct {
	Broker int32     `json:"broker"`
	Lost   NotedDirs `json:"lost"`  // notes about segments that a leader has given up
	Cut    NotedDirs `json:"cut"`   // records that recovery cut off logs
	Kept   NotedDirs `json:"kept"`  // logs that the metadata store did not know
	Stray  NotedDirs `json:"stray"` // other logs without an assignment
	// Failed are the replicas that are offline because of their own files, with the errors.
	Failed NotedDirs `json:"failed,omitzero"`
	// Tombstones are the partitions that keep theirs for a replica outside the ISR.
	Tombstones NotedDirs `json:"tombstones,omitzero"`
	// Endangered are the changes whose hidden records give way to a full disk, the oldest first.
	Endangered []UndoEntry `json:"endangered,omitempty"`
	// Unread are the changes that have hidden records from groups. Only the controller's broker reports them.
	Unread []UndoEntry `json:"unread,omitempty"`
	// Unasked is a shorter default retention from a broker's start or removal, from the same broker.
	Unasked *UndoEntry `json:"unasked,omitempty"`
	// LostEnds are the partitions that may have lost their last records, and RestoredEnds those from the backup. Only the
	// controller's broker reports them.
	LostEnds     LossSummary `json:"lostEnds,omitzero"`
	RestoredEnds LossSummary `json:"restoredEnds,omitzero"`
	// Unreplicated are the partitions that have lost records in a change of their leader, from the same broker.
	Unreplicated LossSummary `json:"unreplicated,omitzero"`
	// LateTransactions are the partitions with a transaction that has outlived the longest timeout.
	LateTransactions NotedDirs `json:"lateTransactions,omitzero"`
	// OlderStore is the evidence that the metadata store was older than the logs; "" for none.
	OlderStore string `json:"olderStore,omitempty"`
	// OnlyCopy is set if some of the cut records belong to a partition without another replica.
	OnlyCopy bool `json:"onlyCopy"`
	// Tasks are the kinds of background tasks that have given up or keep failing.
	Tasks []FailingTask `json:"tasks,omitempty"`
	// Schemas are the records of _schemas that do not work as they did in another registry, and UnexaminedSchemas counts
	// the versions of which that is not known yet. Only the leader of that topic reports them.
	Schemas           NotedDirs `json:"schemas,omitzero"`
	UnexaminedSchemas int       `json:"unexaminedSchemas,omitempty"`
	// Comparison has the clocks and defaults that differ between brokers.
	Comparison Comparison `json:"comparison,omitzero"`
	// Settings has those of the broker that do not count as they were written.
	Settings SettingsReport `json:"settings,omitzero"`
}

// FailingTask is a kind of background task, with the partitions or directories for which it fails and their errors.
type FailingTask struct {
	Name   string `json:"name"`
	Effect string `json:"effect"`
	GaveUp bool   `json:"gaveUp"` // for at least one of them
	NotedDirs
}

// NotedDirs are directories of one kind.
type NotedDirs struct {
	Count int        `json:"count"`
	First []Evidence `json:"first"` // at most notedMax
}

// Add counts a directory.
func (d *NotedDirs) Add(path, about string) {
	if d.Count++; len(d.First) < notedMax {
		d.First = append(d.First, Evidence{Where: path, Value: about})
	}
}

const notedMax = 100

// Evidence is a place with a description of its content.
type Evidence struct {
	Where string `json:"where"`
	Value string `json:"value"`
}
