package ops

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/klammapi"
)

// Kind is the outcome of an operation that failed. The command line converts it to an exit code, the web API to a
// status.
type Kind int

// The kinds of errors.
const (
	Failed    Kind = iota
	Usage          // the request makes no sense
	NotFound       // the thing does not exist
	Denied         // the user has no permission
	Protected      // a protection forbids it
	TimedOut       // no answer in time, or the operation still waits
	Partial        // done for some things, but not for all
)

// Error is an error message for people.
type Error struct {
	Kind  Kind
	Text  string // one sentence without a full stop
	Next  string // the next step; "" for none
	Cause error  // for programs; its text is not repeated
	// Asked is a name that does not exist. Longer are the existing names that begin with it.
	Asked  string
	Longer []string
	Needs  *klammapi.Rule // the permission that the user lacks, without a principal; nil for other errors
	// Deleted reports whether ExplainMissing has found a way back for Asked.
	Deleted bool

	noun string // of Asked
}

// Error returns the text and the next step.
func (e *Error) Error() string {
	if e.Next == "" {
		return e.Text
	}
	return e.Text + ". " + e.Next
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// Is reports whether err is an Error of this kind.
func (k Kind) Is(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Kind == k
}

// InPart returns the error of an operation that has failed for some things. It describes the outcome before the text of
// err, and keeps its next step and the permission that it needs.
func InPart(err error, format string, args ...any) error {
	partial := Error{Text: err.Error(), Cause: err}
	if e, ok := err.(*Error); ok {
		partial.Text, partial.Next, partial.Needs = e.Text, e.Next, e.Needs
	}
	partial.Kind, partial.Text = Partial, fmt.Sprintf(format, args...)+": "+partial.Text
	return &partial
}

// Refused returns the error for a refused action on a thing ("topic orders"). message is the broker's own text; "" for
// none.
func Refused(action, thing string, err error, message string) error {
	if err == nil {
		return nil
	}
	e := &Error{Kind: Failed, Cause: err}
	reason := message
	var ke *kerr.Error
	if reason == "" && errors.As(err, &ke) {
		reason = strings.TrimSuffix(ke.Description, ".")
	}
	if reason == "" {
		reason = lastCause(err)
	}
	switch {
	case deniedKind(err) != "":
		e.Kind, e.Needs = Denied, neededRule(action, thing, deniedKind(err))
		var grant string
		reason, grant = missingPermission(e.Needs, "USER")
		e.Next = "A deny ACL may be the cause. If not, an administrator can grant it: " + grant
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.UnknownTopicID), errors.Is(err, kerr.GroupIDNotFound):
		e.Kind = NotFound
	case errors.Is(err, kerr.PolicyViolation):
		e.Kind = Protected
	case errors.Is(err, kerr.RequestTimedOut), IsTimeout(err):
		e.Kind = TimedOut
	}
	e.Text = fmt.Sprintf("could not %s %s: %s", action, thing, strings.TrimSuffix(reason, "."))
	return e
}

// Failed returns the error for a request without an answer.
func (c *Conn) Failed(action string, err error) error {
	if err == nil {
		return nil
	}
	var own *Error
	if errors.As(err, &own) {
		return err
	}
	var login interface{ Explain() (text, next string) } // the client has no token for the login
	if errors.As(err, &login) {
		text, next := login.Explain()
		return &Error{Kind: Denied, Text: text, Next: next, Cause: err}
	}
	if e := c.wrongProtocol(err); e != nil {
		return e
	}
	for _, code := range []*kerr.Error{kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism} {
		if errors.Is(err, code) {
			return &Error{Kind: Denied, Text: "the brokers refuse the credentials: " + loginRefusal(code, err), Next: "Check the sasl.* settings of --command-config.", Cause: err}
		}
	}
	if IsTimeout(err) {
		from := strings.Join(c.brokers, ",")
		if silent := c.Silent(time.Time{}); len(silent) > 0 {
			from = silent.Named()
		}
		return &Error{Kind: TimedOut, Text: fmt.Sprintf("no answer from %s in time while trying to %s", from, action),
			Next: "Try again, or use a longer --timeout.", Cause: err}
	}
	return Refused(action, "at "+strings.Join(c.brokers, ","), err, "")
}

// loginRefusal returns the broker's message, which follows the code in the error's text, or the meaning of the code.
func loginRefusal(code *kerr.Error, err error) string {
	_, message, _ := strings.Cut(err.Error(), code.Error()+": ")
	return strings.TrimSuffix(cmp.Or(message, code.Description), ".")
}

// missing returns the error for a name that does not exist, with the nearest existing one.
func missing(noun, name string, existing []string) error {
	e := &Error{Kind: NotFound, Text: fmt.Sprintf("there is no %s %q", noun, name), Asked: name, noun: noun}
	e.Longer = slices.DeleteFunc(slices.Sorted(slices.Values(existing)), func(s string) bool { return !strings.HasPrefix(s, name) })
	if n := len(e.Longer); n > 0 && n <= klammapi.SomeNames {
		words := make([]string, n)
		for i, longer := range e.Longer {
			words[i] = shell.Word(longer)
		}
		e.Next = fmt.Sprintf("Did you mean %s?", strings.Join(words, " or "))
	} else if near := spelling.Nearest(name, existing); near != "" {
		e.Next = fmt.Sprintf("Did you mean %s?", shell.Word(near))
	}
	return e
}

// NoPartition returns the error for a partition that a topic does not have.
func NoPartition(topic string, partition int32) error {
	return &Error{Kind: NotFound, Text: fmt.Sprintf("topic %s has no partition %d", topic, partition),
		Next: "See its partitions: " + shell.Command("klamm partition list", topic)}
}

// NotPermitted returns the error for an action that needs a permission which the user lacks.
func NotPermitted(action string, needs *klammapi.Rule, cause error) error {
	reason, grant := missingPermission(needs, "USER")
	return &Error{Kind: Denied, Cause: cause, Needs: needs, Text: fmt.Sprintf("could not %s: %s", action, reason),
		Next: "A deny ACL may be the cause. If not, an administrator can grant it: " + grant}
}
