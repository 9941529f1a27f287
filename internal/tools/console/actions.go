package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/ops"
)

// action makes a change. It returns a sentence about the result, and the next page. r.undo gets the form that undoes
// the change.
type action func(r *request, form url.Values) (said, next string, err error)

// actions are the changes by their address. Each is called through changing, which refuses them if changes are off.
var actions = map[string]action{
	"/topics":                   createTopic,
	"/topics/{topic}/delete":    deleteTopic,
	"/trash/{id}/restore":       restoreTopic,
	"/trash/{id}/purge":         purgeTopic,
	backupPath:                  restoreBackup,
	applyUndoPath:               applyUndo,
	purgeUndoPath:               purgeUndo,
	"/settings":                 changeSetting,
	"/selected/protect":         protectSelected,
	"/selected/delete":          deleteSelected,
	"/selected/restore":         restoreSelected,
	cancelPath:                  cancelDeletion,
	finishPath:                  finishDeletion,
	"/brokers/{broker}/level":   changeLogLevel,
	"/access/quotas":            changeQuota,
	"/topics/{topic}/protect":   protect,
	"/topics/{topic}/unprotect": unprotect,
	"/topics/{topic}/produce":   produce,
	truncatePath:                truncate,
	recordPath:                  enterRecord,
	"/groups/{group}/seek":      seek,
	"/moves/plan":               enterPlan,
	"/moves/start":              startMoves,
	"/moves/throttle":           throttleMoves,
	"/moves/elect":              elect,
	"/moves/cancel":             cancelMoves,
	balancePath:                 balance,
	removalPath:                 removeBroker,
	keepPath:                    keepBroker,
	"/controller/move":          handOver,
	"/deletions/protect":        protectPatterns,
	"/access/rules":             addRule,
	"/access/rules/remove":      removeRule,
	"/access/users":             createUser,
	deleteUserPath:              deleteUser,
	passwordPath:                changePassword,
	deleteGroupPath:             deleteGroup,
	growPath:                    growTopic,
}

// maxForm has room for a record of 1 MiB, of which a browser may send each byte as three.
const maxForm = 4 << 20

// changing serves a change. It refuses the change unless web.access allows it, logs it with the user, and answers with
// a redirect.
func (s *Server) changing(act action) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.o.Changes {
			http.Error(w, "This console is read-only. To allow changes, set web.access=full in the broker's configuration.", http.StatusForbidden)
			return
		}
		se := s.sessions.of(r)
		if se == nil {
			if s.o.NeedsLogin {
				s.loginPage(w, r, http.StatusForbidden, s.site.backTo(r), "You are not signed in, or your session has ended. Nothing was changed.")
			} else {
				http.Error(w, capital(s.sessions.whyNoBroker().Error())+". Nothing was changed.", http.StatusServiceUnavailable)
			}
			return
		}
		defer s.sessions.weigh(se)
		form := se.newMeter()
		defer form.Close()
		if !readForm(w, r, form) {
			return
		}
		req := &request{Server: s, session: se, url: r.URL, path: r.PathValue, from: hostOf(r)}
		var said, next string
		// The audit has the address of this broker for every change. The client id adds that of the browser.
		err := withNewClient(r.Context(), se.client, "console for "+req.from, func(ctx context.Context, c *ops.Client) (err error) {
			answers := se.newAnswers(c)
			c.Configure(ops.Options{Memory: answers}) // a change needs whole and present answers
			ctx, lists := answers.Hold(ctx)
			defer lists.Release()
			req.Context, req.part, req.client = ctx, ctx, c
			busy := s.pages.run(ctx, visitorOf(se, r), func() { said, next, err = act(req, r.PostForm) })
			if err != nil {
				return cmp.Or(lists.Seal(), err)
			}
			return busy
		})
		se.cache.Clear()
		s.o.Log.Info("change requested in the console", "request", r.URL.Path, "user", se.user, "client", r.RemoteAddr, "outcome", outcome(err))
		if err != nil {
			said, next, req.undo = failureNote(err), s.site.backTo(r), note{Failed: true, typed: typedOf(r.PostForm)}
		}
		if said == "" { // the next page shows the result
			http.Redirect(w, r, next, http.StatusSeeOther)
			return
		}
		told := req.undo // a pointer into req would keep its client
		told.Text, told.size = said, formSize(r)
		http.Redirect(w, r, withQuery(next, "said="+se.say(&told)), http.StatusSeeOther)
	})
}

// formCopies is the number of copies of a form while it is read and decoded.
const formCopies = 4

