package klammapi

import (
	"fmt"
	"slices"
	"time"
)

// UndoEntry is a change that can be undone.
type UndoEntry struct {
	ID     string    `json:"id" col:"ID,name"`
	At     time.Time `json:"at" col:"TIME"`
	By     string    `json:"by,omitempty" col:"BY,drop=2"`
	Client string    `json:"client,omitempty" col:"CLIENT,wide"`
	// Kind is topic, settings, records, offsets, reset, acls or schemas.
	Kind    string `json:"kind" col:"KIND,wide"`
	What    string `json:"what" col:"CHANGE"`
	Topic   string `json:"topic,omitempty"`
	Group   string `json:"group,omitempty"`
	Subject string `json:"subject,omitempty"` // of the schema registry
	// Live is set for a live reset, whose undo works while the group has members.
	Live bool `json:"live,omitempty"`
	// Count is the number of hidden records, or of the offsets, ACLs or partitions that return. Returns says it in words.
	Count   int64     `json:"count"`
	Returns string    `json:"returns" col:"RETURNS"`
	Bytes   Bytes     `json:"bytes" col:"SIZE,drop=1"` // on all disks together
	Until   time.Time `json:"until" col:"KEPT UNTIL"`
	// State is open, applying, applied, purged or expired.
	State string `json:"state" col:"STATE,wide"`
	// Unread has groups whose committed offsets were below hidden records.
	Unread []string `json:"unread,omitempty"`
	// CrowdedOn has the brokers whose disks need the space of the hidden records, or will soon.
	CrowdedOn []int32 `json:"crowdedOn,omitempty"`
	// Concerns is set if an entry of ACLs or of the brokers' defaults has the name in UndoRequest.Concerning.
	Concerns UndoConcern `json:"concerns,omitempty"`
	// Lost names the hidden records that full disks have removed.
	Lost []string `json:"lost,omitempty"`
}

// UndoConcern is the role of a name in an entry that belongs to no topic or group.
type UndoConcern string

// The roles.
const (
	ConcernsPrincipal UndoConcern = "principal"
	ConcernsResource  UndoConcern = "resource"
	ConcernsSetting   UndoConcern = "setting" // its key, or the brokers that have it
)

// LossNote returns a sentence about Lost, which must not be empty.
func (e UndoEntry) LossNote() string {
	return "A disk was full, so the oldest deleted records were purged early and cannot be restored: " + Some(e.Lost) + "."
}

// Warnings says why an undo may not bring back all records until the entry ends.
func (e UndoEntry) Warnings() (sentences []string) {
	if len(e.Lost) > 0 {
		sentences = append(sentences, e.LossNote())
	}
	if len(e.CrowdedOn) > 0 {
		sentences = append(sentences, fmt.Sprintf("A disk of broker %d is almost full, so the oldest deleted records "+
			"may be purged early.", slices.Min(e.CrowdedOn)))
	}
	return sentences
}

// OfRecords reports whether the change hides records of a topic that still exists.
func (e UndoEntry) OfRecords() bool { return e.Kind == "settings" || e.Kind == "records" }

// OfOffsets reports whether the change concerns the offsets of Group.
func (e UndoEntry) OfOffsets() bool { return e.Kind == "offsets" || e.Kind == "reset" }

// UndoRequest is the body of the requests below /undo.
type UndoRequest struct {
	ID     string `json:"id,omitempty"`
	Topic  string `json:"topic,omitempty"` // instead of ID, for a list or a purge of all its entries
	DryRun bool   `json:"dryRun,omitempty"`
	// Concerning is a principal, a resource or a setting, for UndoEntry.Concerns in a list.
	Concerning string `json:"concerning,omitempty"`
}

// UndoList is one broker's list of entries, the newest first. Records and bytes are those of that broker.
type UndoList struct {
	Entries []UndoEntry `json:"entries"`
	// Off is the reason why changes are final in this cluster, whatever the trash's time is.
	Off string `json:"off,omitempty"`
	// KeptMs is how long a change can be undone that is made now: one of the requested topic, or else any other.
	KeptMs int64 `json:"keptMs"`
}

// UndoResult describes an undo or a purge.
type UndoResult struct {
	UndoEntry
	// Also has the later changes that an undo takes back with it, or the earlier ones that a purge makes final.
	Also []UndoEntry `json:"also,omitempty"`
	// Effects are the settings, offsets or ACLs that return.
	Effects []string `json:"effects,omitempty"`
	// Notes say what does not return, or what is still on a disk.
	Notes []string `json:"notes,omitempty"`
	// Seeks are commands that move groups back to records that they have skipped.
	Seeks []string `json:"seeks,omitempty"`
}

// UndoProgress is the state of one broker's replicas during an undo.
type UndoProgress struct {
	Partitions int           `json:"partitions"` // that the undo concerns, on all brokers
	Replicas   []UndoReplica `json:"replicas"`
}

// UndoReplica is a replica during an undo. Its start is saved.
type UndoReplica struct {
	Partition string  `json:"partition"`
	Leads     bool    `json:"leads,omitempty"`
	ISR       []int32 `json:"isr,omitempty"` // only from the leader
	Start     int64   `json:"start"`
	Floor     int64   `json:"floor"`
	// Fell is set if this request has lowered the start. Followers may have answered before they copied the higher one.
	Fell bool `json:"fell,omitempty"`
	// Lacks is set if the floor is above the former start. Usually the former retention has raised it.
	Lacks bool `json:"lacks,omitempty"`
}

// UndoPending returns the number of partitions in which a clean election could still hide the records again.
func UndoPending(byBroker map[int32]UndoProgress) int {
	all, replicas := 0, map[string]map[int32]UndoReplica{}
	for id, p := range byBroker {
		all = max(all, p.Partitions)
		for _, r := range p.Replicas {
			if replicas[r.Partition] == nil {
				replicas[r.Partition] = map[int32]UndoReplica{}
			}
			replicas[r.Partition][id] = r
		}
	}
	for _, of := range replicas {
		leaders, agree := 0, true
		for _, leader := range of {
			if !leader.Leads {
				continue
			}
			leaders, agree = leaders+1, agree && !leader.Fell
			for _, id := range leader.ISR {
				r, answered := of[id]
				agree = agree && answered && r.Start <= max(leader.Start, r.Floor)
			}
		}
		if leaders == 1 && agree {
			all--
		}
	}
	return all
}

// UndoRemains is what one broker still has after a purge.
type UndoRemains struct {
	// Segments are the paths of the files that still have deleted records, beside others or for another entry.
	Segments []string `json:"segments,omitempty"`
	Removing bool     `json:"removing,omitempty"` // it has not removed all other files yet
	// Erasing says why segments are not rewritten or compacted yet.
	Erasing string `json:"erasing,omitempty"`
	// Brokers have replicas of the topics.
	Brokers []int32 `json:"brokers,omitempty"`
}
