package coord_test

import (
	"errors"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
)

func TestWhichBrokersHaveASay(t *testing.T) {
	shared := map[string]string{"log.retention.ms": "5"}
	member := coord.EncodeKlammBroker(coord.KlammBroker{Shared: shared})
	klamm := coord.EncodeBroker(coord.BrokerNode{Klamm: &coord.KlammRegistration{Version: coord.KlammVersion}})
	for name, tc := range map[string]struct {
		node, registration []byte
		retired, has       bool
	}{
		"running":          {node: member, registration: klamm, has: true},
		"down":             {node: member, has: true},
		"damaged":          {node: []byte("{"), has: true},
		"being retired":    {node: member, registration: klamm, retired: true, has: true},
		"retired":          {node: member, retired: true, has: true},
		"forgotten":        {node: coord.EncodeKlammBroker(coord.KlammBroker{Shared: shared, Forgotten: true})},
		"an older release": {node: coord.EncodeKlammBroker(coord.KlammBroker{}), registration: klamm},
		"Kafka again":      {node: member, registration: coord.EncodeBroker(coord.BrokerNode{})},
	} {
		ctx, s := t.Context(), memstore.New().Client()
		err := errors.Join(coord.EnsurePath(ctx, s, coord.KlammBrokerPath(2), tc.node), coord.SetRetired(ctx, s, 2, tc.retired))
		if tc.registration != nil {
			err = errors.Join(err, coord.EnsurePath(ctx, s, coord.BrokerPath(2), tc.registration))
		}
		peers, readErr := coord.ReadPeers(ctx, s, 1)
		if _, has := peers[2]; has != tc.has || err != nil || readErr != nil {
			t.Errorf("%s: %v, %v, %v", name, peers, err, readErr)
		}
	}
}
