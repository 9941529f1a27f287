//go:build interop

package kafkatools

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/compat/kafkatool"
	"klamm/internal/testkit/testcluster"
	"klamm/interop/jvm"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

func startJava(t *testing.T) *jvm.Tools { return startJavaOf(t, "3.9.1") }

func startJavaOf(t *testing.T, release testcluster.Program) *jvm.Tools {
	return jvm.StartTools(t, testcluster.Jars(t, release), "-Duser.language=en", "-Duser.country=US")
}

func runKlamm(t *testing.T, tool string, args []string, stdin string) jvm.Result {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var stdout, stderr strings.Builder
	exit := kafkatool.Main(ctx, tool, args, strings.NewReader(stdin), &stdout, &stderr)
	return jvm.Result{Exit: exit, Stdout: stdout.String(), Stderr: stderr.String(), Out: stdout.String() + stderr.String()}
}

var (
	// The help of Kafka's tools lists options at the start of a line, or indented by two spaces with their short forms.
	optionsInHelp = regexp.MustCompile(`(?m)^(?:  )?(--?[a-z][\w.-]*(?:(?: [A-Z_]+)?, --?[a-zA-Z][\w.-]*)*)`)
	optionName    = regexp.MustCompile(`(?:^|, )(--?[a-zA-Z][\w.-]*)`)
	// Some tools have a further help for each command, and list those indented by four spaces.
	commandInHelp = regexp.MustCompile(`(?m)^    ([a-z][a-zA-Z-]+)(?:$|  )`)
)

func optionsIn(help string) (names []string) {
	for _, line := range optionsInHelp.FindAllStringSubmatch(help, -1) {
		for _, m := range optionName.FindAllStringSubmatch(line[1], -1) {
			names = append(names, m[1])
		}
	}
	return names
}

func TestEveryOptionOfKafkasToolsIsKnownOrRefusedWithTheNextStep(t *testing.T) {
	t.Run("3.9.1", func(t *testing.T) {
		compareOptions(t, startJava(t), func(tool string) string { return jvm.ToolClasses[tool] })
	})
	t.Run("4.4.0", func(t *testing.T) { compareOptions(t, startJavaOf(t, "4.4.0"), jvm.Kafka4Class) })
}

func compareOptions(t *testing.T, java *jvm.Tools, classOf func(tool string) string) {
	for script := range kafkatool.Names() {
		tool := strings.TrimSuffix(script, ".sh")
		if classOf(tool) == "" { // new in Kafka 4
			continue
		}
		ourHelp := runKlamm(t, tool, []string{"--help"}, "").Stdout
		hasCommands := strings.Contains(ourHelp, "\nCommands: ")
		// Some tools check their required options before they print the help.
		args := []string{"--help"}
		if !hasCommands && tool != "kafka-producer-perf-test" && tool != "kafka-dump-log" {
			args = append(args, "--bootstrap-server", "127.0.0.1:1")
		}
		help := java.Run(t, classOf(tool), args, "").Out
		commands := commandInHelp.FindAllStringSubmatch(help, -1)
		if hasCommands != (len(commands) > 0) {
			t.Errorf("%s has the commands %q in Kafka", tool, commands)
		}
		for _, m := range commands {
			help += java.Run(t, classOf(tool), []string{m[1], "--help"}, "").Out
			if strings.Contains(runKlamm(t, tool, []string{m[1]}, "").Stderr, "Name exactly one of these commands") {
				t.Errorf("%s lacks the command %s", tool, m[1])
			}
		}
		theirs, ours := optionsIn(help), optionsIn(ourHelp)
		if len(theirs) < 3 {
			t.Errorf("%s: no options in:\n%s", tool, help)
		}
		for _, name := range theirs {
			if !slices.Contains(ours, name) {
				t.Errorf("%s lacks %s", tool, name)
			}
			// --help ends the tool before it connects.
			r := runKlamm(t, tool, []string{name, "1", "--help"}, "")
			if _, next, _ := strings.Cut(r.Stderr, ". "); r.Exit != 0 && (!strings.HasPrefix(r.Stderr, "klamm does not support ") || next == "") {
				t.Errorf("%s %s: %s", tool, name, r.Stderr)
			}
		}
	}
}

func TestEveryOptionIsCompared(t *testing.T) {
	used := map[string]bool{}
	for _, file := range scripts(t) {
		for _, s := range readScript(t, file).steps {
			for _, word := range s.args {
				name, _, _ := strings.Cut(word, "=")
				used[s.tool+" "+name] = used[s.tool+" "+name] || !s.has("both")
			}
		}
	}
	for _, line := range slices.Concat(shareSteps, kafka4Steps) {
		words := strings.Fields(strings.TrimPrefix(line, "figures "))
		for _, word := range words {
			used["kafka-"+words[0]+" "+word] = true
		}
	}
	// klamm adds --web. The others are in the test above, or are added to each step.
	elsewhere := []string{"--help", "--version", "--bootstrap-server", "--web"}
	for tool := range jvm.ToolClasses {
		for _, entry := range strings.Split(runKlamm(t, tool, []string{"--help"}, "").Stdout, "\n--")[2:] {
			name := optionsIn("--" + entry)[0]
			if !used[tool+" "+name] && !slices.Contains(elsewhere, name) && !strings.Contains(entry, "Not supported.") {
				t.Errorf("no script runs %s %s", tool, name)
			}
		}
	}
}
