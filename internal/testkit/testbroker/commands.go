package testbroker

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/compat/kafkatool"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

// Command runs one of klamm's commands against the broker, such as "topic create t", and checks its exit code.
func (b *Broker) Command(t testing.TB, input, line string, code int) (stdout, stderr string) {
	t.Helper()
	var out, errs strings.Builder
	if got := b.command(t, input, line, &out, &errs); got != code {
		t.Fatalf("%s: exit code %d, want %d: %s", line, got, code, &errs)
	}
	return out.String(), errs.String()
}

func (b *Broker) command(t testing.TB, input, line string, stdout, stderr io.Writer) (code int) {
	env := cli.Env{Stdin: strings.NewReader(input), Stdout: stdout, Stderr: stderr, Now: time.Now,
		Getenv: func(string) string { return "" }}
	return cli.Main(t.Context(), strings.Fields(line+" -b "+b.Addr), env, "test")
}

// Tool runs one of Kafka's tools against the broker, such as "topics --list", and returns all its output. In the line,
// FILE stands for a file with the text, and EMPTY for an empty argument.
func (b *Broker) Tool(t testing.TB, line, text string) string {
	t.Helper()
	var file string
	if strings.Contains(line, "FILE") {
		file = filepath.Join(t.TempDir(), "file")
		must(t, os.WriteFile(file, []byte(text), 0o600))
	}
	words := strings.Fields(line + " --bootstrap-server " + b.Addr)
	for i := range words {
		words[i] = strings.NewReplacer("FILE", file, "EMPTY", "").Replace(words[i])
	}
	var out Buffer
	kafkatool.Main(t.Context(), "kafka-"+words[0], words[1:], strings.NewReader(""), &out, &out)
	return out.String()
}

// AwaitOutput repeats one of klamm's commands until its output, with single spaces, matches a pattern. A line that
// begins with "kafka-" runs one of Kafka's tools.
func (b *Broker) AwaitOutput(t testing.TB, line, pattern string) {
	t.Helper()
	var out string
	if !testcluster.Poll(t, func() bool {
		if tool, ok := strings.CutPrefix(line, "kafka-"); ok {
			out = b.Tool(t, tool, "")
		} else {
			var text strings.Builder
			b.command(t, "", line, &text, &text)
			out = text.String()
		}
		return regexp.MustCompile(pattern).MatchString(SingleSpaced(out))
	}) {
		t.Fatalf("%s does not print %q:\n%s", line, pattern, out)
	}
}

// SingleSpaced returns a text with one space between its words, so that tests need not know the widths of columns.
func SingleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }

// Ops returns a client of the operations that the command line and the console share. It is closed when the test ends.
func (b *Broker) Ops(t testing.TB, opts ...kgo.Opt) *ops.Client {
	t.Helper()
	c, err := ops.Open(t.Context(), []string{b.Addr}, opts...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// AwaitAudited waits until the audit log has an entry, which is written as "BY: WHAT". It returns all entries.
func AwaitAudited(t testing.TB, c *ops.Client, want string) (entries []string) {
	t.Helper()
	if !testcluster.Poll(t, func() bool {
		changes, _ := auditlog.NewReader(c).Select(t.Context(), klammapi.ChangeQuery{Last: 100})
		entries = nil
		for _, c := range changes {
			entries = append(entries, c.By+": "+c.What)
		}
		return slices.Contains(entries, want)
	}) {
		t.Fatalf("the audit lacks %q: %q", want, entries)
	}
	return entries
}
