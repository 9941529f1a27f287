package console

import (
	"errors"
	"strings"

	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// note is a message about a change, above the page that follows it.
type note struct {
	Kind     noteKind
	Text     string
	Warnings []string
	Password string
	Next     []nextStep
	// UndoOf is the intent whose change can be undone, or "".
	UndoOf, UndoCommand string
}

// noteKind is a class of the style sheet.
type noteKind string

const (
	doneNote noteKind = ""
	partNote noteKind = "warn"
	badNote  noteKind = "bad"
)

// nextStep is a further change, with the address of its preview if it has one.
type nextStep struct {
	change.Step
	Address string
}

const mayHappen = "The change may still happen. Check that before you repeat it."

// isUncertain reports whether a change was sent, but has not been confirmed in time.
func isUncertain(r *change.Result, err error) bool {
	return r.HasBegun && (ops.TimedOut.Is(err) || ops.IsTimeout(err))
}

// noteOf describes the result of an intent.
func noteOf(intent string, r *change.Result, err error) note {
	n := note{Text: r.Text, Warnings: r.Warnings, Password: r.Password}
	switch {
	case err == nil:
	case r.Text != "":
		n.Kind, n.Warnings = partNote, append([]string{refusalText(err)}, n.Warnings...)
	case isUncertain(r, err):
		n.Kind, n.Text, n.Warnings = partNote, refusalText(err), []string{mayHappen}
	case errors.Is(err, change.ErrOutdated):
		n.Kind, n.Text = badNote, "Not done: "+withoutNext(err)+". This page shows the current state."
	default:
		n.Kind, n.Text = badNote, strings.TrimSpace("Not done: "+withoutNext(err)+". "+nextOf(err))
	}
	for _, step := range r.Next {
		n.Next = append(n.Next, nextStep{step, previewAddress(step.Command)})
	}
	if r.Undo != nil {
		n.UndoOf, n.UndoCommand = intent, shownCommand(r.Undo.Command)
	}
	return n
}

// nextOf returns the next step of an error, unless that only helps on the command line.
func nextOf(err error) string {
	if e, ok := errors.AsType[*ops.Error](err); ok && !isUnanswered(e) {
		return e.Next
	}
	return ""
}

// refusalText is sentence for a page that does not retry by itself.
func refusalText(err error) string {
	return strings.TrimSpace(capital(withoutNext(err)) + ". " + nextOf(err))
}

// commandMax limits a command on a page. Terminals and shells refuse much longer ones.
const commandMax = 64 << 10

func shownCommand(command string) string {
	if len(command) > commandMax {
		return ""
	}
	return renamed(command)
}
