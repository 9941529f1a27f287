package console

import (
	"cmp"
	"errors"
	"net/url"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func restoreForm(r *request, f *form) planner {
	id, swaps := r.path("id"), f.hidden("swap") != ""
	f.Title, f.Back, f.NextAfterUndo, f.IsOpen = "Restore a deleted topic", "/deletions", "/deletions", true
	name := f.add(field{Name: "as", Label: "Name"})
	return func(r *request) (*change.Plan, error) {
		d, err := change.Deleted(r, r.client, id)
		if err != nil || swaps {
			f.remove(name)
		}
		if err != nil {
			return nil, err
		}
		address := "/trash/" + d.TopicID
		f.Title, f.Links = "Restore "+d.Topic, []button{{"Remove permanently", address + "/purge"}}
		plan := func(asked ops.Restore) (*change.Plan, error) {
			f.Next = topicAddress(cmp.Or(asked.As, d.Topic))
			return change.RestoreTopic(r, r.client, d, asked)
		}
		switch {
		case swaps:
			return plan(ops.Restore{Swap: true})
		case d.NameTaken:
			f.Links = append([]button{{"Swap the two", address + "?swap=1"}}, f.Links...)
			name.Hint = "Another topic now has the name " + d.Topic + ". If you restore under that name, the new " +
				"topic's records are appended. A swap moves the new topic into the trash instead, where its records " +
				"expire."
		}
		name.propose(d.Topic)
		p, err := plan(ops.Restore{As: name.text(), Merge: true})
		if e, ok := errors.AsType[*ops.Error](err); ok && d.NameTaken && cmp.Or(name.text(), d.Topic) == d.Topic {
			e.Next = "" // it names options of the command, and the page has the other ways
			name.Hint = refusalText(err) + " A swap moves that topic into the trash, where its records expire."
			if !name.isTyped {
				name.Value = d.Topic + "-restored"
				return plan(ops.Restore{As: name.Value})
			}
		}
		return p, err
	}
}

func purgeForm(r *request, f *form) planner {
	id := r.path("id")
	f.Title, f.Back = "Remove a deleted topic permanently", "/deletions"
	return func(r *request) (*change.Plan, error) { return change.PurgeTopic(r, r.client, id) }
}

func backupAddress(q klammapi.BucketRestore) string {
	fields := map[string]string{"as": q.As}
	if !q.At.IsZero() {
		fields["at"] = q.At.UTC().Format(time.RFC3339Nano)
	}
	return strings.TrimSuffix("/backup/"+url.PathEscape(q.Topic)+"/restore?"+queryOf(fields), "?")
}

func backupForm(r *request, f *form) planner {
	q, at := klammapi.BucketRestore{Topic: r.path("id")}, f.hidden("at")
	f.Title, f.Back, f.IsOpen = "Restore from the backup", "/deletions", true
	name := f.add(field{Name: "as", Label: "Name"})
	keeps := f.add(field{Name: "keep", Label: "Keep old records, with retention.ms=forever", Kind: tickField})
	return func(r *request) (_ *change.Plan, err error) {
		if q.As = name.text(); keeps.IsOn() {
			q.Settings = map[string]string{"retention.ms": "-1"}
		}
		if at != "" {
			now := r.o.Now().UTC()
			if q.At, err = ops.ParseTime(at, now); cmp.Or(err, ops.CheckPast(q.At, now)) != nil {
				return nil, cmp.Or(err, ops.CheckPast(q.At, now))
			}
		}
		p, err := change.RestoreBackup(r, r.client, q, partTimeout) // that is enough for a small topic
		if err != nil {
			return nil, err
		}
		restored := p.Data.(*klammapi.BucketTopic).Name
		name.propose(restored)
		f.After = func(_ *request, result *change.Result, _ error) {
			if result.Undo != nil { // the download has ended
				f.Next, f.NextAfterUndo = topicAddress(restored), "/deletions"
			}
		}
		return p, nil
	}
}

func entryAddress(id, verb string) string { return "/undo/" + url.PathEscape(id) + "/" + verb }

// entryForm is the form of an undo entry. The audit log also links to entries that have ended, so a missing one is a
// refusal like any other.
func entryForm(r *request, f *form, plan func(r *request, id string) (*change.Plan, error)) planner {
	id := r.path("id")
	f.Title, f.Back = "That is not possible", "/deletions"
	return func(r *request) (*change.Plan, error) {
		p, err := plan(r, id)
		if ops.NotFound.Is(err) {
			return &change.Plan{Question: f.Title, Effect: refusalText(err)}, nil
		}
		return p, err
	}
}

func applyEntryForm(r *request, f *form) planner {
	return entryForm(r, f, func(r *request, id string) (*change.Plan, error) { return change.ApplyEntry(r, r.client, id) })
}

func purgeEntryForm(r *request, f *form) planner {
	return entryForm(r, f, func(r *request, id string) (*change.Plan, error) {
		return change.PurgeEntries(r, r.client, klammapi.UndoRequest{ID: id})
	})
}

func cancelDeletionForm(r *request, f *form) planner {
	id := r.path("id")
	f.Title, f.Back, f.NextAfterUndo = "Cancel a deletion", "/deletions", "/deletions"
	f.After = func(_ *request, result *change.Result, _ error) {
		if t, ok := result.Data.(*ops.Restored); ok {
			f.Next = topicAddress(t.Name)
		}
	}
	return func(r *request) (*change.Plan, error) {
		return change.CancelDeletion(r, r.client, ops.Restore{Topic: id})
	}
}

func finishDeletionForm(r *request, f *form) planner {
	f.Title, f.Back = "Finish the deletion of "+r.path("topic"), "/deletions"
	return func(r *request) (*change.Plan, error) {
		without, err := r.brokerID()
		if err != nil {
			return nil, err
		}
		d, err := r.client.Deletion(r, r.path("topic"))
		if err != nil {
			return nil, err
		}
		return change.FinishDeletion(d, without)
	}
}

func patternForm(_ *request, f *form) planner {
	f.Title, f.Back = "Protect topics by a pattern", "/deletions"
	pattern := f.add(field{Name: "pattern", Label: "Pattern of topics to protect", Placeholder: "payments*",
		IsRequired: true})
	return func(r *request) (*change.Plan, error) {
		p, err := change.ProtectPattern(r, r.client, pattern.text())
		if err == nil {
			p.Facts = append(p.Facts, change.Fact{Label: "Matches", Text: r.matchesOf("topic", pattern.text())})
		}
		return p, err
	}
}
