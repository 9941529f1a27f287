package change

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// hasUser returns the premise that a user has a password, or that it has none.
func hasUser(name string, exists bool) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		all, err := c.Users(ctx)
		switch has := slices.ContainsFunc(all, func(u ops.User) bool { return u.Name == name }); {
		case err != nil:
			return err
		case has && !exists:
			return outdated("user %s was created", name)
		case !has && exists:
			return outdated("user %s was deleted", name)
		}
		return nil
	}
}

// CreateUser plans a new user with a generated password.
func CreateUser(ctx context.Context, c *ops.Client, name string) (*Plan, error) {
	name = ops.UserName(name)
	switch _, err := c.User(ctx, name); {
	case err == nil:
		return nil, &ops.Error{Kind: ops.Usage, Text: "user " + name + " exists already",
			Next: "To change the password: " + shell.Command("klamm user password", name)}
	case !ops.NotFound.Is(err):
		return nil, err
	}
	p := &Plan{Question: "Create user " + name + "?", Verb: "Create", Command: shell.Command("klamm user create", name),
		Effect: "It gets a generated password for SCRAM-SHA-512, which only the next page shows."}
	p.Assume(hasUser(name, false))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		err := r.setPassword(ctx, c, name, false, "Created user "+name+", who authenticates with SCRAM-SHA-512.")
		if err == nil {
			r.Undo = &Undo{shell.Command("klamm user delete", name, shell.Option("--keep-acls")),
				func(ctx context.Context, c *ops.Client) (*Plan, error) { return DeleteUser(ctx, c, name, true) }}
		}
		return err
	}
	return p, nil
}

// NewPassword plans a generated password for all mechanisms of a user. Data is the name of the user.
func NewPassword(ctx context.Context, c *ops.Client, name string) (*Plan, error) {
	u, err := c.User(ctx, name)
	if err != nil {
		return nil, err
	}
	p := &Plan{Question: "Give " + u.Name + " a new password?", Verb: "Change", Risk: Removes, Data: u.Name,
		Effect: "Only the next page shows it. Clients with the old password can no longer authenticate. This cannot " +
			"be undone.",
		Command: shell.Command("klamm user password", u.Name)}
	p.addFact("SCRAM mechanisms", strings.Join(u.Mechanisms, ", "))
	p.Assume(hasUser(u.Name, true))
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		return r.setPassword(ctx, c, u.Name, u.HasOnlySHA256(), "User "+u.Name+" has a new password.")
	}
	return p, nil
}

// setPassword sets a generated password. The result has it unless the brokers are known to have refused it.
func (r *Result) setPassword(ctx context.Context, c *ops.Client, name string, sha256 bool, text string) error {
	password := rand.Text()
	err := c.SetPassword(ctx, name, password, sha256)
	switch {
	case err == nil, ops.Partial.Is(err):
		r.Text, r.Password = text, password
	case ops.TimedOut.Is(err):
		r.Password = password
	}
	return err
}

// DeleteUser plans to delete the passwords of a user, and unless keepACLs is set its ACLs. Data is an ops.UserDeletion.
func DeleteUser(ctx context.Context, c *ops.Client, name string, keepACLs bool) (*Plan, error) {
	u, err := c.User(ctx, name)
	if err != nil {
		return nil, err
	}
	name = u.Name
	p := &Plan{Question: "Delete user " + name + "?", Verb: "Delete", Risk: Removes, Name: name,
		Command: shell.Command("klamm user delete", name, shell.Option("--keep-acls"))}
	d, acls := ops.UserDeletion{User: name}, ""
	if p.Assume(hasUser(name, true)); !keepACLs {
		if d, err = c.PlanUserDeletion(ctx, name); err != nil {
			return nil, err
		}
		p.Command = shell.Command("klamm user delete", name)
		p.Assume(func(ctx context.Context, c *ops.Client) error {
			now, err := c.PlanUserDeletion(ctx, name)
			if err == nil && !slices.Equal(now.Removed, d.Removed) {
				return outdated("the ACLs to delete with user %s have changed", name)
			}
			return err
		})
	}
	if n := len(d.Removed); n > 0 {
		acls = klammapi.Plural(n, "ACL")
		p.addFact("Also deleted", acls)
	}
	clients, _ := c.Clients(ctx) // the deletion does not depend on them
	p.Effect = joined("The user loses its passwords and delegation tokens permanently, and its connections are closed.",
		"Quotas stay.", ops.DescribeConnections(clients.Clients, "User:"+name))
	p.addFact("SCRAM mechanisms", strings.Join(u.Mechanisms, ", "))
	p.Data, p.Warnings = d, d.Kept()
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		entry, err := c.ApplyUserDeletion(ctx, d)
		if err == nil || ops.Partial.Is(err) {
			r.Text = "Deleted user " + name + "."
		}
		if r.undoByEntry(entry); err == nil && acls != "" {
			r.Text += " Deleted " + acls + " with it."
		}
		return err
	}
	return p, nil
}
