package console

import (
	"errors"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// trashPage is a deleted topic with the preview of its restore.
type trashPage struct {
	klammapi.DeletedTopic
	Notes     []string
	NeedsName bool // the topic that has its name hinders the restore
	Merges    bool // that topic was created on purpose, and can be merged
}

func trash(r *request) (any, error) {
	d, err := r.deleted(r.path("id"))
	if err != nil {
		return nil, err
	}
	t, err := r.client.RestoreTopic(r, ops.Restore{Topic: d.TopicID, Merge: true}, true)
	p := trashPage{DeletedTopic: d, NeedsName: err != nil && d.NameTaken}
	if err != nil {
		var e *ops.Error
		if p.NeedsName && errors.As(err, &e) {
			e.Next = "" // the form has the other ways
		}
		p.Notes = []string{sentence(err)}
		return p, nil
	}
	p.Notes, p.Merges = t.Warnings(), t.Merge != nil && t.Merge.OnPurpose
	return p, nil
}

// deleted returns a deleted topic by its id, or the latest one with a name.
func (r *request) deleted(id string) (klammapi.DeletedTopic, error) {
	all, err := r.client.DeletedTopics(r)
	if err != nil {
		return klammapi.DeletedTopic{}, err
	}
	at := slices.IndexFunc(all, func(d klammapi.DeletedTopic) bool { return d.TopicID == id || d.Topic == id })
	if at < 0 {
		return klammapi.DeletedTopic{}, &ops.Error{Kind: ops.NotFound, Text: "this topic is no longer in the trash", Next: "It was restored already, or removed permanently. The audit log shows by whom."}
	}
	return all[at], nil
}
