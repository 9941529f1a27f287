//go:build interop

package interop

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"klamm/internal/testkit/testsize"
)

// For each way to lose a broker, and each pair of them, every other broker names the cause. Afterwards it names none.
func TestEverySurvivingBrokerNamesTheCause(t *testing.T) {
	testsize.SkipUnlessLong(t, "nine faults wait for sessions to end")
	c := startTrio(t)
	c.createTopic("orders")
	ways := []struct {
		name   string
		do     func(*broker)
		frozen bool
	}{
		{"kill -9", (*broker).kill, false},
		{"SIGSTOP", func(b *broker) { b.signal(syscall.SIGSTOP) }, true},
		{"SIGTERM", func(b *broker) { b.stop() }, false},
	}
	// want waits until the doctor and the web API of a broker both have a code, or no finding for "".
	want := func(b *broker, what, code string) {
		t.Helper()
		eventually(t, time.Minute, what, func() (bool, string) {
			doctor := b.klamm("doctor", "-b", b.addr, "--pause", "100ms", "-o", "name")
			_, api := b.get("/api/v1/findings")
			if code == "" {
				return doctor.exit == 0 && strings.TrimSpace(api) == "[]", doctor.stdout + doctor.stderr + api
			}
			exit := map[string]int{"store-at-risk": 1, "store-without-majority": 2}[code]
			return doctor.exit == exit && strings.Contains(doctor.stdout, code) && strings.Contains(api, code), doctor.stdout + doctor.stderr + api
		})
	}
	for _, faults := range [][]int{{0}, {1}, {2}, {0, 0}, {0, 1}, {0, 2}, {1, 1}, {1, 2}, {2, 2}} {
		controller := c.controller()
		victims := append([]int{controller}, c.others(controller)...)[:len(faults)]
		what, code := "after", []string{"store-at-risk", "store-without-majority"}[len(faults)-1]
		for i, way := range faults {
			ways[way].do(c.brokers[victims[i]])
			what += " " + ways[way].name
		}
		for _, i := range c.others(victims...) {
			want(c.brokers[i], what, code)
		}
		var ended []int
		for i, way := range faults {
			if ways[way].frozen {
				c.brokers[victims[i]].signal(syscall.SIGCONT)
			} else {
				ended = append(ended, victims[i])
			}
		}
		c.start(ended...)
		for _, b := range c.brokers {
			want(b, "back "+what, "")
		}
	}
}
