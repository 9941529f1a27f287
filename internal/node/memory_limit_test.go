package node_test

import (
	"runtime"
	"runtime/debug"
	"testing"

	"klamm/internal/base/memory"
	"klamm/internal/testkit/testbroker"
)

func TestTheCollectorKnowsTheLimitOfTheProcess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports the limit")
	}
	testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	if got := debug.SetMemoryLimit(-1); got >= memory.Own() || got < memory.Own()/4*3 {
		t.Errorf("the collector's limit is %d bytes, and the process may use %d", got, memory.Own())
	}
}
