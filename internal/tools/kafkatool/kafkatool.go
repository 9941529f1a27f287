// Package kafkatool has Kafka's command line tools under their own names, such as kafka-configs.sh. They accept the
// options of the tools of Apache Kafka 3.9, print the same text and return the same exit codes. So scripts need no
// change. An environment variable selects the texts of Kafka 4.1 instead.
package kafkatool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// tool is one of Kafka's tools.
type tool struct {
	name     string // as its script is called
	does     string // one line for the help
	options  []option
	local    bool   // needs no cluster
	waits    bool   // tries for a long time to reach a broker, so it reports the first failure
	probes   bool   // does not wait for a broker to start, because health checks use it
	clientID string // the default of client.id, unless the tool is an admin client
	run      func(*call) error
	// check refuses contradicting options. With it, only options with many can be repeated. It may be nil.
	check func(*arguments) error
	// main replaces run for a tool that connects by itself.
	main func(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int
}

// tools lists all tools.
func tools() []tool {
	return []tool{topicsCommand, configsTool, groupsTool, allGroupsTool, getOffsetsTool, electionTool, deleteRecordsTool, logDirsTool, apiVersionsTool, aclsTool,
		reassignTool, consoleProducerTool, consoleConsumerTool, transactionsTool, clusterTool,
		dumpLogTool, producerPerfTool, consumerPerfTool, tokensTool, featuresTool, quorumTool, clientMetricsTool}
}

// Names returns the names of the tools with their descriptions.
func Names() map[string]string {
	names := map[string]string{}
	for _, t := range tools() {
		names[t.name] = t.does
	}
	return names
}

// Known reports whether a tool has the name. The suffix .sh is optional.
func Known(name string) bool { return find(name) != nil }

func find(name string) *tool {
	all := tools()
	at := slices.IndexFunc(all, func(t tool) bool { return t.name == name || strings.TrimSuffix(t.name, ".sh") == name })
	if at < 0 {
		return nil
	}
	return &all[at]
}

// call is one run of a tool.
type call struct {
	context.Context
	*arguments
	stdin          *bufio.Reader
	stdout, stderr io.Writer
	stderrMu       sync.Mutex // clients report errors from their own goroutines
	now            func() time.Time
	props          properties // of the client, from all sources
	fileProps      properties // of the client, from its file
	clientOpts     []kgo.Opt
	conn           *kgo.Client
	adm            *kadm.Client
}

func (c *call) printf(format string, args ...any) { fmt.Fprintf(c.stdout, format, args...) }

func (c *call) errorf(format string, args ...any) {
	c.stderrMu.Lock()
	defer c.stderrMu.Unlock()
	fmt.Fprintf(c.stderr, format, args...)
}

// logged prints a line as the log4j binding of Kafka's tools does.
func (c *call) logged(level, class, format string, args ...any) {
	c.errorf("[%s] %s %s (%s)\n", c.now().Format("2006-01-02 15:04:05,000"), level, fmt.Sprintf(format, args...), class)
}

// exit is an error that only sets the exit code. The tool has already printed its text.
type exit int

func (e exit) Error() string { return fmt.Sprint("exit code ", int(e)) }

// wrongUsage is an error for which Kafka's tools print their help. The reason is the last line, where people see it.
type wrongUsage string

func (w wrongUsage) Error() string { return string(w) }

func usage(format string, args ...any) error { return wrongUsage(fmt.Sprintf(format, args...)) }

const defaultTimeout = 60 * time.Second

// Main runs a tool with its arguments and returns the exit code.
func Main(ctx context.Context, name string, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if err := checkRelease(); err != nil {
		fmt.Fprintln(stderr, err)
		return 1
	}
	t := find(name)
	if t.main != nil {
		return t.main(ctx, args, stdin, stdout, stderr)
	}
	parsed, err := parse(t.options, args)
	c := &call{Context: ctx, arguments: parsed, stdin: bufio.NewReaderSize(stdin, 64<<10), stdout: stdout, stderr: stderr, now: time.Now}
	if err == nil && parsed.has("help") {
		fmt.Fprint(stdout, t.help())
		return 0
	}
	if err == nil && parsed.has("version") {
		fmt.Fprintln(stdout, byRelease("3.9.1", "4.1.0"))
		return 0
	}
	if err == nil {
		err = t.checkOptions(parsed)
	}
	if err == nil && !t.local {
		err = c.connect(t)
	}
	if err == nil {
		err = t.run(c)
	}
	if c.adm != nil {
		c.adm.Close()
	}
	var wrong wrongUsage
	var code exit
	switch {
	case err == nil:
		return 0
	case errors.As(err, &code):
		return int(code)
	case errors.As(err, &wrong):
		fmt.Fprintf(stderr, "%s\n%s\n", t.help(), wrong)
	default:
		c.errorf("%s\n", errorText(err))
	}
	return 1
}

// help lists the options.
func (t *tool) help() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n\nOption                                   Description\n------                                   -----------\n", t.name, t.does)
	for _, o := range append(slices.Clone(t.options), common...) {
		name := "--" + o.name
		if o.arg != "" {
			name += " <" + o.arg + ">"
		}
		fmt.Fprintf(&b, "%-40s %s\n", name, o.help)
	}
	return b.String()
}

func readFile(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	return text, nil
}
