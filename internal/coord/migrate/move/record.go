// Package move is the pure core of a move of a running cluster from one metadata store to another. It has the
// record that says which store counts, and the decisions of the brokers. Package mover does the IO, and
// docs/internals/moves.md explains the whole.
package move

import (
	"encoding/json"
	"fmt"
	"slices"
)

// State is the role of a store.
type State string

// The states of the store that is left (the source), and of the one that is entered (the target).
const (
	Here      State = "here"      // it counts
	Preparing State = "preparing" // a source that counts; the brokers open the target
	Leaving   State = "leaving"   // a source that takes no writes; the move is undecided
	Gone      State = "gone"      // a source that does not count any more
	Filling   State = "filling"   // a target whose copy grows
	Filled    State = "filled"    // a target whose copy is complete; it counts once the source says Gone
)

// Record is the content of coord.EnginePath. It is only changed by compare-and-set. The zero value stands for a store
// without the node, which counts.
type Record struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster_id"`
	State   State  `json:"state"`
	// Generation is the number of moves up to the time at which this store has last counted; for Filled, will count.
	Generation int `json:"generation"`
	// Move is the move that this store is part of. It is nil for Here.
	Move *Move `json:"move,omitempty"`
	// Previous is the store from which the last move came.
	Previous Place `json:"previous,omitempty"`
	// Past has the last moves that succeeded, oldest first.
	Past []Arrival `json:"past,omitempty"`
	// Last is the end of the last move, whether it succeeded or not.
	Last *Outcome `json:"last,omitempty"`
	// Used is set in a target that has counted before.
	Used bool `json:"used,omitempty"`
}

// Move is one attempt to move.
type Move struct {
	ID      string `json:"id"`
	From    Place  `json:"from"`
	To      Place  `json:"to"`
	DryRun  bool   `json:"dry_run,omitempty"`
	AskedMs int64  `json:"asked"` // time of day
	// FreezeMs is how long the source may stay in Leaving before any broker takes the move back.
	FreezeMs int64 `json:"freeze_ms"`
}

// Arrival is a move that has succeeded.
type Arrival struct {
	Move string `json:"move"`
	From uint64 `json:"from,string"` // the coord.StoreID of its source
}

// pastMax is the number of moves that a record remembers.
const pastMax = 32

// Outcome is the end of a move.
type Outcome struct {
	Move   string `json:"move"`
	To     string `json:"to"`
	Moved  bool   `json:"moved"`
	Reason string `json:"reason,omitempty"` // why it was taken back; empty after a dry run that found none
	Figures
}

// Figures describe a copy.
type Figures struct {
	Nodes    int   `json:"nodes,omitempty"`
	Bytes    int64 `json:"bytes,omitempty"`
	CopyMs   int64 `json:"copy_ms,omitempty"`   // before the freeze
	Changed  int   `json:"changed,omitempty"`   // nodes that were written during the freeze
	FrozenMs int64 `json:"frozen_ms,omitempty"` // for a dry run, the time to read the source
}

// Encode returns the data of the node.
func (r Record) Encode() []byte {
	r.Version = 1
	data, _ := json.Marshal(r) // it has only values that JSON supports
	return data
}

// Decode decodes the data of the node.
func Decode(data []byte) (r Record, err error) {
	if err := json.Unmarshal(data, &r); err != nil {
		return Record{}, fmt.Errorf("decode the record of migrations: %w", err)
	}
	known := slices.Contains([]State{Here, Preparing, Leaving, Gone, Filling, Filled}, r.State)
	if r.Version != 1 || !known || (r.State == Here) != (r.Move == nil) {
		return Record{}, fmt.Errorf("decode the record of migrations: version %d with state %q is damaged, or of a later release", r.Version, r.State)
	}
	return r, nil
}

// Counts reports whether the store has the cluster's state, although it may be frozen.
func (r Record) Counts() bool { return r.TakesWrites() || r.State == Leaving }

// TakesWrites reports whether brokers may write to the store.
func (r Record) TakesWrites() bool { return r.State == "" || r.State == Here || r.State == Preparing }

// Is reports whether the store is in a state because of a move.
func (r Record) Is(s State, move string) bool { return r.State == s && r.Move.ID == move }

// IsUndecided reports whether the store is the source of a move that can still be taken back.
func (r Record) IsUndecided() bool { return r.State == Preparing || r.State == Leaving }

// WasEntered reports whether a move into this store has succeeded. The state may have left it again.
func (r Record) WasEntered(move string) bool {
	return !r.Is(Filled, move) && slices.ContainsFunc(r.Past, func(a Arrival) bool { return a.Move == move })
}

// CameFrom reports whether the state was in the store with this coord.StoreID before.
func (r Record) CameFrom(store uint64) bool {
	return slices.ContainsFunc(r.Past, func(a Arrival) bool { return a.From == store })
}

// Begin returns the record of a source whose move was asked for.
func (r Record) Begin(cluster string, m Move) Record {
	r.Cluster, r.State, r.Move = cluster, Preparing, &m
	return r
}

// In returns the record of a source in the next state of its move.
func (r Record) In(s State) Record {
	r.State = s
	return r
}

// TakenBack returns the record of a source whose move has ended without success.
func (r Record) TakenBack(reason string, f Figures) Record {
	r.State, r.Last, r.Move = Here, &Outcome{Move: r.Move.ID, To: r.Move.To.String(), Reason: reason, Figures: f}, nil
	return r
}

// Claimed returns the record of a target when the move of a source begins to fill it.
func (r Record) Claimed(source Record) Record {
	r.Used = r.Used || r.State == Gone
	if r.State == Filled { // that move was taken back
		r.Past = r.Past[:max(len(r.Past)-1, 0)]
	}
	r.Cluster, r.State, r.Move = source.Cluster, Filling, source.Move
	return r
}

// Sealed returns the record of a target whose copy is complete. from is the coord.StoreID of the source.
func (r Record) Sealed(source Record, from uint64, f Figures) Record {
	m := source.Move
	past := append(slices.Clone(source.Past), Arrival{m.ID, from})
	return Record{Cluster: source.Cluster, State: Filled, Generation: source.Generation + 1, Move: m, Previous: m.From, Used: r.Used,
		Past: past[max(len(past)-pastMax, 0):], Last: &Outcome{Move: m.ID, To: m.To.String(), Moved: true, Figures: f}}
}

// Arrived returns the record of a filled target whose source has said Gone.
func (r Record) Arrived() Record {
	r.State, r.Move, r.Used = Here, nil, false
	return r
}

// Direction is what a broker does with a store in which it looks for the cluster's state.
type Direction struct {
	// Arrive is set if the store counts as soon as its record is replaced by Arrived.
	Arrive bool
	// Next is the store to look into instead; nil if this one counts.
	Next Place
	// Decided is the move that has succeeded according to this store, for the next call.
	Decided string
	// Lost is set if the store lacks the state that was moved into it.
	Lost bool
}

// Locate decides by the record of a store. decided is the Decided of the store that has led here, or empty.
func Locate(r Record, decided string) Direction {
	switch {
	case r.State == "":
		return Direction{Lost: decided != ""}
	case r.Counts():
		return Direction{}
	case r.State == Gone:
		return Direction{Next: r.Move.To, Decided: r.Move.ID}
	case r.Is(Filled, decided):
		return Direction{Arrive: true}
	case r.Is(Filling, decided): // it was restored to an earlier state
		return Direction{Lost: true}
	}
	return Direction{Next: r.Move.From}
}
