package lifecycle

import (
	"testing"

	"klamm/internal/config"
)

// A broker does not know the version of the readers of its registration and of its ControlledShutdown request. So only
// the inter-broker protocol decides their format.
func TestRegistrationAndControlledShutdownFollowTheInterBrokerProtocol(t *testing.T) {
	for _, c := range []struct {
		protocol     config.ProtocolVersion
		registration int32
		shutdown     int16
	}{
		{config.ProtocolVersion{Minor: 9}, 2, 1},
		{config.ProtocolVersion{Minor: 10, Step: 1}, 4, 1},
		{config.ProtocolVersion{Major: 2, Minor: 1}, 4, 1},
		{config.ProtocolVersion{Major: 2, Minor: 2}, 4, 2},
		{config.ProtocolVersion{Major: 2, Minor: 4}, 4, 2},
		{config.ProtocolVersion{Major: 2, Minor: 4, Step: 1}, 4, 3},
		{config.ProtocolVersion{Major: 2, Minor: 7}, 5, 3},
		{config.ProtocolVersion{Major: 3, Minor: 9}, 5, 3},
	} {
		if r, s := c.protocol.RegistrationLayout(), c.protocol.ControlledShutdown(); r != c.registration || s != c.shutdown {
			t.Errorf("%v: registration %d, controlled shutdown %d; want %d, %d", c.protocol, r, s, c.registration, c.shutdown)
		}
	}
}
