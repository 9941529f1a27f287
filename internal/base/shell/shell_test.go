package shell

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func awkwardNames() []string {
	parts := []string{"a", "7", " ", "'", `"`, `\`, "$", "$(echo b)", "`", ";", "&", "*", "~", "=", "#", "!", "{a,b}", "-",
		"ü", "日", "\n", "\t", "\x1b[2J", "\u009b", "\u202e", "\xff"}
	rng := rand.New(rand.NewPCG(1, 2))
	names := make([]string, 2000)
	for i := 1; i < len(names); i++ {
		for range rng.IntN(6) {
			names[i] += parts[rng.IntN(len(parts))]
		}
	}
	return names
}

func TestAWordIsPrintableAndReadBackWhole(t *testing.T) {
	for _, name := range awkwardNames() {
		line := "show " + Word(name) + " now"
		if got := Words(line); !slices.Equal(got, []string{"show", name, "now"}) || Clean(line) != line {
			t.Errorf("%q is printed as %q, and read as %q", name, line, got)
		}
		if masked := MaskQuoted(line); len(masked) != len(line) || strings.Count(masked, " ") != 2 {
			t.Errorf("%q is masked as %q", line, masked)
		}
	}
}

func TestShellsReadEachWordAsItsName(t *testing.T) {
	for shell, hasEscapes := range map[string]bool{"bash": true, "zsh": true, "sh": false, "fish": false} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil {
				t.Skip(err)
			}
			names := slices.DeleteFunc(awkwardNames(), func(name string) bool { return !hasEscapes && Word(name)[0] == '$' })
			line := `printf '%s\0'`
			for _, name := range names {
				line += " " + Word(name)
			}
			cmd := exec.Command(shell, "-c", line)
			cmd.Dir = t.TempDir()
			out, err := cmd.Output()
			got := strings.Split(string(out), "\x00")
			if err != nil || len(got) != len(names)+1 {
				t.Fatalf("got %d words for %d names, %v", len(got)-1, len(names), err)
			}
			for i, name := range names {
				if got[i] != name {
					t.Errorf("%s is read as %q, want %q", Word(name), got[i], name)
				}
			}
		})
	}
}

func TestACommandKeepsNamesApartFromOptions(t *testing.T) {
	for want, args := range map[string][]any{
		"do orders 3 --wait":         {"orders", Option("--wait"), 3},
		"do 'my app $(x)' --to '{}'": {"my app $(x)", Option("--to", "{}")},
		"do a --as -b -- --yes c":    {[]string{"a", "--yes", "c"}, Option("--as", "-b")},
		"do '' 'a=1' -- '-a b'":      {"", Quoted("a=1"), "-a b"},
		`do $'a\033[2J\012'`:         {"a\x1b[2J\n"},
	} {
		if got := Command("do", args...); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestCleanTextHasNoControlCharacters(t *testing.T) {
	const text = "grün\x1b]0;a\a\r\u009b\x9b\n\tb"
	var lines strings.Builder
	fmt.Fprint(CleanWriter(&lines), text)
	if Clean(text) != "grün�]0;a������b" || lines.String() != "grün�]0;a����\n\tb" {
		t.Errorf("got %q and %q", Clean(text), &lines)
	}
}
