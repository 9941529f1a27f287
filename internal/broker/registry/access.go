package registry

import (
	"cmp"
	"slices"
	"strings"

	"klamm/internal/schema"
	"klamm/internal/security/acl"
)

// ACLs are those of the client of a request.
type ACLs interface {
	Allows(op acl.Operation, kind acl.ResourceType, name string) bool
	// AllowsAnyTopic reports whether they allow an operation on at least one topic.
	AllowsAnyTopic(op acl.Operation) bool
	// Denies reports whether an ACL with DENY refuses an operation on a topic.
	Denies(op acl.Operation, topic string) bool
	// Names reports whether anybody has an ACL for a topic by its name or by a prefix.
	Names(topic string) bool
}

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
	if r.ACLs.Allows(op, kind, name) || op == acl.Describe && r.describesAsDerived(r.subject) {
		return nil
	}
	var other string
	if d := derivationOf(r.subject); d.topic != "" && (op == acl.Describe || op == acl.Write) {
		other = " With TopicRecordNameStrategy, an ACL on topic " + d.topic + " is enough."
	}
	return Errorf(forbidden, "For %s, you need an ACL that allows %v on %v %s.%s", scopeOf(r.subject), op, kind, name, other)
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

// describes reports whether the client may list a subject.
func (r *request) describes(subject string) bool {
	return r.ACLs.Allows(acl.Describe, acl.Topic, TopicOf(subject))
}

// derivation says how a serializer may have made the name of a subject, other than by TopicNameStrategy. Nobody grants
// such names, so they get their ACLs from topics. That only lets clients read and add, and only if the name really is
// that of the schema: a subject that people have named keeps its own ACLs.
type derivation struct {
	topic    string // for TopicRecordNameStrategy
	record   string // for that, and for RecordNameStrategy
	isImport bool   // the subject is the path of a .proto file
}

func derivationOf(subject string) derivation {
	switch hyphen := strings.LastIndexByte(subject, '-'); { // the name of a record has none
	case TopicOf(subject) != subject:
		return derivation{}
	case strings.HasSuffix(subject, ".proto"):
		return derivation{isImport: true}
	case hyphen > 0:
		return derivation{topic: subject[:hyphen], record: subject[hyphen+1:]}
	}
	return derivation{record: subject}
}

// allowsAsDerived reports whether an operation is allowed on a subject because a serializer derives its name, from its
// latest version and from some further schemas. All topics share the subject of a record's name or of an import, until
// an ACL gives it an owner.
func (r *request) allowsAsDerived(op acl.Operation, subject string, schemas ...*content) bool {
	d := derivationOf(subject)
	switch {
	case d == derivation{}:
		return false
	case d.topic != "":
		if !r.ACLs.Allows(op, acl.Topic, d.topic) || r.ACLs.Denies(op, subject) {
			return false
		}
	case r.ACLs.Names(subject):
		return false
	case !r.ACLs.AllowsAnyTopic(acl.Write) && (op != acl.Describe || !r.ACLs.AllowsAnyTopic(acl.Read)):
		return false
	}
	if v := pick(r.versionsOf(subject, true), latest); v != nil {
		schemas = append(schemas, v.content)
	}
	return !slices.ContainsFunc(schemas, func(c *content) bool {
		if d.isImport {
			return c.schemaType != schema.Protobuf
		}
		parsed, err := r.parse(c, schema.Stored)
		return err != nil || !parsed.HasRecord(d.record)
	})
}

func (r *request) describesAsDerived(subject string) bool {
	return r.allowsAsDerived(acl.Describe, subject)
}

// maySee reports whether the client may know that a version exists.
func (r *request) maySee(p place) bool {
	return r.describes(p.Subject) || r.describesAsDerived(p.Subject)
}

// mayDecode reports whether the client may read the schema of one of some versions by its id. Records are copied to
// other topics, such as those for dead letters, and the registry cannot tell where an id occurs. So that is allowed to
// all who may read any topic, unless an ACL denies it.
func (r *request) mayDecode(versions ...place) bool {
	isOpen := func(p place) bool { return !r.ACLs.Denies(acl.Describe, TopicOf(p.Subject)) }
	return slices.ContainsFunc(versions, func(p place) bool { return r.describes(p.Subject) }) ||
		slices.ContainsFunc(versions, isOpen) && r.ACLs.AllowsAnyTopic(acl.Read) || slices.ContainsFunc(versions, r.maySee)
}

// mayRead reports whether the client may read a version by its number. That is also so if it may decode a schema that
// refers to it, because that is useless without it.
func (r *request) mayRead(p place) bool { return r.maySee(p) || r.isNeeded(p) }

// isNeeded reports whether a schema that the client may decode refers to a version, directly or not.
func (r *request) isNeeded(p place) bool {
	seen := map[place]bool{}
	for next := []place{p}; len(next) > 0; next = next[1:] {
		if referrers, _ := r.referrers.Get(next[0]); !seen[next[0]] && len(referrers) > 0 {
			if r.mayDecode(referrers...) {
				return true
			}
			seen[next[0]], next = true, append(next, referrers...)
		}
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
		if r.isNeeded(v.place) {
			versions = append(versions, v)
		}
	}
	if versions == nil {
		return nil, denied
	}
	return versions, nil
}
