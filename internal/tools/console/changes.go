package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/change"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
)

// Every change goes the same way:
//
//  1. A link or a form leads to the address of its changeForm, which gets the key of a new intent.
//  2. That page makes a plan, shows it, and keeps it in the session.
//  3. Its button posts the id of the plan to carryOutPattern, which carries it out once.
//
// A changeForm is only ever asked for a plan, so a new one cannot change the cluster in another way.

// changeForm is a kind of change.
type changeForm struct {
	nav string
	// read adds all fields to the form. Refusing them is left to the planner, so that the page has them all.
	read func(*request, *form) planner
}

// changeForms are the kinds of changes by their address.
var changeForms = map[string]changeForm{
	"/topics/new":                         {"topics", newTopicForm},
	"/topics/{topic}/delete":              {"topics", deleteTopicForm},
	"/topics/{topic}/grow":                {"topics", growForm},
	"/topics/{topic}/truncate":            {"topics", truncateForm},
	"/topics/{topic}/protect":             {"topics", protectForm},
	"/topics/{topic}/unprotect":           {"topics", unprotectForm},
	"/topics/{topic}/record":              {"topics", recordForm},
	topicRulesPath + "/set":               {"topics", setRuleForm},
	topicRulesPath + "/delete":            {"topics", deleteRuleForm},
	"/selected/protect":                   {"topics", protectSelectedForm},
	"/selected/delete":                    {"topics", deleteSelectedForm},
	"/settings":                           {"topics", settingForm},
	"/schema/add":                         {"schemas", addSchemaForm},
	"/schema/delete":                      {"schemas", deleteSchemaForm},
	"/groups/{group}/seek":                {"groups", resetForm},
	"/groups/{group}/delete":              {"groups", deleteGroupForm},
	"/trash/{id}":                         {"deletions", restoreForm},
	"/trash/{id}/purge":                   {"deletions", purgeForm},
	"/backup/{id}/restore":                {"deletions", backupForm},
	"/undo/{id}/apply":                    {"deletions", applyEntryForm},
	"/undo/{id}/purge":                    {"deletions", purgeEntryForm},
	"/deletions/{id}/cancel":              {"deletions", cancelDeletionForm},
	"/deletions/{topic}/without/{broker}": {"deletions", finishDeletionForm},
	"/deletions/protect":                  {"deletions", patternForm},
	"/moves/plan":                         {"moves", reassignForm},
	"/moves/plan/manual":                  {"moves", manualPlanForm},
	"/moves/throttle":                     {"moves", throttleForm},
	"/moves/elect":                        {"moves", electionForm},
	"/moves/cancel":                       {"moves", cancelMovesForm},
	"/moves/balance":                      {"brokers", balanceForm},
	"/brokers/{broker}/remove":            {"brokers", decommissionForm},
	"/brokers/{broker}/forget":            {"brokers", forgetBrokerForm},
	"/brokers/{broker}/keep":              {"brokers", keepBrokerForm},
	"/brokers/{broker}/level":             {"brokers", logLevelForm},
	"/controller/move":                    {"controller", controllerForm},
	"/access/rules":                       {"access", createACLForm},
	"/access/rules/remove":                {"access", deleteACLForm},
	"/access/quotas":                      {"access", quotaForm},
	"/access/users":                       {"access", createUserForm},
	"/access/users/password":              {"access", passwordForm},
	"/access/users/delete":                {"access", deleteUserForm},
}

const (
	carryOutPattern = "POST /changes/{intent}/{plan}"
	undoPath        = "/changes/undo"

	intentParameter = "preview"
	noteParameter   = "said"
)

// posted reads a form of a session, and redirects to the address that serve returns. If the form changes something,
// web.access must allow that.
func (s *Server) posted(changes bool, serve func(*request, url.Values) string) http.Handler {
	return s.site.sameSite(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if changes && !s.o.Changes {
			http.Error(w, "This console is read-only. To allow changes, set web.access=full in the broker's configuration.",
				http.StatusForbidden)
			return
		}
		se := s.sessions.of(r)
		switch {
		case se == nil && s.o.NeedsLogin:
			s.loginPage(w, r, http.StatusForbidden, s.site.backTo(r),
				"You are not signed in, or your session has ended. This request has changed nothing.")
			return
		case se == nil:
			http.Error(w, capital(s.sessions.whyNoBroker().Error())+". This request has changed nothing.",
				http.StatusServiceUnavailable)
			return
		}
		defer s.sessions.weigh(se)
		meter := se.newMeter()
		defer meter.Close()
		if readForm(w, r, meter) {
			asked := &request{Context: r.Context(), Server: s, session: se, visitor: visitorOf(se, r), url: r.URL,
				path: r.PathValue, from: hostOf(r), referrer: s.site.backTo(r)}
			http.Redirect(w, r, serve(asked, r.PostForm), http.StatusSeeOther)
		}
	}))
}

