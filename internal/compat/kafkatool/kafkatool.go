// Package kafkatool has Kafka's command line tools under their own names, such as kafka-configs.sh. They accept the
// options of the tools of Apache Kafka 3.9 and 4.4, and have the text and the exit codes of 3.9. So scripts need no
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
	"golang.org/x/term"
)

// tool is one of Kafka's tools.
type tool struct {
	name       string // as its script is called
	does       string // one line for the help
	options    []option
	commands   []string          // the words of which one selects the action, or nil
	refused    map[string]string // further commands of Kafka's tool, each with the next step
	lastCounts bool              // an option may be repeated, as in all tools with commands
	local      bool              // needs no cluster
	waits      bool              // tries for a long time to reach a broker, so it reports the first failure
	probes     bool              // does not wait for a broker to start, because health checks use it
	clientID   string            // the default of client.id, if it is not that of an admin client
	run        func(*call) error

	// These may be nil.
	notes  func() string          // the end of the help
	check  func(*arguments) error // refuses missing and contradicting options before the tool connects
	report func(*call, error)     // prints an error of run in the way of Kafka's tool
}

// tools lists all tools.
func tools() []tool {
	return []tool{topicsCommand, configsTool, groupsTool, allGroupsTool, shareGroupsTool, getOffsetsTool, electionTool, deleteRecordsTool, logDirsTool, apiVersionsTool, aclsTool,
		reassignTool, consoleProducerTool, consoleConsumerTool, consoleShareConsumerTool, transactionsTool, clusterTool,
		dumpLogTool, producerPerfTool, consumerPerfTool, tokensTool, featuresTool, quorumTool, clientMetricsTool, streamsGroupsTool}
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
	interactive    bool       // a person can answer questions
	now            func() time.Time
	timeout        time.Duration // of a request with its retries
	requestTimeout time.Duration // of one attempt
	seeds          []string
	props          properties // of the client, from all sources
	fileProps      properties // of the client, from its file
	clientFile     string     // its path, or ""
	clientOpts     []kgo.Opt
	conn           *kgo.Client
	adm            *kadm.Client
}

func (c *call) printf(format string, args ...any) { fmt.Fprintf(c.stdout, format, args...) }

func (c *call) client() *kgo.Client {
	if c.conn == nil {
		panic("a tool without a cluster asks one")
	}
	return c.conn
}

func (c *call) errorf(format string, args ...any) {
	c.stderrMu.Lock()
	defer c.stderrMu.Unlock()
	fmt.Fprintf(c.stderr, format, args...)
}

const logTime = "2006-01-02 15:04:05,000"

// logged prints a line as the log4j binding of Kafka's tools does.
func (c *call) logged(level, class, format string, args ...any) {
	c.errorf("[%s] %s %s (%s)\n", c.now().Format(logTime), level, fmt.Sprintf(format, args...), class)
}

// exit is an error that only sets the exit code. The tool has already printed its text.
type exit int

func (e exit) Error() string { return fmt.Sprint("exit code ", int(e)) }

// wrongUsage is an error for which Kafka's tools print their help. The reason is the last line, where people see it.
type wrongUsage string

func (w wrongUsage) Error() string { return string(w) }

func usage(format string, args ...any) error { return wrongUsage(fmt.Sprintf(format, args...)) }

// Kafka's defaults of default.api.timeout.ms and request.timeout.ms.
const (
	defaultTimeout        = 60 * time.Second
	defaultRequestTimeout = 30 * time.Second
)

// Main runs a tool with its arguments and returns the exit code.
func Main(ctx context.Context, name string, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if err := checkRelease(); err != nil {
		fmt.Fprintln(stderr, err)
		return 1
	}
	t := find(name)
	parsed, err := parse(t.options, args)
	c := &call{Context: ctx, arguments: parsed, stdin: bufio.NewReaderSize(stdin, 64<<10), stdout: stdout, stderr: stderr,
		interactive: isTerminal(stdin), now: time.Now}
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
	if err != nil {
		return c.end(t, err, nil)
	}
	if c.adm != nil {
		defer c.adm.Close()
	}
	return c.end(t, t.run(c), t.report)
}

// end prints the error of a tool, with report if that is not nil, and returns the exit code.
func (c *call) end(t *tool, err error, report func(*call, error)) int {
	var wrong wrongUsage
	var code exit
	switch {
	case err == nil:
		return 0
	case errors.As(err, &code):
		return int(code)
	case errors.As(err, &wrong):
		c.errorf("%s\n%s\n", t.help(), wrong)
	case report != nil:
		report(c, err)
	default:
		c.errorf("%s\n", errorText(err))
	}
	if f, ok := errors.AsType[*failure](err); ok && f.cause != nil {
		c.errorf("cause: %v\n", f.cause)
	}
	return 1
}

// isTerminal reports whether a reader or writer is a terminal.
func isTerminal(stream any) bool {
	f, isFile := stream.(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}
