package ops

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// WaySource is a place from which topics, records or offsets can return.
type WaySource string

// The sources of ways back.
const (
	FromDeletion WaySource = "deletion" // the trash has the topic, but its deletion has not ended
	FromTrash    WaySource = "trash"
	FromUndo     WaySource = "undo"
	FromBackup   WaySource = "backup"
	FromDownload WaySource = "download" // a restore from the backup has begun
)

// Named returns the name of a source in a sentence.
func (s WaySource) Named() string {
	switch s {
	case FromDeletion:
		return "the pending deletions"
	case FromTrash:
		return "the trash"
	case FromUndo:
		return "the undo entries"
	}
	return "the backup"
}

// Way is one way to take a change back. ID is that of the undo entry or of the topic.
type Way struct {
	klammapi.UndoEntry
	From WaySource `json:"from"`
	// Point is the restore point of a way from the backup. It is also At, unless the trash knows the deletion.
	Point time.Time `json:"point,omitzero"`
	// NameTaken reports whether a topic has the name now. Only RestoreTopic knows whether that hinders the trash.
	NameTaken bool   `json:"nameTaken,omitempty"`
	Command   string `json:"command"`
}

// Name returns the topic, the group or the subject, or "" for a change of ACLs or of the brokers' defaults.
func (w Way) Name() string { return cmp.Or(w.Topic, w.Group, w.Subject) }

// BucketRestore returns the request for a way from the backup.
func (w Way) BucketRestore() klammapi.BucketRestore {
	q := klammapi.BucketRestore{Topic: w.ID}
	if w.NameTaken {
		q.As = w.Topic + "-restored"
	}
	if w.OfRecords() {
		q.At = w.Point
	}
	return q
}

// BucketRestoreCommand returns the command for a request without settings.
func BucketRestoreCommand(q klammapi.BucketRestore) string {
	args := []any{q.Topic}
	if !q.At.IsZero() {
		args = append(args, shell.Option("--at", q.At.UTC().Format(time.RFC3339Nano)))
	}
	if q.As != "" {
		args = append(args, shell.Option("--as", q.As))
	}
	for _, key := range slices.Sorted(maps.Keys(q.Settings)) {
		args = append(args, key+"="+Typed(key, q.Settings[key]))
	}
	return shell.Command("klamm backup restore", args...)
}

// WaySources has the responses of all sources.
type WaySources struct {
	Deletions []klammapi.Deletion
	Trash     []klammapi.DeletedTopic
	Undo      klammapi.UndoList
	Backup    klammapi.BucketDeleted
}

// Ways returns the ways back, the latest change first. The trash comes before the backup of the same topic, which lacks
// the last records.
func (s WaySources) Ways() []Way {
	from := map[string]WaySource{}
	for _, d := range s.Deletions {
		from[d.TopicID] = FromDeletion
	}
	for _, d := range s.Backup.Downloads {
		from[d.TopicID] = FromDownload
	}
	var ways []Way
	trashed := map[string]klammapi.DeletedTopic{}
	for _, d := range s.Trash {
		ways = append(ways, trashWay(d, cmp.Or(from[d.TopicID], FromTrash)))
		trashed[d.TopicID] = d
	}
	for _, e := range s.Undo.Entries {
		ways = append(ways, Way{UndoEntry: e, From: FromUndo, Command: shell.Command("klamm undo apply", e.ID)})
	}
	for _, found := range s.Backup.Topics {
		w := backupWay(found, "topic", "delete topic ")
		if d, ok := trashed[w.ID]; ok {
			w.At, w.By = d.DeletedAt, d.DeletedBy
		}
		ways = append(ways, w)
	}
	ways = slices.DeleteFunc(ways, func(w Way) bool { return trashed[w.ID].Merged != nil }) // its records are back
	slices.SortStableFunc(ways, func(a, b Way) int { return b.At.Compare(a.At) })
	return ways
}

func trashWay(d klammapi.DeletedTopic, from WaySource) Way {
	w := Way{UndoEntry: entryOfDeleted(d), From: from}
	switch from {
	case FromDeletion:
		w.Command = klammapi.UndoCommand(d.TopicID)
	case FromDownload:
		w.What, w.Command = "restore topic "+d.Topic, "klamm backup status"
	default:
		w.NameTaken, w.Command = d.NameTaken, shell.Command("klamm trash restore", d.TopicID)
	}
	return w
}

func backupWay(f klammapi.BucketFound, kind, what string) Way {
	w := Way{From: FromBackup, Point: f.Point, NameTaken: f.NameTaken, UndoEntry: klammapi.UndoEntry{ID: f.TopicID, At: f.Point,
		Kind: kind, What: what + f.Topic, Topic: f.Topic, Returns: "the topic", Until: f.Until, State: "open"}}
	if f.Empty {
		w.Returns = "the empty topic"
	}
	w.Command = BucketRestoreCommand(w.BucketRestore())
	return w
}
