package panics

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func survive(value string) (stack string) {
	defer func() { stack = Recovered(recover()) }()
	panic(value)
}

func TestARecoveredPanicEndsATest(t *testing.T) {
	if os.Getenv(ReportsVariable) != "" {
		survive("a surprise")
		return
	}
	dir := t.TempDir()
	child := exec.Command(os.Args[0], "-test.run", t.Name())
	child.Env = append(os.Environ(), ReportsVariable+"="+dir)
	if out, err := child.CombinedOutput(); err == nil || !strings.Contains(string(out), "panic: a surprise") {
		t.Errorf("the test ended with %v:\n%s", err, out)
	}
	if reports, _ := filepath.Glob(filepath.Join(dir, "*")); len(reports) != 1 {
		t.Errorf("reports: %v", reports)
	}
}

func TestAnExpectedPanicReturnsItsStack(t *testing.T) {
	Expect("planned")
	if stack := survive("a planned fault"); !strings.Contains(stack, "panics.survive") {
		t.Errorf("stack:\n%s", stack)
	}
}
