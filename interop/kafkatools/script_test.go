//go:build interop

package kafkatools

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"klamm/internal/base/textfile"
	"klamm/internal/testkit/testcluster"
	"klamm/interop/jvm"
)

// A script is a txtar archive with one step on each line, and with the files that the steps read. A step is a command
// line without "kafka-" and --bootstrap-server, and with its standard input after "<<<". Kafka's tool runs it against
// one cluster, and klamm's against another. Their exit codes, their output and the states of the clusters must be
// equal. Every other step has its options in reverse order. These words may come first:
//
//	read               changes nothing: both tools use the same cluster, and run the options in both orders
//	unordered          Kafka's tool prints in the order of a hash table
//	figures            the numbers in the output are measured or random
//	words              both tools refuse the step, each in its own words
//	differs CODE TEXT  an intended difference: klamm's tool has this exit code and prints the text
//	both               only prepares: klamm's tool runs it against both clusters
//	await TEXT         like both, repeated until the text is printed
//	offline            gets no --bootstrap-server
//
// "set KEY=VALUE" configures the brokers, "brokers N" sets their number, and "client ..." is a step of a Go client.
// In arguments and files, $ADDR is the first broker, $DATA the folder of the cluster, and $FILES that of the files.
type script struct {
	brokers  string
	settings []string
	steps    []step
	files    []txtar.File
}

type step struct {
	line        int
	text        string
	marks       map[string][]string
	tool, stdin string
	args        []string
}

func (s step) has(mark string) bool { return s.marks[mark] != nil }

var markArguments = map[string]int{"read": 0, "unordered": 0, "figures": 0, "words": 0, "differs": 2, "both": 0, "await": 1, "offline": 0}

var scriptWord = regexp.MustCompile(`'([^']*)'|(\S+)`)

func scripts(t *testing.T) []string {
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	return files
}

func readScript(t *testing.T, file string) script {
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	sc := script{brokers: "1", files: archive.Files}
	for number, line := range textfile.Lines(string(archive.Comment)) {
		command, stdin, _ := strings.Cut(line, " <<< ")
		var words []string
		for _, m := range scriptWord.FindAllStringSubmatch(command, -1) {
			words = append(words, m[1]+m[2])
		}
		switch words[0] {
		case "#":
		case "brokers":
			sc.brokers = words[1]
		case "set":
			sc.settings = append(sc.settings, words[1])
		default:
			s := step{line: number, text: line, marks: map[string][]string{}, stdin: strings.NewReplacer(`\n`, "\n", `\t`, "\t").Replace(stdin)}
			for n, isMark := markArguments[words[0]]; isMark; n, isMark = markArguments[words[0]] {
				s.marks[words[0]], words = words[1:1+n], words[1+n:]
			}
			s.tool, s.args = "kafka-"+words[0], words[1:]
			sc.steps = append(sc.steps, s)
		}
	}
	return sc
}

// reversed returns the options in reverse order, each with its arguments. Commands fix the order of their options.
func (s step) reversed() step {
	if slices.Contains([]string{"kafka-cluster", "kafka-features", "kafka-metadata-quorum", "kafka-transactions"}, s.tool) {
		return s
	}
	var args []string
	for end, i := len(s.args), len(s.args)-1; i >= 0; i-- {
		if strings.HasPrefix(s.args[i], "--") || i == 0 {
			args, end = append(args, s.args[i:end]...), i
		}
	}
	s.args, s.text = args, s.text+" (reversed)"
	return s
}

func TestToolsHaveTheOutputAndEffectOfKafkas(t *testing.T) {
	java := startJava(t)
	for _, file := range scripts(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			sc := readScript(t, file)
			c := comparison{t, file, java, startCluster(t, sc), startCluster(t, sc)}
			for i, s := range sc.steps {
				switch {
				case s.tool == "kafka-client":
					c.theirs.act(s.args)
					c.ours.act(s.args)
				case s.has("both"), s.has("await"):
					c.prepare(s, c.theirs)
					c.prepare(s, c.ours)
				case s.has("differs"):
					c.compare(s)
				case s.has("read"):
					c.compare(s)
					c.compare(s.reversed())
				case i%2 == 1:
					c.compare(s.reversed())
				default:
					c.compare(s)
				}
			}
		})
	}
}

// comparison is the run of one script. theirs is the cluster of Kafka's tools.
type comparison struct {
	*testing.T
	file         string
	java         *jvm.Tools
	theirs, ours *twin
}

func (c comparison) prepare(s step, on *twin) {
	var r jvm.Result
	run := func() bool {
		r = runKlamm(c.T, s.tool, on.arguments(s), s.stdin)
		return r.Exit == 0 && (!s.has("await") || strings.Contains(r.Out, s.marks["await"][0]))
	}
	if !run() && !(s.has("await") && testcluster.Poll(c.T, run)) {
		c.Fatalf("%s:%d: %s\n%s", c.file, s.line, s.text, r.Out)
	}
}

