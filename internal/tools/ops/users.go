package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// User is a user with SCRAM credentials.
type User struct {
	Name       string   `json:"name" col:"USER,name"`
	Mechanisms []string `json:"mechanisms" col:"MECHANISMS"`
}

// HasOnlySHA256 returns the argument with which SetPassword adds no mechanism to the user.
func (u *User) HasOnlySHA256() bool {
	return slices.Equal(u.Mechanisms, []string{kadm.ScramSha256.String()})
}

// Users returns the users with SCRAM credentials.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	resp, err := c.Conn.Admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		return nil, c.Conn.Failed("list users", err)
	}
	users := []User{}
	for _, u := range resp.Sorted() {
		x := User{Name: u.User}
		for _, i := range u.CredInfos {
			x.Mechanisms = append(x.Mechanisms, i.Mechanism.String())
		}
		users = append(users, x)
	}
	return users, nil
}

// User returns one user with SCRAM credentials, by its name or its principal.
func (c *Client) User(ctx context.Context, name string) (*User, error) {
	all, err := c.Users(ctx)
	if err != nil {
		return nil, err
	}
	for _, spelling := range []string{name, UserName(name)} { // a user's own name can begin with User:
		if at := slices.IndexFunc(all, func(u User) bool { return u.Name == spelling }); at >= 0 {
			return &all[at], nil
		}
	}
	names := make([]string, len(all))
	for i, u := range all {
		names[i] = u.Name
	}
	return nil, missing("user", name, names)
}

const scramIterations = 8192

// SetPassword creates a user, or changes the password of one. It sets SCRAM-SHA-512 or SCRAM-SHA-256, and also the
// other one if the user has it, so that the former password works for neither. After a Partial error, the new password
// is valid for one of them.
func (c *Client) SetPassword(ctx context.Context, user, password string, sha256 bool) error {
	mechanisms := []kadm.ScramMechanism{kadm.ScramSha512}
	if sha256 {
		mechanisms[0] = kadm.ScramSha256
	}
	found, err := c.Conn.Admin.DescribeUserSCRAMs(ctx, user)
	if err != nil {
		return c.Conn.Failed("set a password", err)
	}
	if u := found[user]; u.Err != nil && !errors.Is(u.Err, kerr.ResourceNotFound) {
		return Refused("set the password of", "User:"+user, u.Err, u.ErrMessage)
	}
	for _, credential := range found[user].CredInfos {
		if credential.Mechanism != mechanisms[0] {
			mechanisms = append(mechanisms, credential.Mechanism)
		}
	}
	return alterCredentials(mechanisms, func(some ...kadm.ScramMechanism) error {
		var upserts []kadm.UpsertSCRAM
		for _, m := range some {
			upserts = append(upserts, kadm.UpsertSCRAM{User: user, Mechanism: m, Iterations: scramIterations, Password: password})
		}
		resp, err := c.Conn.Admin.AlterUserSCRAMs(ctx, nil, upserts)
		if err != nil {
			return c.Conn.Failed("set a password", err)
		}
		return Refused("set the password of", "User:"+user, resp[user].Err, resp[user].ErrMessage)
	})
}

// alterCredentials changes all mechanisms with one request, which is atomic. Kafka with KRaft takes only one change
// of a user in a request, so it gets one after the other.
func alterCredentials(mechanisms []kadm.ScramMechanism, alter func(...kadm.ScramMechanism) error) error {
	if err := alter(mechanisms...); !errors.Is(err, kerr.DuplicateResource) {
		return err
	}
	for i, m := range mechanisms {
		switch err := alter(m); {
		case err != nil && i == 0:
			return err
		case err != nil:
			return &Error{Kind: Partial, Text: fmt.Sprintf("the former password may still work for %s: %v", m, err),
				Next: "Try again.", Cause: err}
		}
	}
	return nil
}

// DeleteUser removes all credentials of a user.
func (c *Client) DeleteUser(ctx context.Context, user string) error {
	resp, err := c.Conn.Admin.DescribeUserSCRAMs(ctx, user)
	if err != nil {
		return c.Conn.Failed("look up the user", err)
	}
	var mechanisms []kadm.ScramMechanism
	for _, i := range resp[user].CredInfos {
		mechanisms = append(mechanisms, i.Mechanism)
	}
	if len(mechanisms) == 0 {
		all, _ := c.Users(ctx) // only for a suggestion
		var names []string
		for _, u := range all {
			names = append(names, u.Name)
		}
		return missing("user", user, names)
	}
	return alterCredentials(mechanisms, func(some ...kadm.ScramMechanism) error {
		var del []kadm.DeleteSCRAM
		for _, m := range some {
			del = append(del, kadm.DeleteSCRAM{User: user, Mechanism: m})
		}
		gone, err := c.Conn.Admin.AlterUserSCRAMs(ctx, del, nil)
		if err != nil {
			return c.Conn.Failed("delete the user", err)
		}
		return Refused("delete", "User:"+user, gone[user].Err, gone[user].ErrMessage)
	})
}
