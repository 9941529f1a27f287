package retention

import (
	"slices"

	"klamm/internal/config"
)

// Reason is why a log keeps records that its settings would remove. Tools show the values, so they must not change.
type Reason string

// The reasons. Each has a row in the table of rules.
const (
	Trash            Reason = "trash"
	Undo             Reason = "undo"
	UndoUnwritable   Reason = "undo-unwritable"
	UndoUnreadable   Reason = "undo-unreadable"
	BackupNotAdopted Reason = "backup-not-adopted"
	BackupRunning    Reason = "backup-running"
	StartUnconfirmed Reason = "start-unconfirmed"
	UnknownLog       Reason = "unknown-log"
	LostSegments     Reason = "lost-segments"
	UnknownSettings  Reason = "unknown-settings"
	OtherDefaults    Reason = "other-defaults"
	Clock            Reason = "clock"
	ReplicaBehind    Reason = "replica-behind"
)

// Pressure is how much a volume needs space.
type Pressure int

// The pressures, in ascending order.
const (
	Roomy Pressure = iota
	// Crowded is near or above the limit of the trash. A hold that gives way here is stored, and all replicas have it.
	// So its owner has to change it in the metadata store first.
	Crowded
	// Short is nearly full. A hold that gives way here does so on this broker alone.
	Short
	never
)

// records is a set of the kinds of records that a log can lose.
type records uint8

const (
	hidden     records = 1 << iota // below the log start offset
	expired                        // by time or size
	outdated                       // by a later record with their key
	tombstones                     // and transaction markers, after delete.retention.ms

	all = hidden | expired | outdated | tombstones
)

// rule is a row of the table.
type rule struct {
	reason Reason
	// keeps is narrowed by the fields of the Hold.
	keeps    records
	givesWay Pressure
	// conceals is set if clients do not see the expired records that the hold keeps.
	conceals bool
	// isWeak is set if the hold ends with a purge, and on a crowded volume, which would take deleted topics instead.
	isWeak bool
	why    string
}

// rules is the table of holds. Nothing else keeps records from retention or compaction.
var rules = []rule{
	{reason: Trash, keeps: all, givesWay: Crowded,
		why: "the deleted topic can still be restored"},
	{reason: Undo, keeps: hidden | expired | outdated, givesWay: Crowded, conceals: true,
		why: "a change can still be undone"},
	{reason: UndoUnwritable, keeps: hidden | expired | outdated, givesWay: Short, conceals: true,
		why: "a change can still be undone, and its undo entry cannot be written"},
	{reason: UndoUnreadable, keeps: all, givesWay: Short,
		why: "the undo entries cannot be read"},
	{reason: BackupNotAdopted, keeps: expired, givesWay: Short,
		why: "the restored cluster has not adopted its backup"},
	{reason: BackupRunning, keeps: hidden, givesWay: Short, isWeak: true,
		why: "the restore point that is being written needs them"},
	{reason: StartUnconfirmed, keeps: hidden, givesWay: never,
		why: "the replica has not heard from the leader, and may have missed an undo"},
	{reason: UnknownLog, keeps: all, givesWay: never,
		why: "the metadata store does not know the log"},
	{reason: LostSegments, keeps: all, givesWay: never,
		why: "the log has lost segments"},
	{reason: UnknownSettings, keeps: expired | outdated, givesWay: never,
		why: "the stored retention is unreadable, or may be out of date"},
	{reason: OtherDefaults, keeps: expired | outdated, givesWay: never,
		why: "the defaults of another broker keep more"},
	{reason: Clock, givesWay: never,
		why: "the broker's clock may be ahead"},
	{reason: ReplicaBehind, keeps: tombstones, givesWay: never,
		why: "a replica may not have copied them yet"},
}

func (r Reason) rule() *rule {
	return &rules[slices.IndexFunc(rules, func(x rule) bool { return x.reason == r })]
}

// GivesWay reports whether a volume under this pressure may take the space of the records.
func (r Reason) GivesWay(p Pressure) bool { return p >= r.rule().givesWay }

// Why returns a clause that can follow "because".
func (r Reason) Why() string { return r.rule().why }

// Hold is a reason that applies to one log. With only a Reason, it keeps all that its row names.
type Hold struct {
	Reason Reason
	Detail string // for people, such as the broker that is behind

	// From is the first hidden offset to keep.
	From int64
	// Retention limits the hold to the expired and outdated records that this retention keeps.
	Retention config.Retention
	// ChangedMs, if set, is the time of a change that compacts more. Only logs with older records wait for its undo, and
	// no longer than max.compaction.lag.ms.
	ChangedMs int64
	// AheadMs is the part of the present time that does not count for the age of records.
	AheadMs int64

	// Rank decides when the records give way.
	Rank Rank
}

func (h Hold) keeps(kind records) bool { return h.Reason.rule().keeps&kind != 0 }
