package ops

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// UserDeletion says what becomes of the ACLs of a user that is deleted. They would apply to the next user of that name.
// But the deletion must let nobody in, so two kinds of them stay.
type UserDeletion struct {
	User    string
	Removed []klammapi.Rule
	// Denials stay, because a certificate, a token or a ticket may have the same principal.
	Denials []klammapi.Rule
	// Last are the only ACLs of their resources. They stay unless the brokers are known to deny such a resource to
	// everybody: with allow.everyone.if.no.acl.found=true, it would be open.
	Last []klammapi.Rule
}

// PlanUserDeletion reads the ACLs of a user, and changes nothing.
func (c *Client) PlanUserDeletion(ctx context.Context, user string) (UserDeletion, error) {
	all, err := c.Rules(ctx, "")
	if errors.Is(err, kerr.SecurityDisabled) {
		err = nil
	}
	var a klammapi.Authorizer
	if err == nil && len(all) > 0 {
		_ = c.Conn.Ask(ctx, klammapi.AuthorizerPath, &a) // Kafka and klamm 0.6.0 do not tell, which is the cautious answer
	}
	return planUserDeletion(user, all, a.DeniesByDefault), err
}

func planUserDeletion(user string, all []klammapi.Rule, deniesByDefault bool) UserDeletion {
	type resource struct {
		kind, name string
		prefix     bool
	}
	d, principal, guarded := UserDeletion{User: user}, "User:"+user, map[resource]bool{}
	for _, r := range all {
		if r.Principal != principal || r.Deny {
			guarded[resource{r.Kind, r.Name, r.Prefix}] = true
		}
	}
	for _, r := range all {
		switch {
		case r.Principal != principal || user == "*": // User:* is everybody
		case r.Deny:
			d.Denials = append(d.Denials, r)
		case deniesByDefault || guarded[resource{r.Kind, r.Name, r.Prefix}]:
			d.Removed = append(d.Removed, r)
		default:
			d.Last = append(d.Last, r)
		}
	}
	return d
}

// Kept returns a sentence for each kind of ACLs that stay.
func (d UserDeletion) Kept() (lines []string) {
	if n := len(d.Denials); n > 0 {
		lines = append(lines, fmt.Sprintf("Keeping %s with deny, because the principal may also authenticate without "+
			"a password.", klammapi.Plural(n, "ACL")))
	}
	if n := len(d.Last); n > 0 {
		lines = append(lines, fmt.Sprintf("Keeping %s of resources without other ACLs, because "+
			"allow.everyone.if.no.acl.found may open those to everybody.", klammapi.Plural(n, "ACL")))
	}
	return lines
}

// ApplyUserDeletion deletes the passwords first, because the brokers refuse that for their own user. It returns the
// entry that brings the ACLs back, or nil.
func (c *Client) ApplyUserDeletion(ctx context.Context, d UserDeletion) (*klammapi.UndoEntry, error) {
	outlook := c.Outlook(ctx, "")
	if err := c.DeleteUser(ctx, d.User); err != nil || len(d.Removed) == 0 {
		return nil, err
	}
	if _, err := c.RemoveRules(ctx, d.Removed); err != nil {
		return nil, &Error{Kind: Partial, Text: fmt.Sprintf("User:%s is deleted, but may still have ACLs: %v", d.User, err),
			Next: "See them, as another user if this was yours: " + shell.Command("klamm acl list", d.User), Cause: err}
	}
	return c.EntrySince(ctx, outlook, "acls", ""), nil
}
