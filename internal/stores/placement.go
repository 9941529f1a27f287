package stores

import (
	"fmt"

	"klamm/internal/config"
	"klamm/internal/coord/migrate/move"
)

// Differences names what changes for this broker with another store. All other settings stay as they are.
func (s *Host) Differences(to move.Place) (notes []string) {
	now := s.Now().Config
	next, err := configAt(s.from.Config, to)
	if err != nil {
		return nil // the move is refused with that error
	}
	if was, is := now.CoordinationSession(), next.CoordinationSession(); was != is {
		notes = append(notes, fmt.Sprintf("The session timeout changes from %v to %v (zookeeper.session.timeout.ms, "+
			"broker.session.timeout.ms).", was, is))
	}
	if needsAuthentication(now) && !needsAuthentication(next) {
		notes = append(notes, "Access weakens: everybody who reaches the new metadata store can change the "+
			"metadata, including ACLs.")
	}
	return notes
}

// needsAuthentication reports whether the configuration shows that others cannot write to its store.
func needsAuthentication(c *config.Broker) bool {
	if c.ZooKeeper.Connect != "" {
		return c.ZooKeeper.SetACL
	}
	return placeOf(c).IsSingle() || c.Etcd.CertFile != "" || c.Etcd.User != ""
}
