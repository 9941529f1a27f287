//go:build interop

package guides

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
)

const (
	applicationGuide = "guide/application.md"
	ordersOfARun     = 20
)

func TestTheGuideForAnApplication(t *testing.T) {
	d := newDeveloper(t)
	d.lint()
	first := manual.Examples(t, applicationGuide, "Your application")
	cluster := testcluster.NewNode(t, "dev")
	cluster.Exec(append([]string{testcluster.Binary()}, strings.Fields(first[0].Command)[1:]...)...)
	for _, line := range first[0].Shown {
		cluster.AwaitOutput(line)
	}
	for _, e := range first[1:] {
		d.take(e)
	}

	// Each group is new, so it gets the orders of all producers so far.
	for i, language := range []string{"Python", "Java", "Go"} {
		examples := manual.Examples(t, applicationGuide, language)
		d.take(examples[0])
		d.consume(examples[1], (i+1)*ordersOfARun)
	}
	d.takeSection("A schema")
	d.takeSection("A failover")

	// The other producers outlast a crash, too. It comes when they have begun, however slow their start is.
	for i, language := range []string{"Java", "Go"} {
		producer := manual.Examples(t, applicationGuide, language)[0]
		producer.Command = fmt.Sprintf("%s & until (($(klamm consume orders | wc -l) > %d)); do :; done\n"+
			"klamm dev kill %d; wait $!; klamm dev start %[3]d", producer.Command, (4+i)*ordersOfARun, i+2)
		d.take(producer)
	}
	if got := strings.TrimSpace(d.run("klamm consume orders | wc -l")); got != fmt.Sprint(6*ordersOfARun) {
		t.Errorf("six runs of a producer have left %s orders", got)
	}
	billing := manual.Examples(t, applicationGuide, "Python")[1]
	d.consume(billing, 5*ordersOfARun)

	d.takeSection("A client that fails")
	d.takeSection("A poison record")
	d.run("python shop.py")
	d.consume(billing, ordersOfARun)

	d.takeSection("Tests in CI")
	d.takeSection("In a Go test")
}

// developer follows the guide for applications, on a laptop that has what the guide installs.
type developer struct{ *operator }

func newDeveloper(t *testing.T) developer {
	root, err := filepath.Abs("../..")
	must(t, err)
	d := developer{&operator{site: &site{t: t}, laptop: testcluster.NewNode(t, "laptop")}}
	bin := t.TempDir()
	must(t, os.Symlink(testcluster.Binary(), filepath.Join(bin, "klamm")))
	must(t, os.Symlink(testcluster.Installed(t, "KAFKA_JARS_4_4_0"), filepath.Join(d.laptop.Dir, "lib")))
	path := []string{bin, filepath.Dir(testcluster.Installed(t, "INTEROP_PYTHON")), os.Getenv("PATH")}
	d.laptop.Env = []string{"PATH=" + strings.Join(path, ":"), "XDG_CONFIG_HOME=" + d.laptop.Dir, "NO_COLOR=1",
		"SHELL=/bin/sh", "GOPROXY=off"}
	d.laptop.Write(".functions")
	for name, text := range manual.Files(t, applicationGuide) {
		d.laptop.Write(name, strings.TrimSuffix(text, "\n"))
	}
	// "go get" would need the network, so the module has klamm's own requirements. The suite gomodule runs that command.
	d.run(fmt.Sprintf("cp %q/go.{mod,sum} . && go mod edit -module=shop -require=klamm@v0.0.0 -replace=klamm=%[1]q", root))
	return d
}

// lint also makes the first build, which can take longer than a command of the guide may.
func (d developer) lint() {
	out, err := d.laptop.Command("bash", "-exc", `
		ruff check --quiet --no-cache *.py
		mypy --strict --no-error-summary *.py
		javac -proc:none -Xlint:all,-path,-classfile -Werror -cp 'lib/*' -d classes *.java
		test -z "$(gofmt -l shop reports)"
		go test -run '^$' ./shop ./reports`).CombinedOutput()
	if err != nil {
		d.t.Fatalf("%v\n%s", err, out)
	}
}

func (d developer) takeSection(heading string) {
	for _, e := range manual.Examples(d.t, applicationGuide, heading) {
		d.take(e)
	}
}

// take runs a command that ends by itself.
func (d developer) take(e manual.Example) {
	d.t.Helper()
	if len(e.Shown) > 0 && strings.HasPrefix(e.Shown[0], "Traceback") {
		d.wantShown(e, d.wantFailure(e.Command, "Traceback"))
		return
	}
	d.runExample(e)
}

// consume runs a consumer until it has printed a number of orders. Its group must then have no member and no lag.
func (d developer) consume(e manual.Example, orders int) {
	d.t.Helper()
	verb, _, _ := strings.Cut(e.Shown[0], " ")
	out, _ := d.tryUntil(e.Command, func(output string) bool { return strings.Count(output, verb+" ") >= orders })
	d.wantShown(e, out)
	if got := strings.Count(out, verb+" "); got != orders {
		d.t.Errorf("%s has printed %d orders instead of %d", e.Command, got, orders)
	}
	group := map[string]string{"billed": "billing", "shipped": "shipping", "counted": "reports"}[verb]
	d.runExample(manual.Example{Command: "klamm group describe " + group, Shown: []string{"empty, 0 members, no lag"}})
}

func (d developer) wantShown(e manual.Example, out string) {
	d.t.Helper()
	if line := e.Missing(out); line != "" {
		d.t.Fatalf("the guide shows %q, but the output is\n$ %s\n%s", line, e.Command, out)
	}
	d.t.Logf("\n$ %s\n%s", e.Command, out)
}
