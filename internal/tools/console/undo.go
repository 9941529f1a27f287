package console

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// undoForm is the undo of a change that this session has made.
func undoForm(r *request, f *form) planner {
	out := r.session.intents.finished(f.hidden("of"))
	f.Title, f.Back = "Undo", "/deletions"
	if out == nil || out.undo == nil {
		return func(*request) (*change.Plan, error) {
			return nil, badInput("Deletions & undo and the audit log have the changes that can be undone.",
				"the console no longer knows this change")
		}
	}
	f.Back, f.Next = out.page, out.pageAfterUndo
	undo := out.undo
	return func(r *request) (*change.Plan, error) {
		p, err := undo.Plan(r, r.client)
		if address := previewAddress(undo.Command); err != nil && address != "" {
			f.Links = []button{{"Plan it from the current state", address}}
		}
		return p, err
	}
}

// undoNow serves the button of a note. An undo that takes nothing away and has no warning needs no preview: the note
// has said what the change was, and the premises refuse it if anything else has happened since.
func undoNow(r *request, sent url.Values) string {
	key := fmt.Sprintf("%.16X", sha256.Sum256([]byte(sent.Get("of")))) // the same for each click
	f := &form{typed: sent}
	var o *offer
	var err error
	busy := r.pages.run(r, r.visitor, func() { o, err = r.plan(f, undoForm(r, f)) })
	if _, earlier := r.session.intents.state(key); earlier != nil { // only now, because its effect may have spoilt the plan
		return earlier.await()
	}
	if busy == nil && len(f.Links) > 0 && !errors.Is(err, change.ErrOutdated) { // that form has further choices
		return f.Links[0].Address
	}
	if cmp.Or(busy, err) != nil || o.plan.IsEmpty() || o.plan.Risk > change.Harmless || len(o.plan.AllWarnings()) > 0 {
		return undoPath + "?" + url.Values{"of": {sent.Get("of")}, intentParameter: {key}}.Encode()
	}
	return r.carryOut(key, o)
}

// previewAddress returns the preview of the change that a command makes, or "" if there is none. The console never runs
// the command itself: the cluster may have changed since, and clients may write to the audit topic.
func previewAddress(command string) string {
	w := shell.Words(command)
	if end := slices.Index(w, "--"); end >= 0 { // put the names after it before the options
		options := slices.IndexFunc(w, func(word string) bool { return strings.HasPrefix(word, "-") })
		w = slices.Concat(w[:options], w[end+1:], w[options:end])
	}
	if len(w) < 4 || slices.Contains(w, "&&") {
		return ""
	}
	arg := func(i int) string { return strings.Join(w[min(3+i, len(w)):min(4+i, len(w))], "") }
	option := func(name string) string {
		if at := slices.Index(w[3:], name); at >= 0 {
			return arg(at + 1)
		}
		return ""
	}
	key, value, _ := strings.Cut(arg(1), "=")
	switch w[1] + " " + w[2] {
	case "topic delete":
		return deletionAddress(arg(0))
	case "undo apply":
		return entryAddress(arg(0), "apply")
	case "trash restore":
		return "/trash/" + url.PathEscape(arg(0))
	case "config set", "config unset":
		if arg(2) != "" { // the form has one setting
			return ""
		}
		return "/settings?" + url.Values{"of": {arg(0)}, "key": {key}, "value": {withUnit(key, value)}}.Encode()
	case "quota set", "quota unset":
		return "/access/quotas?" + url.Values{"client": {arg(0)}, "limit": {key}, "value": {value}}.Encode()
	case "rule delete":
		if arg(1) == "" { // the form deletes all limits
			return deleteRuleAddress(arg(0))
		}
	case "group seek", "group reset-offsets":
		return groupAddress(arg(0)) + "/seek?to=" + url.QueryEscape(option("--to"))
	case "reassign cancel":
		return "/moves/cancel?topic=" + url.QueryEscape(arg(0))
	case "broker decommission":
		query := queryOf(map[string]string{"successor": option("--successor")})
		return "/brokers/" + url.PathEscape(arg(0)) + "/remove?" + query
	case "broker forget":
		return "/brokers/" + url.PathEscape(arg(0)) + "/forget"
	case "acl allow", "acl deny", "acl remove":
		rule := klammapi.Rule{Principal: ops.Principal(arg(0)), Operation: arg(1), Kind: arg(2), Host: option("--host"),
			Deny: w[2] == "deny" || option("--only") == "deny"}
		if rule.Name, rule.Prefix = klammapi.ParsePattern(arg(3)); w[2] == "remove" {
			return deleteACLAddress(rule)
		}
		return createACLAddress(rule)
	}
	return ""
}

// presentNames has the commands that the audit log stores under their first names, which every release knows.
var presentNames = map[string]string{
	"klamm group seek": "klamm group reset-offsets",
	"klamm acl remove": "klamm acl delete",
}

// renamed returns a command with its present name. The arguments keep the quotes that shell.Command gave them.
func renamed(command string) string {
	for first, present := range presentNames {
		if strings.HasPrefix(command, first+" ") {
			return strings.Replace(command, first, present, 1)
		}
	}
	return command
}
