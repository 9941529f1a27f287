//go:build interop

package guides

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
)

// operator types the guides' commands in a terminal, and knows nothing that they do not say.
type operator struct {
	*site
	laptop *testcluster.Node
	// later has the printed next steps that only work once the brokers run, and that the guide has not had so far.
	later []string
}

func newOperator(s *site) *operator {
	o := &operator{site: s, laptop: testcluster.NewNode(s.t, "laptop")}
	o.laptop.Env = []string{"SSL_CERT_FILE=" + s.publicCA.CertFile,
		"PATH=" + s.bin() + ":" + os.Getenv("PATH"), "STORY_HOSTS=" + s.dir,
		"XDG_CONFIG_HOME=" + o.laptop.Dir, "NO_COLOR=1", "TZ=UTC", "SHELL=/bin/sh"}
	o.laptop.Env = append(o.laptop.Env, s.proxy.Env()...)
	o.laptop.Write(".functions")
	return o
}

// screen collects the output of a terminal. It confirms questions, and lets klamm generate passwords.
type screen struct {
	keyboard io.Writer

	mu   sync.Mutex
	text string
	// isEnough reports whether to press Ctrl-C. It is nil for a command that ends by itself, and after the key.
	isEnough func(text string) bool
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text += strings.ReplaceAll(string(p), "\r", "")
	switch {
	case strings.HasSuffix(s.text, "[y/N] "):
		fmt.Fprintln(s.keyboard, "y")
	case strings.HasSuffix(s.text, "empty to generate one: "):
		fmt.Fprintln(s.keyboard)
	case s.isEnough != nil && s.isEnough(s.text):
		s.isEnough = nil
		fmt.Fprint(s.keyboard, "\x03")
	}
	return len(p), nil
}

func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text
}

// try runs a command in a terminal. The functions and variables that it defines stay for later ones.
func (o *operator) try(command string) (string, error) {
	o.t.Helper()
	return o.tryUntil(command, nil)
}

// tryUntil is try for a command that runs until Ctrl-C.
func (o *operator) tryUntil(command string, isEnough func(output string) bool) (string, error) {
	o.t.Helper()
	o.laptop.Write(".command", "source ./.functions", command,
		"{ declare -f; export -p | grep -v PWD=; } >"+o.laptop.Dir+"/.functions")
	cmd := o.laptop.Command("script", "--quiet", "--return", "--command", "bash -eo pipefail .command", os.DevNull)
	keyboard, err := cmd.StdinPipe()
	must(o.t, err)
	out := &screen{keyboard: keyboard, isEnough: isEnough}
	cmd.Stdout, cmd.Stderr = out, out
	must(o.t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case err := <-ended:
			return out.String(), err
		case call := <-o.calls:
			o.systemctl(call)
		case <-time.After(testcluster.Patience):
			_ = cmd.Process.Kill()
			o.t.Fatalf("$ %s\n%s\nThe command does not end.", command, out)
		}
	}
}

// run is try for a command that must succeed.
func (o *operator) run(command string) string {
	o.t.Helper()
	return o.runExample(manual.Example{Command: command})
}

// wantFailure is try for a command that must fail, and name the cause.
func (o *operator) wantFailure(command, cause string) string {
	o.t.Helper()
	out, err := o.try(command)
	if err == nil || !strings.Contains(out, cause) {
		o.t.Fatalf("$ %s\n%s\nThe command must fail (%v), and name %s.", command, out, err, cause)
	}
	o.t.Logf("\n$ %s\n%s", command, out)
	return out
}

// watched has the commands that a reader repeats until they show what the guide does. All others must work at once.
var watched = []string{"klamm doctor", "klamm backup status"}

func (o *operator) runExample(e manual.Example) (out string) {
	o.t.Helper()
	attempt := func() (err error) {
		out, err = o.try(e.Command)
		showsFinding := slices.ContainsFunc(e.Shown, func(line string) bool { return strings.HasPrefix(line, "WARNING") })
		if fails := err != nil; fails != showsFinding {
			return fmt.Errorf("unexpected exit status (%v) of\n$ %s\n%s", err, e.Command, out)
		}
		if line := e.Missing(out); line != "" {
			return fmt.Errorf("the guide shows %q, but the output is\n$ %s\n%s", line, e.Command, out)
		}
		return nil
	}
	if slices.Contains(watched, e.Command) {
		testcluster.AwaitNil(o.t, e.Command+" agrees with the guide", attempt)
	} else {
		must(o.t, attempt())
	}
	o.t.Logf("\n$ %s\n%s", e.Command, out)
	return out
}

// follow runs the commands under a heading of a guide, and the next steps that they print. It returns their output.
func (o *operator) follow(guide, heading string) (all string) {
	o.t.Helper()
	for _, e := range manual.Examples(o.t, "guide/"+guide, heading) {
		o.later = slices.DeleteFunc(o.later, func(step string) bool { return strings.Contains(e.Command, step) })
		out := o.runExample(e)
		all += out
		if preparesBrokers.MatchString(e.Command) {
			o.later = append(o.later, nextSteps(out)...)
			continue
		}
		if _, afterwards, hasAsked := strings.Cut(out, "[y/N]"); hasAsked {
			out = afterwards // the commands of a preview were alternatives
		}
		o.takeSteps(nextSteps(out))
	}
	return all
}

var (
	preparesBrokers = regexp.MustCompile(`klamm cluster (init|restore)`)
	nextStep        = regexp.MustCompile(`(?m)(?:: +|^ +)(klamm [^\n]*?)(?:\. |\.?$)`)
	// forHosts matches the steps that the guides take through ssh.
	forHosts = regexp.MustCompile(`^klamm (serve|cluster restore) `)
)

// nextSteps returns the commands that some output offers.
func nextSteps(output string) (steps []string) {
	for _, match := range nextStep.FindAllStringSubmatch(output, -1) {
		if !forHosts.MatchString(match[1]) {
			steps = append(steps, match[1])
		}
	}
	return steps
}

// takeSteps runs commands that klamm has offered. Changes get --dry-run, because many would take the story back.
func (o *operator) takeSteps(steps []string) {
	o.t.Helper()
	for _, step := range steps {
		help, _ := o.try(step + " --help") // a wrong command fails below
		if strings.Contains(help, "  --dry-run") {
			step += " --dry-run"
		}
		o.run(strings.TrimSuffix(step, " --watch") + " </dev/null")
	}
}
