package cli

import (
	"testing"

	"klamm/internal/klammapi"
)

func TestPrintedCommandsActOnTheClusterThatWasNamed(t *testing.T) {
	root := tree(Env{}, "", nil)
	if err := root.ParseFlags([]string{"-c", "staging", "--command-config", "my admin.properties"}); err != nil {
		t.Fatal(err)
	}
	const aimed = "klamm -c staging --command-config 'my admin.properties' "
	for text, want := range map[string]string{
		"Undo: klamm topic unset orders retention.ms":        "Undo: " + aimed + "topic unset orders retention.ms",
		"Read it: klamm consume orders, or klamm trash list": "Read it: " + aimed + "consume orders, or " + aimed + "trash list",
		"See: klamm deletion list --watch.":                  "See: " + aimed + "deletion list --watch.",
		"klamm broker can-stop 1":                            aimed + "broker can-stop 1",
		"klamm cluster health --wait":                        aimed + "cluster health --wait",
		"See: klamm topic list -o wide":                      "See: " + aimed + "topic list -o wide",
		"Undo: klamm trash restore -dash":                    "Undo: " + aimed + "trash restore -- -dash",
		klammapi.SeekCommand("-dash", "oldest"):              aimed + "group reset-offsets --to oldest -- -dash",
		"klamm context add prod -b HOST:PORT creates it":     "klamm context add prod -b HOST:PORT creates it",
		"See: klamm group show 'a: klamm topic list'":        "See: " + aimed + "group describe 'a: klamm topic list'",
		klammapi.UndoCommand("orders"):                       aimed + "undo orders",
		klammapi.UndoCommand("ls2"):                          aimed + "undo -- ls2",
		"only klamm brokers have a trash":                    "only klamm brokers have a trash",
	} {
		if got := aimHints(root, text); got != want {
			t.Errorf("%q\nbecomes %q\nwant    %q", text, got, want)
		}
	}
}