// maxForm has room for a record of 1 MiB, of which a browser may send each byte as three.
const maxForm = 4 << 20

// formCopies is the number of copies of a form while it is read and decoded.
const formCopies = 4

// readForm fills r.PostForm, or answers with an error and returns false.
func readForm(w http.ResponseWriter, r *http.Request, m *memory.Meter) bool {
	size := maxForm
	if r.ContentLength >= 0 {
		size = int(min(r.ContentLength, maxForm))
	}
	if err := cover(r.Context(), m, size, formCopies); err != nil {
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

// previewOf begins an intent with a form, and returns the address of its preview.
func (r *request) previewOf(address string, typed url.Values) string {
	own := url.Values{}
	for name, values := range typed { // they are parts of the whole request
		for _, v := range values {
			own.Add(strings.Clone(name), strings.Clone(v))
		}
	}
	return withQuery(address, intentParameter+"="+r.session.intents.draft(own))
}

// sendForm leads from a posted form to its preview.
func sendForm(r *request, typed url.Values) string { return r.previewOf(r.url.EscapedPath(), typed) }

// confirm serves the button of a preview.
func confirm(r *request, sent url.Values) string {
	key, intents := r.path("intent"), r.session.intents
	o := intents.offer(key, r.path("plan"))
	_, earlier := intents.state(key)
	switch {
	case o != nil && o.form.isEdited(sent):
		return r.previewOf(o.address, sent)
	case earlier != nil:
		return earlier.await()
	case o == nil:
		return intents.say(r.referrer, note{Kind: badNote, Text: "That preview is no longer known, so this request " +
			"has changed nothing. If you pressed its button before, check the audit log."})
	case o.plan.Risk >= change.Loses && strings.TrimSpace(sent.Get("confirm")) != o.plan.Name:
		return intents.say(r.previewOf(o.address, o.form.values()),
			note{Kind: badNote, Text: "Not done: to confirm this change, type " + o.plan.Name + "."})
	}
	return r.carryOut(key, o)
}

// carryOut carries out an offer unless its intent has had one, and returns the page with the first result.
func (r *request) carryOut(key string, o *offer) string {
	out, isFirst := r.session.intents.claim(key)
	if !isFirst {
		return out.await()
	}
	defer close(out.done)
	out.question = o.plan.Question
	out.note, out.next = note{Kind: badNote, Text: "The console failed. " + mayHappen}, o.form.Back // after a panic
	// A second click makes the browser drop this request, and that must not stop the change halfway.
	r.Context = context.WithoutCancel(r.Context)
	result := &change.Result{}
	err := r.withNewClient(func(r *request) (err error) {
		busy := r.pages.run(r, r.visitor, func() {
			if result, err = o.plan.CarryOut(r, r.client); o.form.After != nil && result.HasBegun {
				o.form.After(r, result, err)
			}
		})
		return cmp.Or(busy, r.client.ExplainRefusal(r, err))
	})
	r.session.cache.Clear()
	path, _, _ := strings.Cut(o.address, "?")
	r.o.Log.Info("change requested in the console", "request", path, "user", r.session.user, "client", r.from,
		"outcome", outcomeText(err))
	out.note, out.undo = noteOf(key, result, err), result.Undo
	if result.Text != "" || isUncertain(result, err) { // that page shows what has become of it
		out.next = cmp.Or(o.form.Next, o.form.Back)
		out.page, out.pageAfterUndo = out.next, o.form.NextAfterUndo
	} else {
		out.next = r.previewOf(o.address, o.form.values())
	}
	out.next = withQuery(out.next, noteParameter+"="+url.QueryEscape(key))
	return out.next
}

// await returns the page with the result, when the change has ended.
func (out *outcome) await() string {
	<-out.done // within pageTimeout
	return out.next
}

func outcomeText(err error) string {
	if err != nil {
		return err.Error()
	}
	return "done"
}

// withNewClient calls do with a copy of the request whose client gives whole and present answers, as a change needs
// them. The audit log has the address of this broker for every change, so the client id adds that of the browser.
func (r *request) withNewClient(do func(*request) error) error {
	return withNewClient(r, r.session.client, "console for "+r.from, func(ctx context.Context, c *ops.Client) error {
		answers := r.session.newAnswers(c)
		c.Configure(ops.Options{Memory: answers, Summaries: ownbroker.Of(c), Limits: &pageLimits})
		ctx, lists := answers.Hold(ctx)
		defer lists.Release()
		own := *r
		own.Context, own.part, own.client = ctx, ctx, c
		err := do(&own)
		return cmp.Or(lists.Seal(), err)
	})
}

// withNewClient calls do with a client that logs in again like the given one, and with the time limit of a page.
func withNewClient(ctx context.Context, like *ops.Client, id string, do func(context.Context, *ops.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	c, err := like.Again(kgo.ClientID(id))
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}
