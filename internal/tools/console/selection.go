package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// selectedMax limits the topics that are changed together. A person should be able to check each.
const selectedMax = 50

// selection returns the topics that are selected in a form.
func selection(form url.Values) ([]string, error) {
	topics := slices.Compact(slices.Sorted(slices.Values(form["topic"])))
	if len(topics) == 0 || len(topics) > selectedMax {
		return nil, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("this needs 1 to %d selected topics", selectedMax), Next: "For more topics, use a pattern: klamm topic delete 'test-*'"}
	}
	return topics, nil
}

func previewProtectSelected(r *request) (any, error) {
	topics, err := selection(r.url.Query())
	return preview{Title: "Protect " + klammapi.Plural(len(topics), "topic") + "?", Lead: "No client can delete a protected topic, whatever its permissions.",
		Facts:   []fact{{"Topics", strings.Join(topics, ", ")}},
		Command: "klamm topic protect TOPIC", Back: "/topics", Button: "Protect", Action: "/selected/protect", Fields: url.Values{"topic": topics}}, err
}

func protectSelected(r *request, form url.Values) (string, string, error) {
	topics, err := selection(form)
	for i, topic := range topics {
		if _, err := r.client.Protect(r, topic, false); err != nil {
			return fmt.Sprintf("Protected %d of %s. %s", i, klammapi.Plural(len(topics), "topic"), sentence(err)), "/topics", nil
		}
	}
	return "Protected " + some(topics), "/topics", err
}

func previewDeleteSelected(r *request) (any, error) {
	topics, err := selection(r.url.Query())
	if err != nil {
		return nil, err
	}
	uses, errs := make([]*ops.TopicUse, len(topics)), make([]error, len(topics))
	var lookups []func()
	for i, topic := range topics {
		lookups = append(lookups, func() { uses[i], errs[i] = r.client.TopicUse(r, topic) })
	}
	together(lookups...)
	p := preview{Title: "Nothing to delete", Back: "/topics", Button: "Delete"}
	var deleted []string
	for i, u := range uses {
		switch {
		case errs[i] != nil:
			p.Warnings = append(p.Warnings, sentence(errs[i]))
		case u.Protected:
			p.Warnings = append(p.Warnings, u.Name+" is protected, and stays.")
		case !u.Allows("delete"):
			p.Warnings = append(p.Warnings, u.Name+" stays, because you lack the permission delete on it.")
		default:
			deleted = append(deleted, u.Name)
			if gap := u.Gap(); gap != "" {
				p.Warnings = append(p.Warnings, u.Name+": "+gap)
			}
			p.Facts = append(p.Facts, fact{u.Name, fmt.Sprintf("%s. Last write: %s. Read by %s.", u.Bytes, u.Written(r.o.Now()), u.ReadBy())})
		}
	}
	if len(deleted) == 0 {
		return p, nil
	}
	p.Title, p.Confirm = "Delete "+klammapi.Plural(len(deleted), "topic")+"?", deletionWords(deleted)
	restorable := r.client.Restorable(r, deleted)
	p.Lead = restorable.Text("them")
	p.Command, p.Action, p.Fields = shell.Command("klamm topic delete", deleted), "/selected/delete", url.Values{"topic": deleted}
	p.warnOfNoRoom(restorable.Full)
	return p, nil
}

func deletionWords(topics []string) string { return fmt.Sprint("delete ", len(topics)) }

func deleteSelected(r *request, form url.Values) (string, string, error) {
	topics, err := selection(form)
	if err != nil {
		return "", "", err
	}
	if form.Get("confirm") != deletionWords(topics) {
		return "", "", errors.New("the typed words are different")
	}
	said, err := r.deleteTopics(topics, form)
	return said, "/deletions", err
}

// deleteTopics deletes topics and describes the outcome. It only returns an error if no topic is gone.
func (r *request) deleteTopics(topics []string, form url.Values) (said string, err error) {
	if err := checkRoom(form, func() klammapi.Brokers { return r.client.Restorable(r, topics).Full }); err != nil {
		return "", err
	}
	ids := map[string]string{}
	for _, name := range topics {
		ids[name], _ = r.client.TopicID(r, name) // the deletion reports the error
	}
	gone, err := r.client.DeleteTopics(r, topics)
	if len(gone) == 0 {
		return "", err
	}
	trash, _ := r.client.DeletedTopics(r) // the audit has the undo, too
	var kept []string
	for _, d := range trash {
		if d.TopicID == ids[d.Topic] { // by id, because the trash may only have an earlier topic of this name
			kept = append(kept, d.TopicID)
		}
	}
	if len(kept) == 1 {
		r.undo.Undo = "/trash/" + kept[0] + "/restore"
	} else if len(kept) > 1 {
		r.undo = note{Undo: "/selected/restore", Fields: map[string]string{"ids": strings.Join(kept, " ")}}
	}
	if said = "Deleted " + some(gone); err != nil {
		said += " " + sentence(err)
	}
	return said, nil
}

// restoreSelected undoes the deletion of several topics. A topic that cannot be restored does not stop the others.
func restoreSelected(r *request, form url.Values) (string, string, error) {
	ids, err := selection(url.Values{"topic": strings.Fields(form.Get("ids"))})
	if err != nil {
		return "", "", err
	}
	var restored []string
	var first error
	for _, id := range ids {
		d, err := r.deleted(id)
		if err == nil && d.NameTaken { // its restore needs a preview
			err = &ops.Error{Text: "topic " + d.Topic + " exists already", Next: "Restore the deleted one from the list."}
		}
		if err == nil {
			_, err = r.client.RestoreTopic(r, ops.Restore{Topic: d.TopicID}, false)
		}
		if first = cmp.Or(first, err); err == nil {
			restored = append(restored, d.Topic)
		}
	}
	if len(restored) == 0 {
		return "", "", first
	}
	slices.Sort(restored)
	r.undo.Preview = "/selected/delete?" + url.Values{"topic": restored}.Encode()
	if first != nil {
		return fmt.Sprintf("Restored only %d of %s: %s %s", len(restored), klammapi.Plural(len(ids), "topic"), some(restored), sentence(first)), "/deletions", nil
	}
	return "Restored " + some(restored), "/topics", nil
}
