package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
)

// execute connects, runs the command, and repeats it with --watch.
func (in *input) execute(c Command) error {
	if !c.Offline {
		ctx, stop := signal.NotifyContext(in.Context, os.Interrupt, syscall.SIGTERM)
		defer stop()
		in.Context = ctx
	}
	in.reader = newLines(in.Context, in.Stdin)
	if !c.Local {
		client, disconnect, err := in.Connect()
		if err != nil {
			if c.Unreachable != nil {
				c.Unreachable(in)
			}
			return err
		}
		defer disconnect()
		in.client = client
	}
	if c.Changes {
		in.announceTarget()
	}
	if c.Repeats {
		_, err := c.Run(in)
		return err
	}
	err := in.Repeat(func() (*result, error) { return in.explained(c) })
	if err == nil && in.watch <= 0 {
		in.warnOfSilence(c)
	}
	return err
}

// Connect opens the cluster that the options, the environment or the context name.
func (in *input) Connect() (client *ops.Client, disconnect func(), err error) {
	in.warnOfProperties()
	if client, err = in.connect(); err != nil {
		return nil, nil, err
	}
	silence := in.noteSilence(client)
	return client, func() { silence.Stop(); client.Close() }, nil
}

// Repeat prints the result of run: once, or with --watch until the user stops it.
func (in *input) Repeat(run func() (*result, error)) error {
	if in.watch <= 0 {
		r, err := run()
		return cmp.Or(err, in.Print(r))
	}
	in.Watch(in, in.watch, in.output, func(buffered Env) error {
		r, err := run()
		if err == nil {
			show := *in
			show.Env = buffered
			show.write(r)
		}
		return err
	})
	return nil
}

// Words returns the arguments that are not options: those before a "--", and those after it, or nil without one.
func (in *input) Words() (before, after []string) {
	if at := in.flags.ArgsLenAtDash(); at >= 0 {
		return in.args[:at], in.args[at:]
	}
	return in.args, nil
}

// Args returns all arguments that are not options.
func (in *input) Args() []string { return in.args }

// Globals are the values of the options that all commands share.
type Globals struct {
	Brokers, Context, CommandConfig string
	Watch, Timeout                  time.Duration
}

// Globals returns the values of the shared options.
func (in *input) Globals() Globals {
	return Globals{in.brokers, in.contextName, in.commandConfig, in.watch, in.timeout}
}

// ForPeople reports whether the output is text for people, and not a format for programs.
func (in *input) ForPeople() bool {
	return in.output != "json" && in.output != "yaml" && in.output != "name"
}

// Progress returns the place for text that is not the result. It is the standard error if a program reads the output.
func (in *input) Progress() io.Writer {
	if in.ForPeople() {
		return shell.CleanWriter(in.Stdout)
	}
	return shell.CleanWriter(in.Stderr)
}

// warnOfSilence names the brokers that a successful command has stopped waiting for.
func (in *input) warnOfSilence(c Command) {
	if c.Local || c.Changes || c.Untimed {
		return
	}
	if silent := in.client.Conn.Silent(time.Time{}); len(silent) > 0 {
		next := "klamm broker list"
		if strings.HasPrefix(c.Path, "broker ") {
			next = "klamm doctor"
		}
		in.note("No answer from %s, so the result may be incomplete. See: %s", silent.Named(), next)
	}
}

// explained is once with the rule that has caused a refusal.
func (in *input) explained(c Command) (*result, error) {
	r, err := in.once(c)
	if !c.Local {
		err = in.client.ExplainRefusal(in, err)
	}
	return r, err
}

// once runs the command within --timeout. Commands that run until the user stops them have no timeout.
func (in *input) once(c Command) (*result, error) {
	limited := *in
	limited.untimed, limited.endTimeout = in.Context, func() {}
	defer func() { limited.endTimeout() }()
	if !c.Untimed {
		limited.restartTimeout()
	}
	r, err := c.Run(&limited)
	if !c.Local {
		err = in.client.ExplainMissing(in, err) // first, so that a deleted name is not completed to another one
	}
	if !c.Changes && !c.Untimed && limited.completeName(err) {
		return c.Run(&limited)
	}
	return r, err
}

// restartTimeout gives the command the whole of --timeout from now on. The former Context stays valid until its own
// deadline, because the client may still use it.
func (in *input) restartTimeout() {
	ctx, cancel := context.WithTimeout(in.untimed, in.timeout)
	former := in.endTimeout
	in.Context, in.endTimeout = ctx, func() { former(); cancel() }
}

// PrintNext is Print for one of several results: a line of JSON, or a document of YAML.
func (in *input) PrintNext(r *result) error {
	several := *in
	several.watch = time.Second
	if in.output == "yaml" {
		fmt.Fprintln(in.Stdout, "---")
	}
	return several.Print(r)
}
