package console

import (
	"net/url"
	"regexp"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// waysAddress returns the page with the ways back of a topic or a group.
func waysAddress(name string) string { return "/undo?name=" + url.QueryEscape(name) }

// wayList is the data of the template "ways".
type wayList struct {
	Ways    []wayRow
	More    int
	Unasked []ops.Unasked
}

func newWayList(ways []ops.Way, unasked []ops.Unasked) wayList {
	l := wayList{More: max(len(ways)-rowsShown, 0), Unasked: unasked}
	for _, w := range ways[:len(ways)-l.More] {
		l.Ways = append(l.Ways, wayRow{w})
	}
	return l
}

type wayRow struct{ ops.Way }

// Change returns what was changed, with the values of settings in readable form.
func (w wayRow) Change() string {
	if w.Kind != "settings" { // the name of a group may look like a setting
		return w.What
	}
	return withReadableValues(w.What)
}

var numericSetting = regexp.MustCompile(`[a-z][a-z.]*=-?\d+\b`)

// withReadableValues turns "retention.ms=259200000" in a text into "retention.ms=3 days".
func withReadableValues(text string) string {
	return numericSetting.ReplaceAllStringFunc(text, func(setting string) string {
		key, value, _ := strings.Cut(setting, "=")
		return key + "=" + ops.Readable(key, value)
	})
}

// Preview returns the page from which the way is taken, or "".
func (w wayRow) Preview() string {
	switch w.From {
	case ops.FromUndo:
		return entryAddress(w.ID, "apply")
	case ops.FromTrash:
		return "/trash/" + w.ID
	case ops.FromDeletion:
		return "/deletions/" + w.ID + "/cancel"
	case ops.FromBackup:
		return backupAddress(w.BucketRestore())
	}
	return ""
}

// Purge returns the page that makes the change final, or "".
func (w wayRow) Purge() string {
	switch w.From {
	case ops.FromUndo:
		return entryAddress(w.ID, "purge")
	case ops.FromTrash, ops.FromDownload:
		return "/trash/" + w.ID + "/purge"
	}
	return ""
}

// Left returns the share of its time that the way still has.
func (w wayRow) Left(now time.Time) float64 {
	return float64(w.Until.Sub(now)) / float64(max(w.Until.Sub(w.At), 1))
}

type waysPage struct {
	wayList
	Name, Lead, Command string
}

func waysBack(r *request) (any, error) {
	name := r.query("name")
	if name == "" {
		return nil, &ops.Error{Kind: ops.Usage, Text: "this page needs the name of a topic, a group or a principal",
			Next: "Deletions & undo lists all changes that can be undone."}
	}
	b := r.client.WaysBack(r, name)
	p := waysPage{newWayList(b.Ways, b.Unasked), name, "The first row undoes the latest change.",
		klammapi.UndoCommand(name)}
	if len(b.Ways) == 0 {
		_, err := b.Best()
		p.Lead = sentence(err)
	}
	return p, nil
}
