package cli

import (
	"os"
	"strings"
	"testing"
)

// Two releases often share the file.
func TestTheContextsOfALaterReleaseAreUsedAndKept(t *testing.T) {
	env := Env{ConfigDir: t.TempDir()}
	write := func(text string) {
		if err := os.WriteFile(env.contextsFile(), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("theme: dark\ncontexts:\n  prod:\n    brokers: a:9092\n    region: north\n")
	c, err := env.readContexts()
	if err != nil || c.Contexts["prod"].Brokers != "a:9092" {
		t.Fatalf("%+v, %v", c, err)
	}
	c.Current = "prod"
	if err := env.writeContexts(c); err != nil {
		t.Fatal(err)
	}
	const want = "contexts:\n  prod:\n    brokers: a:9092\n    region: north\ncurrent: prod\ntheme: dark\n"
	if text, _ := os.ReadFile(env.contextsFile()); string(text) != want {
		t.Errorf("the file is now:\n%s", text)
	}
	write("version: 2\ncontexts: [prod]\n")
	if _, err := env.readContexts(); err == nil || !strings.Contains(err.Error(), "has version 2") {
		t.Errorf("a later format: %v", err)
	}
}
