//go:build interop

package interop

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// loss is a way to lose a broker. undo is nil if the broker has to be started again.
type loss struct {
	name     string
	do, undo func(i int)
	answers  bool // the broker still answers clients
}

func (c *trio) processLosses() []loss {
	return []loss{
		{name: "kill -9", do: func(i int) { c.brokers[i].Kill() }},
		{name: "SIGSTOP", do: func(i int) { c.brokers[i].Freeze() }, undo: func(i int) { c.brokers[i].Thaw() }},
		{name: "SIGTERM", do: func(i int) { c.brokers[i].Stop() }},
	}
}

// wantFinding waits until the doctor and the web API of a broker both have one of the codes, or no finding without
// codes. exits has the digits of the doctor's possible exit codes.
func (c *trio) wantFinding(i int, what, exits string, codes ...string) {
	c.t.Helper()
	b := c.brokers[i]
	testcluster.Await(c.t, fmt.Sprintf("broker %d reports %v %s", i+1, codes, what), func() (bool, string) {
		doctor := b.klamm("doctor", "-b", b.Addr, "--pause", "100ms", "-o", "name")
		_, api := b.Get("/api/v1/findings")
		has := func(text string) bool {
			return slices.ContainsFunc(codes, func(code string) bool { return strings.Contains(text, code) })
		}
		if len(codes) == 0 {
			return doctor.exit == 0 && strings.TrimSpace(api) == "[]", doctor.stdout + doctor.stderr + api
		}
		return strings.Contains(exits, fmt.Sprint(doctor.exit)) && has(doctor.stdout) && has(api), doctor.stdout + doctor.stderr + api
	})
}

// loseEach causes each loss and each pair of them, beginning with the controller. check is called while they last.
// Afterwards no broker may have a finding.
func (c *trio) loseEach(losses []loss, check func(what string, victims []int, how []loss)) {
	var cases [][]loss
	for i, first := range losses {
		cases = append(cases, []loss{first})
		for _, second := range losses[i:] {
			cases = append(cases, []loss{first, second})
		}
	}
	for _, how := range cases {
		controller := c.controller()
		victims, what := append([]int{controller}, c.others(controller)...)[:len(how)], "after"
		for i, l := range how {
			l.do(victims[i])
			what += fmt.Sprintf(" %s of broker %d", l.name, victims[i]+1)
		}
		check(what, victims, how)
		var ended []int
		for i, l := range how {
			if l.undo == nil {
				ended = append(ended, victims[i])
			} else {
				l.undo(victims[i])
			}
		}
		c.start(ended...)
		for i := range c.brokers {
			c.wantFinding(i, "back "+what, "0")
		}
	}
}

// For each way to lose a broker, and each pair of them, every broker that answers names the cause. Afterwards it names
// none.
func TestEverySurvivingBrokerNamesTheCause(t *testing.T) {
	t.Run("etcd", func(t *testing.T) {
		n := newNetwork(t)
		c := startTrioIn(t, n)
		c.createTopic("orders")
		cut := func(i int) {
			for _, other := range c.others(i) {
				n.cut(i, other)
			}
		}
		c.loseEach(append(c.processLosses(), loss{name: "cut links", do: cut, undo: n.heal, answers: true}), func(what string, victims []int, how []loss) {
			for i := range c.brokers {
				switch v := slices.Index(victims, i); {
				case v >= 0 && !how[v].answers:
				case v >= 0: // the doctor also asks the others, which may have a majority
					c.wantFinding(i, what, "2", "store-without-majority", "broker-cut-off")
				case len(victims) == 2:
					c.wantFinding(i, what, "2", "store-without-majority")
				case how[0].answers: // the doctor may ask that broker, too
					c.wantFinding(i, what, "12", "store-at-risk")
				default:
					c.wantFinding(i, what, "1", "store-at-risk")
				}
			}
		})
	})
	t.Run("ZooKeeper", func(t *testing.T) {
		z := testcluster.StartZooKeeper(t)
		c := newTrioOn(t, z.Addr)
		c.start(0, 1, 2)
		c.createTopic("orders")
		c.loseEach(c.processLosses(), func(what string, victims []int, _ []loss) {
			for _, i := range c.others(victims...) {
				c.wantFinding(i, what, "12", "broker-down")
			}
		})
		z.Kill()
		for i := range c.brokers {
			c.wantFinding(i, "without ZooKeeper", "2", "store-unreachable")
		}
		z.Start()
		for i := range c.brokers {
			c.wantFinding(i, "with ZooKeeper back", "0")
		}
	})
}

// The session outlasts the test, so the frozen broker stays registered.
func TestTheMetricsNameAFrozenBroker(t *testing.T) {
	t.Parallel()
	c := startTrio(t, "broker.session.timeout.ms=600000")
	c.createTopic("orders")
	controller := c.controller()
	for _, pair := range [][2]int{{c.others(controller)[0], controller}, {controller, c.others(controller)[0]}} {
		frozen, reporter := c.brokers[pair[0]], c.brokers[pair[1]]
		reports := func(want bool) {
			t.Helper()
			testcluster.Await(t, fmt.Sprint("broker-silent is reported: ", want), func() (bool, string) {
				_, metrics := reporter.Get("/metrics")
				return strings.Contains(metrics, `klamm_findings{code="broker-silent"`) == want, ""
			})
		}
		frozen.Freeze()
		reports(true)
		frozen.Thaw()
		reports(false)
	}
}
