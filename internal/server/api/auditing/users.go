package auditing

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// passwordChange has the SCRAM mechanisms that a request changes for one user.
type passwordChange struct {
	set, deleted []string
	former       []string // that the user had
	isKnown      bool     // former was read
}

// UsersAltered describes the users that a request has altered.
func UsersAltered(b *Broker, r *wire.Request) func(wire.Response) []Item {
	req, changes := r.Msg.(*kmsg.AlterUserSCRAMCredentialsRequest), map[string]passwordChange{}
	for _, u := range req.Upsertions {
		c := changes[u.Name]
		c.set = withMechanism(c.set, u.Mechanism)
		changes[u.Name] = c
	}
	for _, d := range req.Deletions {
		c := changes[d.Name]
		c.deleted = withMechanism(c.deleted, d.Mechanism)
		changes[d.Name] = c
	}
	if b.Allows(r, acl.Alter, acl.Cluster, acl.ClusterName) {
		b.addFormerPasswords(changes)
	}
	return func(answer wire.Response) (out []Item) {
		for _, result := range answer.(*kmsg.AlterUserSCRAMCredentialsResponse).Results {
			out = append(out, Item{What: changes[result.User].what() + " " + result.User, Code: result.ErrorCode})
		}
		return out
	}
}

func withMechanism(names []string, code int8) []string {
	m := kadm.ScramMechanism(code)
	if (m == kadm.ScramSha256 || m == kadm.ScramSha512) && !slices.Contains(names, m.String()) {
		return append(names, m.String())
	}
	return names
}

// addFormerPasswords reads which mechanisms the users have. If that fails, the changes are described without them.
func (b *Broker) addFormerPasswords(changes map[string]passwordChange) {
	ctx, cancel := formerStateContext()
	defer cancel()
	// No node can have these names, and they would fail the read of the others.
	names := slices.DeleteFunc(slices.Collect(maps.Keys(changes)), func(name string) bool {
		return name == "" || name == "." || name == ".."
	})
	all, _ := b.Settings.Credentials(ctx, names)
	for i, credentials := range all {
		c := changes[names[i]]
		c.former, c.isKnown = slices.Collect(maps.Keys(credentials)), true
		changes[names[i]] = c
	}
}

// what returns the change as a command, up to the name of the user.
func (c passwordChange) what() string {
	keepsOne := slices.ContainsFunc(c.former, func(m string) bool {
		return !slices.Contains(c.set, m) && !slices.Contains(c.deleted, m)
	})
	isWhole := c.isKnown && !keepsOne
	switch {
	case isWhole && len(c.set) == 0:
		return "delete user"
	case isWhole && len(c.former) == 0:
		return "create user"
	case isWhole:
		return "change the password of user"
	case len(c.set) == 0:
		return "delete " + passwordFor(c.deleted) + " of user"
	}
	return "set " + passwordFor(c.set) + " of user"
}

func passwordFor(mechanisms []string) string {
	if len(mechanisms) == 0 {
		return "a password"
	}
	return "the " + strings.Join(mechanisms, " and ") + " password"
}
