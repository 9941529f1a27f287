package stores

import (
	"slices"
	"testing"

	"klamm/internal/config"
)

// A member can be removed just after its broker has adopted the list without it. The store takes no endpoints before.
func TestTheStoreGetsItsEndpointsAlsoIfTheListIsTheSame(t *testing.T) {
	present := []config.EtcdMember{{ID: 3, Addr: "moved:2382"}}
	var got []string
	r := &Roster{redirect: func(urls []string) { got = urls }}
	r.mu.etcd.Cluster = present
	f := &follower{Roster: r, noted: present, confirmed: present}
	if err := f.adopt(t.Context(), present); err != nil {
		t.Fatal(err)
	}
	if want := []string{"http://moved:2382"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
