//go:build interop

package interop

import (
	"strconv"
	"testing"

	"klamm/internal/testkit/testcluster"
)

func TestProduceGivesUpOnARequestWithoutAResponse(t *testing.T) {
	t.Parallel()
	b := testcluster.NewBroker(t)
	b.Start()
	shell := testcluster.NewNode(t, "producer")
	shell.Env = []string{"KLAMM_BROKERS=" + b.Addr, "XDG_CONFIG_HOME=" + shell.Dir}
	shell.Exec("bash", "-ec", `"$0" topic create orders
		{
			echo first
			"$0" consume orders --from-beginning --follow --max-messages 1 >&2
			kill -STOP "$1"
			echo second
		} | "$0" produce orders --timeout 10s`, testcluster.Binary(), strconv.Itoa(b.Pid()))
	if code := shell.AwaitExit(); code == 0 || !shell.Log.Contains("no broker accepted a record for topic orders in time") {
		t.Errorf("exit code %d:\n%s", code, shell.Log.Latest())
	}
}
