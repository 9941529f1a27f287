package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Repeat is a group whose position in a restored topic is not known, so that it gets more records rather than too few.
// The numbers count offsets, so they include transaction markers.
type Repeat struct {
	Group string `json:"group"`
	// Old counts the records from before the deletion in Partitions, where the group has committed no offset.
	Old        klammapi.Count `json:"old,omitempty"`
	Partitions []int32        `json:"partitions,omitempty"`
	// Again counts the records that it has read in the newer topic, and gets again after a merge.
	Again klammapi.Count `json:"again,omitempty"`

	isShare, neverCommits bool
}

// repeatsMax limits the groups that get a sentence each. JSON has all.
const repeatsMax = 10

// newerReader is a group of the topic that a merge appends, or that a swap replaces.
type newerReader struct {
	klammapi.TrashedGroup // only Read and FromStart
	isShare               bool
}

// trashedOffsets returns nil after an error, which must not prevent a restore. Releases before 0.7.0 do not answer.
func (c *Client) trashedOffsets(ctx context.Context, id string) (saved *klammapi.TrashedOffsets) {
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	if c.Conn.Ask(ctx, "/trash/offsets/"+id, &saved) != nil {
		return nil
	}
	return saved
}

// newerReaders describes the readers of a topic before its merge.
func (c *Client) newerReaders(ctx context.Context, use *TopicUse) map[string]newerReader {
	ctx, cancel := c.Conn.Soon(ctx)
	defer cancel()
	readers := map[string]newerReader{}
	for _, reader := range use.Readers {
		r := newerReader{klammapi.TrashedGroup{Read: map[int32]int64{}}, reader.isShare}
		var progress ResetProgress
		if len(reader.commits) > 0 && !r.isShare {
			progress, _ = c.resetProgress(ctx, reader.Group) // without an answer, the group is named
		}
		for _, read := range reader.commits {
			r.Read[read.partition] = read.offset
			if tp := (cluster.TopicPartition{Topic: use.Name, Partition: read.partition}); slices.Contains(progress.FromStart, tp.String()) {
				r.FromStart = append(r.FromStart, read.partition)
			}
		}
		readers[reader.Group] = r
	}
	return readers
}

// swappedReaders returns the groups with offsets in a topic that a swap replaces. None of its records comes again.
func swappedReaders(use *TopicUse) map[string]newerReader {
	readers := map[string]newerReader{}
	for _, reader := range use.Readers {
		if len(reader.commits) > 0 && !reader.isShare {
			readers[reader.Group] = newerReader{TrashedGroup: klammapi.TrashedGroup{Read: map[int32]int64{0: 0}}}
		}
	}
	return readers
}

// updateReaders takes the last offsets of the groups from the trash, after the merge.
func (c *Client) updateReaders(ctx context.Context, standInID string, readers map[string]newerReader) {
	if final := c.trashedOffsets(ctx, standInID); final != nil {
		for name, g := range final.Groups {
			readers[name] = newerReader{TrashedGroup: g}
		}
	}
}

// setRepeats names these groups, those with the most records first. saved and readers may be nil.
func (t *Restored) setRepeats(saved *klammapi.TrashedOffsets, readers map[string]newerReader) {
	if saved == nil {
		return
	}
	byGroup := map[string]Repeat{}
	for name, g := range saved.Groups {
		byGroup[name] = Repeat{Group: name, Partitions: g.AtStart}
	}
	for name, reader := range readers {
		g, hasSaved := saved.Groups[name]
		r := Repeat{Group: name, isShare: reader.isShare, neverCommits: !hasSaved && len(reader.Read) == 0}
		for _, n := range slices.Sorted(maps.Keys(saved.Records)) {
			if !reader.isShare && !slices.Contains(g.Behind, n) && !slices.Contains(g.AtEnd, n) {
				r.Partitions = append(r.Partitions, n)
			}
		}
		for n, offset := range reader.Read {
			hasKeptUp := slices.Contains(g.AtEnd, n) || saved.Records[n] == 0 && int(n) < t.Partitions
			if !hasKeptUp || !slices.Contains(reader.FromStart, n) {
				r.Again += klammapi.Count(offset)
			}
		}
		byGroup[name] = r
	}
	var all []Repeat
	for _, r := range byGroup {
		r.Partitions = slices.DeleteFunc(slices.Clone(r.Partitions), func(n int32) bool { return saved.Records[n] == 0 })
		for _, n := range r.Partitions {
			r.Old += klammapi.Count(saved.Records[n])
		}
		if r.Old+r.Again > 0 {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b Repeat) int {
		return cmp.Or(cmp.Compare(b.Old+b.Again, a.Old+a.Again), cmp.Compare(a.Group, b.Group))
	})
	t.Repeats, t.deletedAt = all, saved.DeletedAt
}

// repeatNotes returns the sentences about these groups.
func (t *Restored) repeatNotes() (notes []string) {
	for _, r := range t.Repeats[:min(len(t.Repeats), repeatsMax)] {
		if r.Old > 0 {
			notes = append(notes, t.oldRecordsNote(r))
		}
		if r.Again > 0 {
			notes = append(notes, againNote(r))
		}
	}
	if more := len(t.Repeats) - repeatsMax; more > 0 {
		notes = append(notes,
			fmt.Sprintf("The same applies to %s, which --output json lists.", klammapi.Plural(more, "other group")))
	}
	return notes
}

func (t *Restored) oldRecordsNote(r Repeat) string {
	topic, where := t.Name, "the deleted topic"
	if len(r.Partitions) < t.Partitions {
		topic += ":" + strings.ReplaceAll(strings.Trim(fmt.Sprint(r.Partitions), "[]"), " ", ",")
		where = klammapi.Plural(len(r.Partitions), "partition") + " of " + where
	}
	note := fmt.Sprintf("Group %s has no committed offset in %s, so it will read %s.", shell.Word(r.Group), where,
		klammapi.Plural(int(r.Old), "old record"))
	if r.neverCommits {
		return note + " To prevent that, stop it until the restore has ended."
	}
	since := t.deletedAt.UTC().Format("2006-01-02T15:04:05.000Z07:00")
	return note + " To skip them, stop it for the restore, and then run: " +
		shell.Command("klamm group reset-offsets", r.Group, shell.Option("--topic", topic),
			shell.Option("--to-datetime", since), shell.Option("--live"))
}

func againNote(r Repeat) string {
	if r.isShare {
		return fmt.Sprintf("Share group %s will read %s again, and all old ones if it has only read the newer topic.",
			shell.Word(r.Group), klammapi.Plural(int(r.Again), "newer record"))
	}
	return fmt.Sprintf("Group %s will read up to %s again, because it may have missed some before them.",
		shell.Word(r.Group),
		klammapi.Plural(int(r.Again), "newer record"))
}
