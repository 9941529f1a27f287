package cli

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

var wideTopics = []klammapi.Topic{
	{Name: "orders", Partitions: 12, Copies: 3, Bytes: 2_500_000_000_000, Behind: &klammapi.Behind{Group: "billing-export", Records: 257_740}, Problems: &klammapi.Problems{NotInSync: 7}},
	{Name: "orders-dlq", Partitions: 1, Copies: 3, Bytes: 1_200_000},
}

// Columns are left out in the order of their drop numbers until the table fits the terminal. Rows stay complete.
func TestTablesFitTheTerminal(t *testing.T) {
	for width, want := range map[int]string{
		0: `TOPIC       PARTITIONS  REPLICAS  SIZE    LAG                     PROBLEM
orders      12          3         2.5 TB  billing-export 257,740  7 partitions under-replicated
orders-dlq  1           3         1.2 MB  -                       -
`,
		75: `TOPIC       PARTITIONS  REPLICAS  SIZE    PROBLEM
orders      12          3         2.5 TB  7 partitions under-replicated
orders-dlq  1           3         1.2 MB  -
`,
		60: `TOPIC       PARTITIONS  REPLICAS  SIZE    PROBLEM
orders      12          3         2.5 TB  7 partitions unde…
orders-dlq  1           3         1.2 MB  -
`,
		40: `topic       orders
partitions  12
replicas    3
size        2.5 TB
lag         billing-export 257,740
problem     7 partitions under-replicat…

topic       orders-dlq
partitions  1
replicas    3
size        1.2 MB
`,
	} {
		var out strings.Builder
		table := tableOf(wideTopics, false)
		table.write(&out, width)
		if out.String() != want {
			t.Errorf("%d columns:\n%s\nwant:\n%s", width, out.String(), want)
		}
		for _, line := range strings.Split(out.String(), "\n") {
			if n := len([]rune(line)); width > 0 && n > width {
				t.Errorf("%d columns: a line has %d: %s", width, n, line)
			}
		}
	}
}

func TestCellsThatCannotBeDroppedAreCut(t *testing.T) {
	var out strings.Builder
	table := tableOf([]klammapi.Topic{{Name: strings.Repeat("long-", 30), Partitions: 1, Copies: 1}}, false)
	table.write(&out, 70)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if n := len([]rune(lines[1])); n > 70 || !strings.Contains(lines[1], "…") {
		t.Errorf("%d letters: %s", n, lines[1])
	}
}

func TestNothingThatComesFromOthersReachesTheTerminalAsACommand(t *testing.T) {
	var out strings.Builder
	table := tableOf([]ops.User{{Name: "a\x1b[2Jb\u009bc\nd"}}, false)
	table.write(&out, 0)
	if strings.ContainsAny(out.String(), "\x1b\u009b") || strings.Count(out.String(), "\n") != 2 {
		t.Errorf("%q", out.String())
	}
}

func TestWideCharactersTakeTwoColumns(t *testing.T) {
	var out strings.Builder
	table := tableOf([]ops.Logger{{Name: strings.Repeat("注文", 20), Level: "INFO"}, {Name: "cafe\u0301", Level: "WARN"}}, false)
	table.write(&out, 61)
	want := "LOGGER" + strings.Repeat(" ", 49) + "LEVEL\n" + strings.Repeat("注文", 13) + "…  INFO\ncafe\u0301" + strings.Repeat(" ", 51) + "WARN\n"
	if out.String() != want {
		t.Errorf("\n%swant:\n%s", &out, want)
	}
}

func TestATerminalAndAPipeHaveKafkasHeadings(t *testing.T) {
	const want = "TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG"
	for _, terminal := range []bool{true, false} {
		in := &input{Env: Env{Terminal: terminal}}
		if got := strings.Join(strings.Fields(in.lines([]ops.GroupOffset{{}})[0]), " "); got != want {
			t.Errorf("terminal %t: %s, want %s", terminal, got, want)
		}
	}
}

func TestJSONAndYAMLKeepANameWithoutItsControlCharacters(t *testing.T) {
	const name = "grün\x1b[H\x7f\u0085\u009b2J\uffff<b>"
	for _, output := range []string{"json", "yaml"} {
		var out strings.Builder
		in := &input{Env: Env{Stdout: &out}, globals: globals{output: output}}
		in.write(&result{data: map[string]string{"name": name}})
		var got map[string]string
		err := yaml.Unmarshal([]byte(out.String()), &got) // YAML includes JSON
		if err != nil || got["name"] != name || shell.CleanLines(out.String()) != out.String() {
			t.Errorf("%s is %q, and is read as %q, %v", output, &out, got, err)
		}
	}
}

func TestALongCellInAPipeDoesNotWidenTheOtherRows(t *testing.T) {
	var out strings.Builder
	long := strings.Repeat("x", widestPadded+1)
	table := tableOf([]ops.Logger{{Name: long, Level: "INFO"}, {Name: "short", Level: "WARN"}}, false)
	table.write(&out, 0)
	if want := "LOGGER  LEVEL\n" + long + "  INFO\nshort   WARN\n"; out.String() != want {
		t.Errorf("\n%swant:\n%s", &out, want)
	}
}
