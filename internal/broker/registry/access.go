package registry

import (
	"cmp"
	"strings"

	"klamm/internal/security/acl"
)

// Caller reports whether the ACLs allow an operation to the client of a request.
type Caller func(acl.Operation, acl.ResourceType, string) bool

// TopicOf returns the topic whose ACLs a subject has: T for T-key and T-value, and otherwise one with its own name.
func TopicOf(subject string) string {
	for _, suffix := range []string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(subject, suffix); ok {
			return cmp.Or(topic, subject)
		}
	}
	return subject
}

// Denial is the error of a change that the ACLs do not allow.
type Denial struct {
	Subject string // "" for a global setting
	What    string // as in Change
	error
}

// Unwrap returns the *Error for the client.
func (d *Denial) Unwrap() error { return d.error }

// require checks an operation on the request's subject, or on the cluster if it has none.
func (r *request) require(op acl.Operation) error {
	kind, name := acl.Topic, TopicOf(r.subject)
	if r.subject == "" {
		kind, name = acl.Cluster, acl.ClusterName
	}
	if r.allows(op, kind, name) {
		return nil
	}
	return Errorf(forbidden, "For %s, you need an ACL that allows %v on %v %s.", scopeOf(r.subject), op, kind, name)
}

// requireFor is require for a change.
func (r *request) requireFor(what string, op acl.Operation) error {
	if err := r.require(op); err != nil {
		return &Denial{r.subject, what, err}
	}
	return nil
}

// scopeOf names a subject, or the registry for "".
func scopeOf(subject string) string {
	if subject == "" {
		return "the whole registry"
	}
	return "subject " + subject
}

func (r *request) describes(subject string) bool {
	return r.allows(acl.Describe, acl.Topic, TopicOf(subject))
}

// mayRead reports whether the client may read one of some versions. That is also so if it may read a schema that refers
// to one, because that is useless without them.
func (r *request) mayRead(versions ...place) bool {
	var seen map[place]bool
	for len(versions) > 0 {
		for _, p := range versions {
			if r.describes(p.Subject) {
				return true
			}
		}
		if seen == nil {
			seen = map[place]bool{}
		}
		var next []place
		for _, p := range versions {
			if referrers, _ := r.referrers.Get(p); !seen[p] {
				seen[p], next = true, append(next, referrers...)
			}
		}
		versions = next
	}
	return false
}

// readable returns those versions of the request's subject that the client may read. It fails if it may know nothing
// about the subject.
func (r *request) readable(withDeleted bool) (versions []*version, _ error) {
	all, denied := r.versionsOf(r.subject, withDeleted), r.require(acl.Describe)
	if denied == nil {
		return all, nil
	}
	for _, v := range all {
		if r.mayRead(v.place) {
			versions = append(versions, v)
		}
	}
	if versions == nil {
		return nil, denied
	}
	return versions, nil
}
