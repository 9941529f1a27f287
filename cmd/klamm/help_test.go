package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"klamm/internal/testkit/manual"
	"klamm/internal/tools/cli"
)

func TestHelpFitsTheTerminalAndKeepsItsWords(t *testing.T) {
	checked := map[string]bool{} // most commands have several examples
	check := func(help func(width int) string) {
		unfolded := help(0)
		if checked[unfolded] {
			return
		}
		checked[unfolded] = true
		for _, width := range []int{40, 60, 100} {
			folded := help(width)
			if !slices.Equal(strings.Fields(folded), strings.Fields(unfolded)) {
				t.Errorf("%d columns: the words differ:\n%s", width, folded)
			}
			for line := range strings.SplitSeq(folded, "\n") {
				words := strings.Fields(line)
				example := strings.HasPrefix(line, " ") && len(words) > 0 && (words[0] == "klamm" || strings.Contains(line, "| klamm "))
				if utf8.RuneCountInString(line) > width && len(words) > 1 && !example {
					t.Errorf("%d columns: %s", width, line)
				}
			}
		}
	}
	for _, e := range append(cli.Examples(commands()...), cli.Example{}, cli.Example{Args: []string{"topic"}}) {
		if at := slices.Index(e.Args, "--"); at >= 0 { // --help would go to another program, and that would run
			e.Args = e.Args[:at]
		}
		check(func(width int) string {
			var out strings.Builder
			cli.Main(t.Context(), append(slices.Clone(e.Args), "--help"), cli.Env{Stdout: &out, Stderr: &out, Width: width}, "test", commands()...)
			return out.String()
		})
	}
}

func TestGeneratedCommands(t *testing.T) {
	all := commands()
	for i := range all {
		all[i].Long = strings.TrimSuffix(all[i].Long, ownKeys()) // they have a page of their own
	}
	manual.Check(t, "reference/commands.md", cli.Reference(all...))
}

func TestTheHelpFitsOneScreenAndLeadsToEveryCommand(t *testing.T) {
	help, all := command(t, 0, "--help"), command(t, 0, "help", "all")
	if strings.Count(help, "\n") > 23 || cli.FoldHelp(help, 80) != help {
		t.Errorf("it does not fit 80 by 24:\n%s", help)
	}
	named := []string{"links", "man", "version"} // only in the long list
	for _, m := range regexp.MustCompile(`(?m)^  (.+?)  `).FindAllStringSubmatch(help, -1) {
		named = append(named, strings.Split(m[1], ", ")...)
	}
	for _, name := range named {
		if command(t, 0, name, "--help") == help {
			t.Errorf("%s is no command", name)
		}
	}
	for _, e := range cli.Examples(commands()...) {
		if !slices.Contains(named, e.Args[0]) || !strings.Contains(all, "\n  "+e.Args[0]+" ") {
			t.Errorf("the help lacks %s", e.Args[0])
		}
	}
}

func TestWordsWithoutACommandLeadSomewhere(t *testing.T) {
	for line, want := range map[string]string{
		"backup":                        "klamm cluster restore URL",
		"bucket status --help":          "newest restore point",
		"help kafka":                    "kafka-topics.sh",
		"kafka-jmx.sh --help":           "klamm has no JMX",
		"connect-standalone --help":     "Kafka's own distribution",
		"topic craete t --partitions 3": "Did you mean klamm topic create?",
	} {
		var out strings.Builder
		run(strings.Fields(line), &out, &out)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: %s", line, &out)
		}
	}
}
