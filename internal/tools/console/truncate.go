package console

import (
	"errors"
	"net/url"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const truncatePath = "/topics/{topic}/truncate"

func previewTruncate(r *request) (_ any, err error) {
	name, which := r.path("topic"), "all that it has now"
	args := []any{name}
	var until time.Time
	if text := strings.TrimSpace(r.query("before")); text != "all" {
		if until, err = ops.ParseTime(text, r.o.Now().UTC().Truncate(time.Second)); err != nil {
			return nil, err
		}
		which = "those before " + millis(until)
		args = append(args, shell.Option("--before", until.UTC().Format(time.RFC3339Nano)))
	}
	before, ranges, err := r.client.PlanTruncation(r, name, until, nil)
	if err != nil {
		return nil, err
	}
	p := preview{Title: name + " has no such records", Facts: []fact{{"Records", which}}, Back: topicAddress(name)}
	if len(ranges) == 0 {
		return p, nil
	}
	p.Title = "Delete " + klammapi.Plural(int(r.client.CountRecords(r, ranges).Records), "record") + " of " + name + "?"
	outlook := r.client.Outlook(r, name)
	full := r.client.NoRoomFor(r, outlook)
	if p.Lead = "Consumers that have not read them skip them."; len(full) == 0 {
		p.Lead += " " + outlook.ForTruncation()
	}
	p.Confirm, p.Button, p.Command = name, "Delete", shell.Command("klamm topic truncate", args...)
	// With the offsets in the form, records that arrive after the preview stay.
	p.Action, p.Fields = r.url.EscapedPath(), url.Values{"offsets": {placesText(before, len(before))}}
	p.warnOfNoRoom(full)
	return p, nil
}

func truncate(r *request, form url.Values) (string, string, error) {
	name := r.path("topic")
	if form.Get("confirm") != name {
		return "", "", errors.New("the typed name is different")
	}
	partitions, err := r.client.PartitionCount(r, name)
	if err != nil {
		return "", "", err
	}
	before, err := parsePlaces(form.Get("offsets"), partitions)
	if err != nil || len(before) == 0 {
		return "", "", errors.New("the offsets do not fit the topic. Open the preview again")
	}
	outlook := r.client.Outlook(r, name)
	if err := checkRoom(form, func() klammapi.Brokers { return r.client.NoRoomFor(r, outlook) }); err != nil {
		return "", "", err
	}
	if _, err := r.client.TruncateTopic(r, name, before); err != nil {
		return "", "", err
	}
	told := []string{"Deleted the records of " + name + "."}
	if e := r.client.EntrySince(r, outlook, "records", ""); e != nil {
		r.undo = note{Preview: entryAddress(e.ID, "apply")}
		told = append(told, e.Warnings()...)
	}
	return strings.Join(told, " "), topicAddress(name), nil
}
