package node

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	"klamm/internal/base/hostport"
	"klamm/internal/protocol/wire"
)

// overrideLookupTimeout limits the look-up of all host names in max.connections.per.ip.overrides.
const overrideLookupTimeout = 10 * time.Second

// withResolvedOverrides replaces the hosts of max.connections.per.ip.overrides by their addresses, spelled as the
// server has them. As in Kafka, a name is only looked up when the limits are set. A limit for an address has precedence
// over one for a name.
func withResolvedOverrides(l wire.Limits, log *slog.Logger) wire.Limits {
	ctx, cancel := context.WithTimeout(context.Background(), overrideLookupTimeout)
	defer cancel()
	ofNames, ofAddresses := map[string]int{}, map[string]int{}
	for _, host := range slices.Sorted(maps.Keys(l.MaxConnectionsPerIPOverrides)) {
		limit := l.MaxConnectionsPerIPOverrides[host]
		if ip, ok := hostport.IP(host); ok {
			ofAddresses[ip.String()] = limit
			continue
		}
		addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil {
			log.Error("cannot look up a host of max.connections.per.ip.overrides, so it has the general limit. "+
				"Set its address instead", "host", host, "err", err)
		}
		for _, ip := range addresses {
			ofNames[ip.Unmap().WithZone("").String()] = limit
		}
	}
	maps.Copy(ofNames, ofAddresses)
	l.MaxConnectionsPerIPOverrides = ofNames
	return l
}
