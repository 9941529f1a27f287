package ops

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
	"klamm/internal/tools/schemas"
)

// Registry is a schema registry: klamm's own, or another one with Confluent's API. It is safe for concurrent use.
type Registry struct{ *schemas.Registry }

// Registry returns klamm's own schema registry, which the client reaches with its login. It asks nothing yet.
func (c *Client) Registry(compiled *schemas.Cache) *Registry {
	return &Registry{schemas.NewBuiltIn(&registryTransport{client: c}, compiled)}
}

// RegistryAt returns the registry at a URL, which may have a user and a password. It returns nil for "".
func RegistryAt(address string, transport http.RoundTripper, compiled *schemas.Cache) (*Registry, error) {
	r, err := schemas.NewRegistry(address, transport, compiled)
	if r == nil {
		return nil, err
	}
	return &Registry{r}, nil
}

// IsRegistryOff reports whether an error means that the cluster has no schema registry of its own.
func IsRegistryOff(err error) bool { return errors.Is(err, schemas.ErrOff) }

// IsAbsent reports whether an error of the registry means that a subject has no such version.
func IsAbsent(err error) bool {
	code := RegistryCode(err)
	return IsRegistryOff(err) || code == sr.ErrSubjectNotFound.Code || code == sr.ErrVersionNotFound.Code
}

// IsOn reports whether the registry is there, even if it cannot serve now.
func (r *Registry) IsOn(ctx context.Context) (bool, error) {
	_, err := r.API().SupportedTypes(ctx)
	if _, refused := errors.AsType[*sr.ResponseError](err); refused || err == nil {
		return true, nil
	}
	if IsRegistryOff(err) {
		return false, nil
	}
	return false, r.Failed("ask for", "", err)
}

// TopicOfSubject returns the topic whose ACLs apply to a subject, and whether the subject names its keys or values.
func TopicOfSubject(subject string) (topic string, ok bool) {
	for _, suffix := range []string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(subject, suffix); ok && topic != "" {
			return topic, true
		}
	}
	return subject, false
}

// RegistryCode returns the code of a refusal in the registry's API, or 0.
func RegistryCode(err error) int {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return refusal.ErrorCode
	}
	return 0
}

// subjectOperations are the operations on its topic that the actions on a subject need.
var subjectOperations = map[string]string{"read": "describe", "add the schema to": "write", "check the schema for": "write",
	"delete": "delete", "set the level of": "alter-configs"}

// Failed returns the error for an action on a subject, or on the whole registry if that is "".
func (r *Registry) Failed(action, subject string, err error) error {
	if err == nil {
		return nil
	}
	if IsRegistryOff(err) {
		return &Error{Kind: Failed, Text: "the cluster's schema registry is off", Cause: err,
			Next: "Start it with klamm dev --registry, or with schema.registry.listen in the file of each broker. " +
				"Name another registry with --registry URL."}
	}
	if own, ok := errors.AsType[*Error](err); ok {
		return own
	}
	thing := r.String()
	if subject != "" {
		thing = "subject " + shell.Word(subject)
	}
	e := &Error{Kind: Failed, Cause: err,
		Text: fmt.Sprintf("could not %s %s: %s", action, thing, strings.TrimSuffix(r.Reason(err).Error(), "."))}
	refusal, refused := errors.AsType[*sr.ResponseError](err)
	switch {
	case IsTimeout(err):
		e.Kind, e.Next = TimedOut, "Try again, or use a longer --timeout."
	case !refused:
		if !r.IsBuiltIn() {
			e.Next = "Check the address of the registry."
		}
	case refusal.StatusCode == http.StatusNotFound:
		e.Kind = NotFound
	case refusal.StatusCode == http.StatusServiceUnavailable:
		e.Kind, e.Next = TimedOut, "Try again in some seconds."
	case refusal.StatusCode == http.StatusForbidden && r.IsBuiltIn():
		needs := &klammapi.Rule{Operation: subjectOperations[action], Kind: "cluster", Name: acl.ClusterName}
		if subject != "" {
			needs.Kind = "topic"
			needs.Name, _ = TopicOfSubject(subject)
		}
		return NotPermitted(action+" "+thing, needs, err)
	case refusal.StatusCode == http.StatusForbidden, refusal.StatusCode == http.StatusUnauthorized:
		e.Kind, e.Next = Denied, "Check the user and the password in the URL of the registry."
	}
	return e
}
