package console

import (
	"net/url"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// undoAddress returns the preview of the change that a command from the audit makes, or "" if there is none. The
// console never runs the command itself: the cluster may have changed since, and clients may write to the audit topic.
func undoAddress(command string) string {
	w := shell.Words(command)
	if end := slices.Index(w, "--"); end >= 0 { // put the names after it before the options
		options := slices.IndexFunc(w, func(word string) bool { return strings.HasPrefix(word, "-") })
		w = slices.Concat(w[:options], w[end+1:], w[options:end])
	}
	if len(w) < 4 {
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
		return "/settings?" + url.Values{"of": {arg(0)}, "key": {key}, "value": {value}}.Encode()
	case "quota set", "quota unset":
		return "/access/quotas?" + url.Values{"client": {arg(0)}, "limit": {key}, "value": {value}}.Encode()
	case "group seek":
		group, to := klammapi.ParseSeekCommand(command)
		return groupAddress(group) + "/seek?to=" + url.QueryEscape(to)
	case "reassign cancel":
		return "/moves/cancel?topic=" + url.QueryEscape(arg(0))
	case "acl allow", "acl deny", "acl remove":
		rule := ruleOf(url.Values{"who": {arg(0)}, "may": {arg(1)}, "kind": {arg(2)}, "name": {arg(3)}, "host": {option("--host")}})
		if rule.Deny = w[2] == "deny" || option("--only") == "deny"; w[2] == "remove" {
			return removeAddress(rule)
		}
		return "/access/rules?" + ruleQuery(rule).Encode()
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