func formSize(r *http.Request) int {
	if r.ContentLength < 0 {
		return maxForm
	}
	return int(min(r.ContentLength, maxForm))
}

// readForm fills r.PostForm, or answers with an error and returns false.
func readForm(w http.ResponseWriter, r *http.Request, m *memory.Meter) bool {
	if err := cover(r.Context(), m, formSize(r), formCopies); err != nil {
		http.Error(w, "Nothing was changed. "+sentence(err), http.StatusServiceUnavailable)
		return false
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	err := r.ParseForm()
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		http.Error(w, fmt.Sprintf("Nothing was changed. This form has more than %d MiB. Use the command line for it.",
			maxForm>>20), http.StatusRequestEntityTooLarge)
		return false
	}
	if err != nil {
		http.Error(w, "This form cannot be read.", http.StatusBadRequest)
		return false
	}
	return true
}

// withNewClient calls do with a client that logs in again like the given one, and with the time limit of a page.
func withNewClient(ctx context.Context, like *ops.Client, id string, do func(context.Context, *ops.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	c, err := like.Again(kgo.ClientID(id)) // brokers show it in their audit
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}

// typedMax limits the bytes of a refused form that a session keeps.
const typedMax = 16 << 10

// typedOf returns the fields of a refused form, so that the person need not type them again.
func typedOf(form url.Values) url.Values {
	if len(form.Encode()) > typedMax {
		return nil
	}
	return form
}

func outcome(err error) string {
	if err != nil {
		return err.Error()
	}
	return "done"
}

// newTopicOf reads the form for a new topic.
func newTopicOf(form url.Values) (t ops.NewTopic, err error) {
	t = ops.NewTopic{Name: strings.TrimSpace(form.Get("name")), Settings: map[string]string{}}
	for field, into := range map[string]*int{"partitions": &t.Partitions, "copies": &t.Copies} {
		if text := form.Get(field); text != "" {
			if *into, err = strconv.Atoi(text); err != nil {
				return t, fmt.Errorf("%q is not a number of %s", text, strings.Replace(field, "copies", "replicas", 1))
			}
		}
	}
	policy, keep := form.Get("cleanup"), strings.TrimSpace(form.Get("keep"))
	if policy != "" {
		t.Settings["cleanup.policy"] = policy
	}
	switch _, notNumber := strconv.ParseUint(keep, 10, 64); {
	case keep == "":
	case notNumber == nil: // Kafka's unit is milliseconds, which nobody means here
		return t, &ops.Error{Kind: ops.Usage, Text: keep + " has no unit", Next: fmt.Sprintf("Write %[1]sd for days, %[1]sh for hours or %[1]sm for minutes.", keep)}
	case policy == "compact" && keep != "forever":
		return t, &ops.Error{Kind: ops.Usage, Text: "compaction alone keeps the last record of each key forever", Next: "Leave the time empty, or choose both cleanup policies."}
	default:
		t.Settings["retention.ms"], err = ops.Raw("retention.ms", keep)
	}
	return t, err
}

func createTopic(r *request, form url.Values) (string, string, error) {
	t, err := newTopicOf(form)
	if err != nil {
		return "", "", err
	}
	made, err := r.client.CreateTopic(r, t, false)
	if err != nil {
		return "", "", err
	}
	r.undo.Preview = deletionAddress(made.Name)
	return fmt.Sprintf("Created %s with %s.", made.Name, klammapi.Plural(made.Partitions, "partition")), topicAddress(made.Name), nil
}

func deleteTopic(r *request, form url.Values) (string, string, error) {
	name := r.path("topic")
	if form.Get("name") != name {
		return "", "", errors.New("the typed name is different")
	}
	said, err := r.deleteTopics([]string{name}, form)
	return said, "/deletions", err
}

func protect(r *request, _ url.Values) (string, string, error) {
	name := r.path("topic")
	p, err := r.client.Protect(r, name, false)
	if !p.Was {
		r.undo = removalOf(name, "deletion.protection")
	}
	return name + " is protected: nobody can delete it.", topicAddress(name), err
}

// removalOf returns the undo that removes a setting of a topic.
func removalOf(topic, key string) note {
	return note{Undo: "/settings", Fields: map[string]string{"of": "topic/" + topic, "key": key}}
}

const protectionPause = 10 * time.Minute

func unprotect(r *request, _ url.Values) (string, string, error) {
	name := r.path("topic")
	p, err := r.client.Unprotect(r, name, protectionPause, false)
	if err != nil {
		return "", "", err
	}
	r.undo = removalOf(name, "deletion.protection.suspended.until")
	return fmt.Sprintf("%s can be deleted until %s. Then it is protected again.", name, p.Until.UTC().Format("15:04:05 MST")), topicAddress(name), nil
}

func restoreTopic(r *request, form url.Values) (string, string, error) {
	d, err := r.deleted(r.path("id"))
	if err != nil {
		return "", "", err
	}
	if d.NameTaken && !form.Has("as") && !form.Has("swap") { // the button of a note, which has no preview
		return "", "/trash/" + d.TopicID, nil
	}
	restore := ops.Restore{Topic: d.TopicID, Swap: form.Get("swap") != "", Merge: form.Get("merge") != ""}
	if as := strings.TrimSpace(form.Get("as")); !restore.Swap && as != d.Topic { // the browser sends the field with both buttons
		restore.As = as
	}
	return r.restore(restore, d.Topic)
}

// restore restores a topic that had some name, and offers the preview of the way back.
func (r *request) restore(asked ops.Restore, name string) (said, next string, err error) {
	swapped, lookupErr := "", error(nil)
	if asked.Swap {
		swapped, lookupErr = r.client.TopicID(r, name)
	}
	t, err := r.client.RestoreTopic(r, asked, false)
	if err != nil {
		return "", "", err
	}
	if r.undo.Preview = deletionAddress(t.Name); asked.Swap && lookupErr == nil {
		r.undo.Preview = "/trash/" + swapped // that page swaps them again
	}
	said = fmt.Sprintf("Restored %s with %s.", t.Name, klammapi.Plural(t.Partitions, "partition"))
	said = strings.Join(append([]string{said}, t.Warnings()...), " ")
	return said, topicAddress(t.Name), nil
}

func purgeTopic(r *request, form url.Values) (string, string, error) {
	d, err := r.client.PurgeTopic(r, r.path("id"), true)
	if err != nil {
		return "", "", err
	}
	if form.Get("name") != d.Topic {
		return "", "", errors.New("the typed name is different")
	}
	if _, err := r.client.PurgeTopic(r, d.TopicID, false); err != nil {
		return "", "", err
	}
	said := fmt.Sprintf("Removed %s permanently. This frees %s.", d.Topic, d.Bytes)
	for _, line := range r.client.TopicInBucket(r, d.Topic, d.TopicID) {
		said += " " + line + "."
	}
	return said, "/deletions", nil
}

func seek(r *request, form url.Values) (string, string, error) {
	name := r.path("group")
	to, err := seekTo(form.Get("to"))
	if err != nil {
		return "", "", err
	}
	to.Live = form.Has("live")
	steps, err := r.client.PlanSeek(r, name, nil, to)
	if err != nil {
		return "", "", err
	}
	isRunning := false
	if to.Live {
		isRunning, err = r.client.SeekLive(r, name, steps)
	} else {
		err = r.client.Seek(r, name, steps)
	}
	if err != nil {
		return "", "", err
	}
	if isRunning { // the group's page shows the members that have yet to follow
		before, after := ops.LiveOffsets(steps)
		if len(before) > 0 {
			r.undo = note{Undo: groupAddress(name) + "/seek", Fields: map[string]string{"to": before.String(), "live": "1"}}
		}
		said := fmt.Sprintf("Reset the offsets of %s in %s.", name, klammapi.Plural(after.Len(), "partition"))
		return said + " Its members follow within seconds.", groupAddress(name), nil
	}
	r.undo = note{Undo: groupAddress(name) + "/seek", Fields: map[string]string{"to": ops.OffsetsBefore(steps).String()}}
	return fmt.Sprintf("Reset the offsets of %s in %s.", name, klammapi.Plural(len(steps), "partition")), groupAddress(name), nil
}

func elect(r *request, _ url.Values) (string, string, error) {
	parts, err := r.client.ToElect(r, "", false)
	if err != nil || len(parts) == 0 {
		return "All partitions are led by their preferred replicas.", "/moves", err
	}
	n, err := r.client.Elect(r, parts, false)
	return klammapi.Plural(n, "partition") + " went back to their preferred replicas.", "/moves", err
}

func cancelMoves(r *request, form url.Values) (string, string, error) {
	n, err := r.client.CancelReassignments(r, form.Get("topic"))
	return "Cancelled the reassignment of " + klammapi.Plural(n, "partition") + ".", "/moves", err
}

// failureNote returns the note about a change that ended with an error. Without an answer, its outcome is unknown.
func failureNote(err error) string {
	if e, ok := errors.AsType[*ops.Error](err); ok && isUnanswered(e) {
		return capital(e.Text) + ". The change may still happen. Check that before you repeat it."
	}
	return "Not done: " + err.Error()
}
