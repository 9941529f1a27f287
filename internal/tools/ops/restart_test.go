package ops

import (
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

func TestTheOrderAndTheCommandsOfARestart(t *testing.T) {
	up := func(id int32, address string) klammapi.Broker { return klammapi.Broker{ID: id, Address: address} }
	one, two, three := up(1, "a:9092"), up(2, "::1:9092"), up(3, "c.example.net:9092")
	one.Controller = true
	down := klammapi.Broker{ID: 3, Address: klammapi.AwayAddress, LastAddress: "[::2]:9092"}
	lost := klammapi.Broker{ID: 3, Address: klammapi.AwayAddress}
	failed, denied := three, three
	failed.Dirs, denied.Denied = "/disk", true
	for _, c := range []struct {
		third     klammapi.Broker
		named     []int32
		run, want string
	}{
		{three, nil, "r {id} {host} ${id}", "r 2 ::1 ${id}; r 3 c.example.net ${id}; r 1 a ${id}"},
		{three, []int32{1, 3, 3}, "r {id}", "r 3; r 1"},
		{three, []int32{2}, "r", "r"},
		{three, nil, "r {hostname}", "the same command for brokers 1 and 2"},
		{up(3, "a:9093"), nil, "r {host}", "the same command for brokers 1 and 3"},
		{failed, nil, "r {id}", "r 3; r 2; r 1"},
		{down, nil, "r {id}", "broker 3 is down"},
		{down, []int32{1, 2}, "r {id}", "broker 3 is down"},
		{down, []int32{1, 3}, "r {host}", "r ::2; r a"},
		{lost, []int32{3}, "r {host}", "its host is not known"},
		{lost, []int32{3}, "r {id}", "r 3"},
		{denied, nil, "r {id}", "could not read when broker 3 has started"},
		{up(3, "c;reboot:9092"), nil, "r {host}", "not a host name"},
		{up(3, "$(reboot):9092"), nil, `r "{host}"`, "not a host name"},
		{up(3, "-oProxyCommand=x:9092"), nil, "r {host}", "not a host name"},
		{up(3, "::3%a b:9092"), nil, "r {host}", "not a host name"},
		{up(3, "{id}:9092"), nil, "r {host}", "not a host name"},
		{up(3, "c;reboot:9092"), nil, "r {id}", "r 2; r 3; r 1"},
	} {
		r, err := restartOf([]klammapi.Broker{one, two, c.third}, RestartOptions{Brokers: c.named, Run: c.run})
		if err != nil {
			if strings.HasPrefix(c.want, "r ") || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s with %s: got %v, want %s", c.run, c.third.Address, err, c.want)
			}
			continue
		}
		var commands []string
		for _, s := range r.Brokers {
			commands = append(commands, s.Command)
		}
		if got := strings.Join(commands, "; "); got != c.want {
			t.Errorf("%s with %s: got %s, want %s", c.run, c.third.Address, got, c.want)
		}
	}
}

func TestWhatCountsAsARestart(t *testing.T) {
	at := func(second int64) sighting { return sighting{isUp: true, started: time.Unix(second, 0)} }
	kafka, away, silent := sighting{isUp: true}, sighting{isAway: true}, sighting{}
	for name, c := range map[string]struct {
		seen []sighting
		want bool
	}{
		"the same process":             {[]sighting{at(1), at(1)}, false},
		"a restart between two looks":  {[]sighting{at(1), at(2)}, true},
		"a clock that was set back":    {[]sighting{at(2), at(1)}, true},
		"a lost session":               {[]sighting{at(1), away, at(1)}, false},
		"a stop":                       {[]sighting{at(1), away}, false},
		"a start":                      {[]sighting{away, at(1)}, true},
		"Kafka keeps running":          {[]sighting{kafka, kafka}, false},
		"Kafka pauses":                 {[]sighting{kafka, silent, kafka}, false},
		"Kafka restarts":               {[]sighting{kafka, away, silent, kafka}, true},
		"klamm takes the place of it":  {[]sighting{kafka, at(1)}, true},
		"Kafka takes the place of one": {[]sighting{at(1), kafka}, true},
	} {
		w := newRestartWatch(map[int32]sighting{1: c.seen[0]})
		for _, s := range c.seen[1:] {
			w.add(map[int32]sighting{1: s})
		}
		if w.HasRestarted(1) != c.want || slices.Contains(w.Others(2), 1) != (c.want && c.seen[0].isUp) {
			t.Errorf("%s: got %v and %v", name, w.HasRestarted(1), w.Others(2))
		}
	}
}
