//go:build interop

package guides

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
)

func TestTheExampleOfTheReadme(t *testing.T) {
	laptop := testcluster.NewNode(t, "laptop")
	laptop.Env = []string{"XDG_CONFIG_HOME=" + laptop.Dir}
	laptop.Exec(testcluster.Binary(), "serve")
	laptop.AwaitOutput("Ctrl-C")

	const build = `go() { install -D "$0" bin/klamm; }; `
	example := manual.Examples(t, "../README.md", "Undo a deletion")[0].Command
	out, err := laptop.Command("bash", "-ec", build+example, testcluster.Binary()).CombinedOutput()
	want := "Wrote 15 records to orders.\n"
	for n := range 15 {
		want += fmt.Sprintln("order", n+1)
	}
	if err != nil || !strings.Contains(string(out), "Restored orders") || !strings.HasSuffix(string(out), want) {
		t.Errorf("%v\n%s", err, out)
	}
}