func (c comparison) compare(s step) {
	ours := c.ours
	if s.has("read") {
		ours = c.theirs
	}
	want := c.theirs.plain(c.java.Run(c.T, jvm.ToolClasses[s.tool], c.theirs.arguments(s), s.stdin))
	got := ours.plain(runKlamm(c.T, s.tool, ours.arguments(s), s.stdin))
	fault := s.difference(want, got)
	var wantState, gotState string
	sameState := func() bool {
		wantState, gotState = c.theirs.state(), ours.state()
		return wantState == gotState
	}
	if intended := s.marks["differs"]; intended != nil {
		switch {
		case fmt.Sprint(got.Exit) != intended[0] || !strings.Contains(got.Stdout+got.Stderr, intended[1]):
			fault = "klamm's result is not the intended one"
		case fault == "" && sameState():
			fault = "the tools do not differ"
		default:
			fault = ""
		}
	} else if !s.has("read") && !testcluster.Poll(c.T, sameState) {
		c.Errorf("%s:%d: %s\nthe effect differs (Kafka -, klamm +):\n%s", c.file, s.line, s.text, gocmp.Diff(wantState, gotState))
		defer c.FailNow() // all later steps would differ
	}
	if fault != "" {
		c.Errorf("%s:%d: %s\n%s\nKafka: %d %q %q\nklamm: %d %q %q", c.file, s.line, s.text, fault,
			want.Exit, want.Stdout, want.Stderr, got.Exit, got.Stdout, got.Stderr)
	}
}

var (
	figure        = regexp.MustCompile(`-?\d+(\.\d+)?|NaN|Infinity`)
	exceptionName = regexp.MustCompile(`^([\w.$]+(Exception|Error): )+`)
)

// difference names what differs between two results, or returns "".
func (s step) difference(kafka, klamm jvm.Result) string {
	form := func(text string) string {
		if s.has("figures") {
			text = figure.ReplaceAllString(text, "N")
		}
		if s.has("unordered") {
			words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n,{}[]", r) })
			text = strings.Join(slices.Sorted(slices.Values(words)), " ")
		}
		return text
	}
	reason, _, _ := strings.Cut(kafka.Stderr, "\n")
	switch {
	case kafka.Exit != klamm.Exit:
		return "the exit code differs"
	case s.has("words") && kafka.Exit == 0:
		return "the step is not refused"
	case s.has("words"):
		return ""
	case form(kafka.Stdout) != form(klamm.Stdout):
		return "the standard output differs"
	case kafka.Exit == 0 && form(kafka.Stderr) != form(klamm.Stderr), !strings.Contains(klamm.Stderr, exceptionName.ReplaceAllString(reason, "")):
		return "the standard error differs"
	}
	return ""
}

// unequal has what differs between any two clusters, and what the manual names as different in all tools: the help,
// stack traces, lines of the log, warnings about old class names, empty lines and padding.
var unequal = []struct {
	pattern *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "ADDR"},
	{regexp.MustCompile(`(TopicId|Cluster ID): [\w-]{22}`), "$1: ID"},
	{regexp.MustCompile(`[\w+/]{86}==`), "HMAC"},
	{regexp.MustCompile(`(tokenId : |\n)[\w-]{22}( HMAC|\n)`), "${1}ID$2"},
	{regexp.MustCompile(`20\d\d-\d\d-\d\dT\d\d:\d\d`), "MINUTE"},
	{regexp.MustCompile(`(?s)\nOption +Description *\n.*`), ""},
	{regexp.MustCompile(`(?m)^(\s+at |\s+\.\.\. \d+ more|Caused by: |com\.fasterxml\.|\[20\d\d-| \(org\.apache).*$`), ""},
	{regexp.MustCompile(`(?m)^(org.apache.kafka.common.errors.TimeoutException|WARNING: kafka\.\S+ is deprecated .*)$`), ""},
	{regexp.MustCompile(` +`), " "},
	{regexp.MustCompile(` ?\n( ?\n)*`), "\n"},
}

func (c *twin) plain(r jvm.Result) jvm.Result {
	if strings.Contains(r.Stderr, "\n--help, -h ") {
		r.Stderr = r.Stderr[strings.LastIndex(r.Stderr, "\n\n"):] // klamm's reason follows its help
	}
	for _, text := range []*string{&r.Stdout, &r.Stderr} {
		*text = strings.NewReplacer(c.data, "$DATA", c.files, "$FILES").Replace(*text)
		for _, u := range unequal {
			*text = u.pattern.ReplaceAllString(*text, u.instead)
		}
		*text = strings.Trim(*text, " \n")
	}
	return r
}
