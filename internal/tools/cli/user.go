package cli

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

const createUserLong = `The password is read from the terminal, or from the first line of the input. If it is empty, klamm generates one and shows it once.

With --client-config, a generated password goes into the files instead.

` + grantLong

const deleteUserLong = `The brokers close the user's connections within seconds, and remove its delegation tokens.
klamm undo brings the ACLs back, but not the password.

Quotas stay. So do ACLs whose removal could let somebody in: those that deny, and with
allow.everyone.if.no.acl.found=true the last ones of a resource.`

func userCommands() []Command {
	return []Command{
		{Path: "user list", Short: "List users with a password", Example: "klamm user list", Run: func(in *input) (*result, error) {
			users, err := in.client.Users(in)
			r := &result{data: users}
			if len(users) == 0 {
				r.head = []string{"No user has a password. Create a user: klamm user create NAME"}
			}
			return done(r, err)
		}},
		{Path: "user create", Args: "NAME", Min: 1, Max: 1, Short: "Create a user with a password (SCRAM)", Long: createUserLong,
			Example: "klamm user create billing\nklamm user create billing --consumer orders --client-config billing\n" +
				"klamm user create pay --owner 'pay.*'\nklamm user create totals --streams totals --consumer orders --producer sums",
			Changes: true, Run: createUser, Flags: func(f *pflag.FlagSet) {
				f.Bool("sha256", false, "for SCRAM-SHA-256 instead of SCRAM-SHA-512")
				defineGrant(f)
				defineClientConfig(f)
			}},
		{Path: "user describe", Args: "NAME", Min: 1, Max: 1, Short: "Show the ACLs, quotas and clients of a user",
			Long:    "The user needs no password: NAME may also be that of a certificate or a token.",
			Example: "klamm user describe billing", Complete: userNames, Run: describeUser},
		{Path: "user grant", Args: "NAME", Min: 1, Max: 1, Short: "Add the ACLs that an application or a team needs",
			Long: grantLong, Example: "klamm user grant billing --streams billing --producer invoices", Changes: true,
			Complete: userNames, Run: grantToUser, Flags: defineGrant},
		{Path: "user revoke", Args: "NAME", Min: 1, Max: 1, Short: "Delete the ACLs that klamm user grant adds",
			Long:    "--consumer leaves the user's group, because other topics may need it. Name it with --group.",
			Example: "klamm user revoke billing --consumer orders", Changes: true,
			Complete: userNames, Run: revokeFromUser, Flags: defineGrant},
		{Path: "user password", Args: "NAME", Min: 1, Max: 1, Short: "Change the password of a user, for all its mechanisms",
			Example: "klamm user password billing", Changes: true, Complete: userNames, Run: changePassword, Flags: defineClientConfig},
		{Path: "user delete", Args: "NAME", Min: 1, Max: 1, Short: "Delete a user with its ACLs, and close its connections",
			Long: deleteUserLong, Example: "klamm user delete billing", Changes: true, Complete: userNames, Run: deleteUser,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("keep-acls", false, "only delete the passwords, as for a principal that now has a certificate")
			}},
	}
}

func deleteUser(in *input) (*result, error) {
	p, err := change.DeleteUser(in, in.client, in.args[0], in.on("keep-acls"))
	if err != nil {
		return nil, err
	}
	d := p.Data.(ops.UserDeletion)
	var acls string
	if n := len(d.Removed); n > 0 {
		acls = " and " + klammapi.Plural(n, "ACL")
	}
	if in.dryRun {
		clients, _ := in.client.Clients(in) // the deletion does not depend on them
		outcome := strings.TrimSpace(ops.DescribeConnections(clients.Clients, "User:"+d.User) + " Nothing has changed.")
		r := said(d.User, "Would delete the passwords%s of User:%s. %s", acls, d.User, outcome)
		r.head = append(d.Kept(), r.head...)
		return r, nil
	}
	p.Question = "Delete user " + d.User + acls + "?"
	made, err := in.agreeAndCarryOut(p)
	if err != nil {
		return nil, err
	}
	r := said(d.User, "User:%s can no longer authenticate, and the brokers close its connections.", d.User)
	if n := len(d.Removed); n > 0 {
		r.head = append(r.head, "Removed "+klammapi.Plural(n, "ACL")+".")
	}
	r.head = append(r.head, d.Kept()...)
	return in.withUndo(r, made.Entry), nil
}

func userNames(in *input) []string {
	if in.client == nil {
		return nil
	}
	users, _ := in.client.Users(in) // no completion without a cluster
	return names(users)
}

func createUser(in *input) (*result, error) {
	if in.args[0] = ops.UserName(in.args[0]); in.args[0] == "" {
		return nil, usageNext("For example: klamm user create billing", "NAME is empty")
	}
	if _, err := in.client.User(in, in.args[0]); err == nil {
		return nil, &ops.Error{Kind: ops.Failed, Text: "User:" + in.args[0] + " exists already",
			Next: "To change the password: " + shell.Command("klamm user password", in.args[0])}
	}
	acls, overlaps, err := in.planGrant("User:" + in.args[0])
	if err != nil {
		return nil, err
	}
	r, err := setPassword(in, in.on("sha256"), acls, "User:%s can authenticate.")
	if r != nil {
		r.tail = overlaps
	}
	return r, err
}

// changePassword changes the password and keeps the user's mechanisms.
func changePassword(in *input) (*result, error) {
	u, err := in.client.User(in, in.args[0])
	if err != nil {
		return nil, err
	}
	in.args[0] = u.Name
	return setPassword(in, u.HasOnlySHA256(), nil, "User:%s has a new password. Connected clients stay connected.")
}

// setPassword adds the ACLs first. The user only exists when they do, so the command can be repeated after a failure.
func setPassword(in *input, sha256 bool, acls []klammapi.Rule, outcome string) (*result, error) {
	name := in.args[0]
	settings, err := newClientConfig(in, sha256)
	if err != nil {
		return nil, err
	}
	var granted []string
	for _, acl := range acls {
		granted = append(granted, acl.Sentence()+".")
	}
	if in.dryRun {
		r := said(name, "Would set the password of User:%s. Nothing has changed.", name)
		r.head = append(granted, r.head...)
		return r, nil
	}
	given, err := in.password("Password for User:" + name + ", empty to generate one:")
	if err != nil {
		return nil, err
	}
	password := cmp.Or(given, strings.ToLower(rand.Text()))
	if err := settings.prepare(password); err != nil {
		return nil, err
	}
	if len(acls) > 0 {
		if err := in.client.AddRules(in, acls); err != nil {
			return nil, err
		}
	}
	err = in.client.SetPassword(in, name, password, sha256)
	data := map[string]string{"name": name}
	r := said(data, outcome, name)
	r.head = append(r.head, granted...)
	if settings != nil && err == nil {
		if err = settings.write(r, data); err == nil {
			return r, nil
		}
	}
	if given == "" {
		data["password"] = password
		r.head[0] += fmt.Sprintf(" Password: %s (shown once)", password)
	}
	return done(r, err)
}
