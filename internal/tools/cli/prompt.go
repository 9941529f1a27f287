package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
)

// await returns the answer that read gets from a person, or an error after Ctrl-C. The time for the answer does not
// count for --timeout.
func (in *input) await(question string, read func() []byte) (string, error) {
	question = strings.Join(fold(shell.Clean(question), in.Width), "\n")
	if at, _ := in.cluster(); at.Careful && in.Colour {
		question = red + question + plain
	}
	fmt.Fprint(in.Stderr, question, " ")
	answered := make(chan []byte, 1)
	go func() { answered <- read() }() // the read of a password cannot be cancelled, but the process ends soon after Ctrl-C
	var answer []byte
	select {
	case answer = <-answered:
	case <-in.untimed.Done():
	}
	if in.untimed.Err() != nil {
		in.note("\nNothing was changed.")
		return "", exit(1)
	}
	in.hasWaited = true
	in.restartTimeout()
	return string(answer), nil
}

// ask returns the next line that the person types.
func (in *input) ask(question string) (string, error) {
	answer, err := in.await(question, func() []byte {
		line, _ := in.reader.next() // the end of the input is an empty answer
		return line
	})
	return strings.TrimSpace(answer), err
}

// confirm asks a yes-or-no question. In a pipe it cannot ask, so it requires --yes.
func (in *input) confirm(question string) error {
	if in.yes {
		return nil
	}
	if !in.Interactive {
		return usageNext("Add --yes to confirm, or --dry-run to see the effect.", "this needs a confirmation, and the input is not a terminal")
	}
	answer, err := in.ask(in.withTarget(question) + " [y/N]")
	if err != nil || strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes") {
		return err
	}
	in.note("Nothing was changed.")
	return exit(1)
}

// confirmLoss is confirm for changes that lose data. In a careful context, the user types the name.
func (in *input) confirmLoss(question, name string) error {
	at, err := in.cluster()
	if err != nil {
		return err
	}
	if at.Careful {
		return in.confirmName(question, name)
	}
	return in.confirm(question)
}

// confirmName asks the user to type the name of a thing that is lost permanently.
func (in *input) confirmName(loss, name string) error {
	if in.yes || !in.Interactive {
		return in.confirm("")
	}
	answer, err := in.ask(fmt.Sprintf("%s Type %s to confirm:", in.withTarget(loss), name))
	if err != nil || answer == name {
		return err
	}
	in.note("The name does not match. Nothing was changed.")
	return exit(1)
}

// password reads a password without showing it. In a pipe it reads the first line of the input.
func (in *input) password(question string) (string, error) {
	f, ok := in.Stdin.(*os.File)
	if !ok || !in.Interactive {
		return in.reader.text()
	}
	state, err := term.GetState(int(f.Fd()))
	if err != nil {
		return "", err
	}
	var readErr error
	password, err := in.await(question, func() (text []byte) {
		text, readErr = term.ReadPassword(int(f.Fd()))
		return text
	})
	if err != nil {
		return "", errors.Join(err, term.Restore(int(f.Fd()), state)) // the echo is still off
	}
	fmt.Fprintln(in.Stderr)
	return password, readErr
}

// choicesMax limits the names in a question.
const choicesMax = 5

// completeName replaces an argument that err reports as the beginning of existing names. If there are several, the
// person chooses. It reports whether it has replaced the argument.
func (in *input) completeName(err error) bool {
	var e *ops.Error
	if !in.Interactive || !errors.As(err, &e) || len(e.Longer) == 0 || len(e.Longer) > choicesMax {
		return false
	}
	name, at := e.Longer[0], slices.Index(in.args, e.Asked)
	if at >= 0 && len(e.Longer) > 1 {
		name, _ = in.ask(strings.Join(e.Longer, " or ") + "?") // Ctrl-C chooses none
	}
	if at < 0 || !slices.Contains(e.Longer, name) {
		return false
	}
	in.args[at] = name
	return true
}
