package klammapi

import "time"

// Engine describes the metadata store that a broker uses.
type Engine struct {
	Engine string `json:"engine"` // "etcd" or "zookeeper"
	Store  string `json:"store"`  // for people
	// Setting is the line of server.properties that names the store. Configured is the one that the broker's file has.
	Setting    string `json:"setting"`
	Configured string `json:"configured"`
	// SharesWithKafka is set if the broker has started in such a way that Kafka's brokers can run beside it.
	SharesWithKafka bool         `json:"sharesWithKafka"`
	Generation      int          `json:"generation"`         // the number of moves so far
	Previous        string       `json:"previous,omitempty"` // the store from which the last move came
	Move            *RunningMove `json:"move,omitempty"`
	Last            *EndedMove   `json:"last,omitempty"`
}

// RunningMove is a move to another metadata store that is under way.
type RunningMove struct {
	ID string `json:"id"`
	To string `json:"to"`
	// State is "preparing" while the cluster goes on, "leaving" while elections rest, and "gone" once it is decided.
	State    string    `json:"state"`
	DryRun   bool      `json:"dryRun"`
	Asked    time.Time `json:"asked"`
	FreezeMs int64     `json:"freezeMs"`           // the longest time in "leaving"
	Stuck    bool      `json:"stuck"`              // it has been in its state for longer than any move takes
	Running  int       `json:"running"`            // brokers; 0 if that is unknown
	WaitsFor string    `json:"waitsFor,omitempty"` // the brokers that are not ready, for people
}

// EndedMove is a move that has succeeded or was taken back.
type EndedMove struct {
	ID     string `json:"id"`
	To     string `json:"to"`
	Moved  bool   `json:"moved"`
	Reason string `json:"reason,omitempty"` // why it was taken back; empty after a dry run that found none
	Nodes  int    `json:"nodes"`
	Bytes  Bytes  `json:"bytes"`
	CopyMs int64  `json:"copyMs"`
	// Changed is the number of nodes that were copied while the store was frozen for FrozenMs. After a dry run, FrozenMs
	// is an estimate.
	Changed  int   `json:"changed"`
	FrozenMs int64 `json:"frozenMs"`
}

// EngineMove is the request for a move.
type EngineMove struct {
	To string `json:"to"` // "etcd" or "zookeeper"
	// Settings are keys of server.properties for the target: its address, and what else the brokers' files lack.
	Settings map[string]string `json:"settings,omitempty"`
	DryRun   bool              `json:"dryRun,omitempty"`
	FreezeMs int64             `json:"freezeMs,omitempty"`
}

// EnginePlan is the answer to an EngineMove.
type EnginePlan struct {
	Move string `json:"move,omitempty"` // its id, if it has begun
	From string `json:"from"`
	To   string `json:"to"`
	// Notes name what changes with the store.
	Notes []string `json:"notes,omitempty"`
}
