package rules

import (
	"errors"
	"fmt"
	"slices"
)

// MayAdd returns an error if a broker or an address has a member already.
func (l List) MayAdd(broker, url string) error {
	if m, ok := l.ByURL(url); ok {
		return fmt.Errorf("an etcd member with the address %s already exists", m.Addr())
	}
	if m, ok := l.ByName(broker); ok {
		return fmt.Errorf("broker %s already has an etcd member, at %s; remove it first", broker, m.Addr())
	}
	return nil
}

// Leaving returns the member with a broker's id or an address, unless it is the only voter.
func (l List) Leaving(who string) (Member, error) {
	m, ok := l.find(func(m Member) bool { return m.Name == who || m.Addr() == who })
	switch {
	case !ok:
		return m, fmt.Errorf("there is no etcd member %s; `klamm cluster members list` shows them", who)
	case len(l.Voters().Others(m.ID)) == 0:
		return m, errors.New("it is the only etcd member; without it the cluster metadata is lost")
	}
	return m, nil
}

// Broker is a running broker.
type Broker struct {
	Name string
	// Knows has the names of the members that it uses, also after its next start. It is nil if it has confirmed none.
	Knows []string
}

// Dependents returns the brokers that know no voter but the leaving one, which has to stay for them. Earlier releases
// confirm nothing. They count if they have no member and a single voter remains, as after the handover of the only one.
func (l List) Dependents(leaving Member, running []Broker) (names []string) {
	if leaving.Learner {
		return nil
	}
	staying := l.Voters().Others(leaving.ID)
	for _, b := range running {
		_, knowsOther := staying.find(func(m Member) bool { return slices.Contains(b.Knows, m.Name) })
		_, hasMember := l.ByName(b.Name)
		if b.Knows != nil && !knowsOther || b.Knows == nil && !hasMember && len(staying) == 1 {
			names = append(names, b.Name)
		}
	}
	return names
}
