package console

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// The changes of groups, partitions and users that need a confirmation. Each address has a preview and an action.
const (
	deleteGroupPath = "/groups/{group}/delete"
	growPath        = "/topics/{topic}/grow"
	passwordPath    = "/access/users/password"
	deleteUserPath  = "/access/users/delete"
)

func previewDeleteGroup(r *request) (any, error) {
	name := r.path("group")
	g, err := r.client.Group(r, name)
	if err != nil {
		return nil, err
	}
	p := preview{Title: "Delete group " + name + "?", Back: groupAddress(name), Button: "Delete",
		Command: shell.Command("klamm group delete", name)}
	if g.Members > 0 {
		p.Lead = "It has " + klammapi.Plural(g.Members, "member") + ". Stop its consumers first."
		return p, nil
	}
	p.Lead, p.Action, p.Confirm = "This cannot be undone. No record is deleted.", groupAddress(name)+"/delete", strings.TrimSpace(name)
	if len(g.Offsets) > 0 {
		if kept := r.client.Outlook(r, "").Kept; kept > 0 {
			p.Lead = "This can be undone for " + klammapi.Duration(kept) + ". No record is deleted."
		}
		topics := map[string]bool{}
		for _, o := range g.Offsets {
			topics[o.Topic] = true
		}
		p.Facts = []fact{{"Topics", someNames(slices.Sorted(maps.Keys(topics)))}}
		p.Loss = "The group loses its offsets in these topics. Consumers that return begin where their auto.offset.reset says, so they skip or repeat records."
	}
	return p, nil
}

func deleteGroup(r *request, form url.Values) (string, string, error) {
	name := r.path("group")
	if form.Get("confirm") != strings.TrimSpace(name) {
		return "", "", errors.New("the typed name is different")
	}
	return "Deleted group " + name + ".", "/groups", r.client.DeleteGroup(r, name)
}

// grow raises the number of a topic's partitions to that in a form, or only checks that.
func (r *request) grow(form url.Values, dry bool) (before, after int, err error) {
	n, err := strconv.ParseUint(strings.TrimSpace(form.Get("partitions")), 10, 31)
	if err != nil {
		return 0, 0, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not a number of partitions", form.Get("partitions"))}
	}
	before, err = r.client.GrowTopic(r, r.path("topic"), int(n), dry)
	return before, int(n), err
}

func previewGrow(r *request) (any, error) {
	name := r.path("topic")
	before, after, err := r.grow(r.url.Query(), true)
	return preview{Title: "Add " + klammapi.Plural(after-before, "partition") + " to " + name + "?", Lead: "This cannot be undone. The present records stay where they are.",
		Facts:    []fact{{"Now", klammapi.Plural(before, "partition")}, {"Afterwards", klammapi.Plural(after, "partition")}},
		Warnings: []string{"New records of a key may go to another partition than its earlier ones. Consumers can then get them out of order, and compaction keeps the earlier value, too."},
		Command:  shell.Command("klamm topic alter", name, shell.Option("--partitions", after)), Back: topicAddress(name) + "?tab=partitions", Button: "Add",
		Action: "/topics/" + url.PathEscape(name) + "/grow", Fields: url.Values{"partitions": {strconv.Itoa(after)}}}, err
}

func growTopic(r *request, form url.Values) (string, string, error) {
	name := r.path("topic")
	_, after, err := r.grow(form, false)
	return fmt.Sprintf("%s has %s now.", name, klammapi.Plural(after, "partition")), topicAddress(name) + "?tab=partitions", err
}

// previewOfUser returns what the previews of changes to a user have in common.
func (r *request) previewOfUser(action, command string) (p preview, name string, err error) {
	u, err := r.client.User(r, r.query("name"))
	if err != nil {
		return p, "", err
	}
	p = preview{Facts: []fact{{"SCRAM mechanisms", strings.Join(u.Mechanisms, ", ")}}, Command: shell.Command(command, u.Name),
		Back: "/access", Action: action, Fields: url.Values{"name": {u.Name}}}
	if u.Name == r.session.user {
		p.Warnings = []string{"You are signed in as this user. Your session will end."}
	}
	return p, u.Name, nil
}

func previewPassword(r *request) (any, error) {
	p, name, err := r.previewOfUser(passwordPath, "klamm user password")
	p.Title, p.Button = "Give "+name+" a new password?", "Change"
	p.Lead = "The password is generated and shown once. Clients with the present one can no longer authenticate. This cannot be undone."
	return p, err
}

// changePassword replaces the password for all mechanisms of a user, so that the former one works for none.
func changePassword(r *request, form url.Values) (string, string, error) {
	u, err := r.client.User(r, form.Get("name"))
	if err != nil {
		return "", "", err
	}
	password := rand.Text()
	said := fmt.Sprintf("User %s has the password %s now. It is shown only now.", u.Name, password)
	switch err := r.client.SetPassword(r, u.Name, password, u.HasOnlySHA256()); {
	case ops.Partial.Is(err): // an error would hide the password that already counts
		said += " " + sentence(err)
	case err != nil:
		return "", "", err
	}
	return said, "/access", nil
}

func previewDeleteUser(r *request) (any, error) {
	p, name, err := r.previewOfUser(deleteUserPath, "klamm user delete")
	if err != nil {
		return nil, err
	}
	plan, err := r.client.PlanUserDeletion(r, name)
	p.Warnings = append(p.Warnings, plan.Kept()...)
	if n := len(plan.Removed); n > 0 {
		p.Facts = append(p.Facts, fact{"Also deleted", klammapi.Plural(n, "ACL")})
	}
	p.Title, p.Button = "Delete user "+name+"?", "Delete"
	p.Lead = "The user loses its passwords and delegation tokens for good, and its connections are closed. Quotas stay."
	clients, _ := r.client.Clients(r) // the deletion does not depend on them
	if connected := ops.DescribeConnections(clients.Clients, "User:"+name); connected != "" {
		p.Lead += " " + connected
	}
	return p, err
}

func deleteUser(r *request, form url.Values) (string, string, error) {
	name := form.Get("name")
	plan, err := r.client.PlanUserDeletion(r, name)
	if err != nil {
		return "", "", err
	}
	entry, err := r.client.ApplyUserDeletion(r, plan)
	if entry != nil {
		r.undo = note{Preview: entryAddress(entry.ID, "apply")}
	}
	said := "Deleted user " + name + "."
	if n := len(plan.Removed); n > 0 {
		said += " Deleted " + klammapi.Plural(n, "ACL") + " with it."
	}
	return said, "/access", err
}
