package cli

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
)

func testEnv(stdout, stderr *bytes.Buffer) Env {
	return Env{Stdin: strings.NewReader(""), Stdout: stdout, Stderr: stderr, Now: time.Now, Getenv: func(string) string { return "" }}
}

// Help, completion and the parser use the table, so each row must be complete.
func TestEveryCommandHasCompleteHelp(t *testing.T) {
	for _, c := range commands() {
		if c.Short == "" || strings.HasSuffix(c.Short, ".") || c.Run == nil {
			t.Errorf("%s: no short text, one that ends in a full stop, or nothing to run", c.Path)
		}
		if !strings.Contains(c.Example, "klamm "+c.Path) {
			t.Errorf("%s: the example %q does not show it", c.Path, c.Example)
		}
		if c.Min > 0 && c.Args == "" {
			t.Errorf("%s: takes arguments that the help does not name", c.Path)
		}
		noun, _, nested := strings.Cut(c.Path, " ")
		if nested && nounHelp[noun] == "" {
			t.Errorf("%s has no help", noun)
		}
	}
}

// Each example is a command line that the parser takes.
func TestEveryExampleParses(t *testing.T) {
	for _, c := range commands() {
		for _, line := range strings.Split(c.Example, "\n") {
			_, call, _ := strings.Cut(line, "klamm ")
			call, _, _ = strings.Cut(call, " > ")
			args := shell.Words(call)
			var out, errs bytes.Buffer
			root := tree(testEnv(&out, &errs), "test", nil)
			cmd, rest, err := root.Find(args)
			if err != nil || cmd.CommandPath() != "klamm "+c.Path {
				t.Errorf("%s: found %s, %v", line, cmd.CommandPath(), err)
				continue
			}
			if err := cmd.ParseFlags(rest); err != nil {
				t.Errorf("%s: %v", line, err)
			}
			if err := cmd.ValidateArgs(cmd.Flags().Args()); err != nil {
				t.Errorf("%s: %v", line, err)
			}
		}
	}
}

func TestWrongUsageNamesAnExample(t *testing.T) {
	var out, errs bytes.Buffer
	if code := Main(context.Background(), []string{"topic", "add-partitions"}, testEnv(&out, &errs), "test"); code != 2 {
		t.Errorf("exit code %d, want 2", code)
	}
	if !strings.Contains(errs.String(), "For example: klamm topic add-partitions orders --num 12") || strings.Count(errs.String(), "\n") != 1 {
		t.Errorf("stderr: %q", errs.String())
	}
}

func TestASuggestedCommandKeepsItsOptions(t *testing.T) {
	for word, there := range elsewhere {
		var out, errs bytes.Buffer
		Main(t.Context(), []string{"txn", word}, testEnv(&out, &errs), "test")
		if strings.Contains(there, " --") && !strings.Contains(errs.String(), "Did you mean "+there+"?") {
			t.Errorf("%s: %s", word, &errs)
		}
	}
}

func TestTimesAsPeopleWriteThem(t *testing.T) {
	now := time.Date(2026, 12, 17, 14, 30, 5, 0, time.UTC)
	for text, want := range map[string]string{
		"13:00": "2026-12-17T13:00:00Z", "23:00": "2026-12-16T23:00:00Z", "yesterday": "2026-12-16T00:00:00Z", "2h": "2026-12-17T12:30:05Z",
		"2026-01-02T03:04:05.000+0100": "2026-01-02T02:04:05Z", "2026-01-02T03:04:05.000-02": "2026-01-02T05:04:05Z",
		"2 days ago": "2026-12-15T14:30:05Z", "2026-01-02 03:04": "2026-01-02T03:04:00Z", "1700000000000": "2023-11-14T22:13:20Z",
	} {
		if got, err := parseTime(text, now); err != nil || got.UTC().Format(time.RFC3339) != want {
			t.Errorf("%q is %v, %v, want %s", text, got, err, want)
		}
	}
	if _, err := parseTime("soon", now); err == nil {
		t.Error("soon is a time")
	}
}

func TestCommandsWithEffectsAreNotRepeated(t *testing.T) {
	for _, line := range []string{"produce orders x", "consume orders", "open", "context add prod", "reassign plan"} {
		var out, errs bytes.Buffer
		code := Main(t.Context(), strings.Fields(line+" -b 127.0.0.1:1 --watch"), testEnv(&out, &errs), "test")
		if code != 2 || !strings.Contains(errs.String(), "--watch is not an option") {
			t.Errorf("%s: exit code %d: %s", line, code, &errs)
		}
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestOutputThatCannotBeWrittenIsAnError(t *testing.T) {
	var out, errs bytes.Buffer
	env := testEnv(&out, &errs)
	env.Stdout = fullDisk{}
	if code := Main(t.Context(), []string{"context", "list", "-o", "json"}, env, "test"); code != 1 || !strings.Contains(errs.String(), "no space") {
		t.Errorf("exit code %d: %s", code, &errs)
	}
}

// firstText ends a context with the first text that is written as its cause.
type firstText context.CancelCauseFunc

func (f firstText) Write(p []byte) (int, error) {
	f(errors.New(string(p)))
	return len(p), nil
}

func TestASilentAddressIsNamedWhileTheCommandWaits(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancelCause(t.Context())
	context.AfterFunc(ctx, func() { _ = silent.Close() })
	env := testEnv(new(bytes.Buffer), nil)
	env.Stderr = firstText(end)
	Main(ctx, []string{"topic", "list", "-b", silent.Addr().String()}, env, "test")
	if text := context.Cause(ctx).Error(); !strings.Contains(text, "accepts connections, but has not answered") {
		t.Errorf("the first text: %s", text)
	}
}

func TestAVersionWithoutACommitSaysHowToRecordIt(t *testing.T) {
	for version, advises := range map[string]bool{"devel " + UnknownCommit: true, "devel (0123456789ab of 2026-12-17)": false} {
		var out, errs bytes.Buffer
		Main(t.Context(), []string{"version"}, testEnv(&out, &errs), version)
		if out.String() != "klamm "+version+"\n" || strings.Contains(errs.String(), "make build") != advises {
			t.Errorf("%q, %q", &out, &errs)
		}
	}
}

func TestEveryListOptionTakesAllLines(t *testing.T) {
	for _, c := range commands() {
		c.build(Env{}, new(globals)).Flags().VisitAll(func(o *pflag.Flag) {
			if !strings.HasSuffix(o.Value.Type(), "Slice") || o.Hidden {
				return
			}
			if err := o.Value.Set("1\r\n2\r\n3"); err != nil || o.Value.String() != "[1,2,3]" {
				t.Errorf("%s --%s: %s, %v", c.Path, o.Name, o.Value, err)
			}
		})
	}
	if got := strings.Join(brokerList("a\nb:1 SSL://::1:2 [::1]"), ","); got != "a:9092,b:1,[::1]:2,[::1]:9092" {
		t.Errorf("brokers: %s", got)
	}
}
