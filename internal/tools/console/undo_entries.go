package console

import (
	"errors"
	"net/url"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// Each address has a preview and an action.
const (
	applyUndoPath = "/undo/{id}/apply"
	purgeUndoPath = "/undo/{id}/purge"
)

func entryAddress(id, verb string) string { return "/undo/" + url.PathEscape(id) + "/" + verb }

// effectsShown limits the settings, offsets or ACLs in a preview.
const effectsShown = 20

func entryPreview(u *klammapi.UndoResult, verb, also string) preview {
	p := preview{Back: "/deletions", Action: entryAddress(u.ID, verb), Command: shell.Command("klamm undo", verb, u.ID),
		Facts: []fact{{"Change", u.What}, {"By", u.By}, {"Kept", u.Returns}}, Warnings: u.Notes}
	for _, effect := range u.Effects[:min(len(u.Effects), effectsShown)] {
		p.Facts = append(p.Facts, fact{"Will", effect})
	}
	for _, e := range u.Also {
		p.Warnings = append(p.Warnings, also+e.What+".")
	}
	return p
}

func previewUndo(r *request) (any, error) {
	u, err := r.client.Undo(r, r.path("id"), true)
	if err != nil {
		return impossible(err)
	}
	p := entryPreview(u, "apply", "A later change is undone with it: ")
	p.Title, p.Lead, p.Button = "Undo this change?", "It brings back "+u.Returns+".", "Undo"
	for _, seek := range u.Seeks {
		p.Warnings = append(p.Warnings, "A group may have skipped these records. Afterwards, reset its offsets with: "+seek)
	}
	if u.State == "applied" {
		p.Lead, p.Action = "It was undone already.", ""
	}
	return p, nil
}

func applyUndo(r *request, _ url.Values) (string, string, error) {
	u, err := r.client.Undo(r, r.path("id"), false)
	if err != nil {
		return "", "", err
	}
	return strings.Join(append([]string{"Brought back " + u.Returns + "."}, u.Notes...), " "), "/deletions", nil
}

// purgeWord confirms a purge.
const purgeWord = "purge"

func previewPurgeUndo(r *request) (any, error) {
	u, err := r.client.PurgeUndo(r, klammapi.UndoRequest{ID: r.path("id"), DryRun: true})
	if err != nil {
		return impossible(err)
	}
	p := entryPreview(u, "purge", "An earlier change becomes final with it: ")
	p.Title, p.Lead, p.Button, p.Confirm = "Make this change final?", "It gives up "+u.Returns+".", "Purge", purgeWord
	p.Loss = "Afterwards it cannot be undone."
	return p, nil
}

func purgeUndo(r *request, form url.Values) (string, string, error) {
	if form.Get("confirm") != purgeWord {
		return "", "", errors.New("the typed word is different")
	}
	u, err := r.client.PurgeUndo(r, klammapi.UndoRequest{ID: r.path("id")})
	if err != nil {
		return "", "", err
	}
	return strings.Join(append([]string{"The change is final."}, u.Notes...), " "), "/deletions", nil
}

// impossible explains why an entry cannot be applied or purged. The audit log also links to entries that have ended.
func impossible(err error) (any, error) {
	if !ops.IsRefusal(err) && !ops.NotFound.Is(err) && !ops.Denied.Is(err) {
		return nil, err
	}
	return preview{Title: "That is not possible", Lead: sentence(err), Back: "/deletions"}, nil
}
