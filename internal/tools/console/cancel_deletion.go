package console

import (
	"fmt"
	"net/url"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const cancelPath = "/deletions/{id}/cancel"

func previewCancelDeletion(r *request) (any, error) {
	d, err := r.client.DeletionToCancel(r, r.path("id"))
	if err != nil {
		return nil, err
	}
	p := preview{Title: "Cancel the deletion of " + d.Topic + " and restore it?", Back: "/deletions", Button: "Restore", Action: r.url.Path,
		Lead:     "The topic returns with its records, settings and offsets, from the replicas on the running brokers. For that, the deletion stops waiting for the others.",
		Warnings: ops.CancelWarnings(d), Command: klammapi.UndoCommand(d.Topic)}
	return p, nil
}

func cancelDeletion(r *request, _ url.Values) (string, string, error) {
	d, err := r.client.DeletionToCancel(r, r.path("id"))
	if err != nil {
		return "", "", err
	}
	if err := r.client.FinishWithoutAbsent(r, d); err != nil {
		return "", "", err
	}
	said, next, err := r.restore(ops.Restore{Topic: d.TopicID}, d.Topic)
	if err != nil { // the first step was done, so "Not done" would be wrong
		r.undo.Failed = true
		return fmt.Sprintf("The deletion of %s no longer waits for brokers that are down, but the topic was not restored. %s", d.Topic, sentence(err)), "/deletions", nil
	}
	return said, next, nil
}
