package stores

import (
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/coord/migrate/move"
)

func TestABrokerAdoptsEtcdsListButKeepsAddressesThatWork(t *testing.T) {
	known := []config.EtcdMember{{ID: 1, Addr: "alias:1"}, {ID: 2, Addr: "dead:2"}, {ID: 3, Addr: "removed:3"},
		{ID: 4, Addr: "dead:4"}, {ID: 5, Addr: "founder:5"}}
	listed := []etcdmember.MemberInfo{{Name: "6", Addr: "new:6"}, {Name: "1", Addr: "own:1"}, {Name: "2", Addr: "moved:2"},
		{Name: "4", Addr: "dead-too:4"}, {Addr: "founder:5"}, {Name: "7", Addr: "new:7", Learner: true}}
	responds := func(m config.EtcdMember) bool { return !strings.HasPrefix(m.Addr, "dead") }
	if got := settingOf(merged(known, listed, responds)); got != "1@alias:1,2@moved:2,4@dead:4,5@founder:5,6@new:6" {
		t.Error(got)
	}
}

func TestEachEditOfTheMembersOverrulesTheNote(t *testing.T) {
	one, two := move.Place{move.MembersKey: "1@a:1"}, move.Place{move.MembersKey: "1@a:1,2@b:1"}
	note := move.Note{}.Under(one).At(two, one)
	if got := note.Under(one).Here.Address(); got != two.Address() {
		t.Errorf("with the same file: %s", got)
	}
	if got := note.At(two, two).Under(one).Here.Address(); got != one.Address() {
		t.Errorf("with a file that has returned to an earlier value: %s", got)
	}
}
