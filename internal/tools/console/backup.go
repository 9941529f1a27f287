package console

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// backupPath has the preview and the action of a restore from the backup.
const backupPath = "/backup/{id}/restore"

func backupAddress(q klammapi.BucketRestore) string {
	fields := map[string]string{"as": q.As}
	if !q.At.IsZero() {
		fields["at"] = q.At.UTC().Format(time.RFC3339Nano)
	}
	return strings.TrimSuffix("/backup/"+url.PathEscape(q.Topic)+"/restore?"+queryOf(fields), "?")
}

// planBackup checks the restore that a form asks for.
func (r *request) planBackup(form url.Values) (q klammapi.BucketRestore, t *klammapi.BucketTopic, err error) {
	q = klammapi.BucketRestore{Topic: r.path("id"), As: strings.TrimSpace(form.Get("as"))}
	if form.Get("keep") != "" {
		q.Settings = map[string]string{"retention.ms": "-1"}
	}
	if at := form.Get("at"); at != "" {
		if q.At, err = time.Parse(time.RFC3339, at); err != nil {
			return q, nil, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not the time of a restore point", at),
				Next: "Choose one in Deletions & undo."}
		}
		if err := ops.CheckPast(q.At, r.o.Now()); err != nil {
			return q, nil, err
		}
	}
	t, err = backup.PlanRestore(r, r.client, q)
	return q, t, err
}

type backupPage struct {
	*klammapi.BucketTopic
	Refusal string // another name may end it
	Command string
}

func previewBackup(r *request) (any, error) {
	q, t, err := r.planBackup(r.url.Query())
	if ops.IsRefusal(err) {
		return backupPage{Refusal: sentence(err)}, nil
	}
	return backupPage{BucketTopic: t, Command: ops.BucketRestoreCommand(q)}, err
}

// restoreBackup begins a restore, and waits a moment, which is enough for a small topic.
func restoreBackup(r *request, form url.Values) (string, string, error) {
	q, t, err := r.planBackup(form)
	if err != nil {
		return "", "", err
	}
	if err := backup.BeginRestore(r, r.client, q, t); err != nil {
		return "", "", err
	}
	ctx, cancel := context.WithTimeout(r, partTimeout)
	defer cancel()
	err = backup.AwaitRestore(ctx, r.client, t, func(klammapi.BucketDownload) {})
	if ops.Partial.Is(err) {
		return "Restoring " + t.Name + " from the backup. It appears when its brokers have downloaded it.", "/deletions", nil
	}
	return "Restored " + t.Name + " from the backup.", topicAddress(t.Name), err
}
