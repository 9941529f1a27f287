package wire

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// HasHandover reports whether a partition of LeaderAndIsr or its response has cluster.HandoverTag.
func HasHandover(tags *kmsg.Tags) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == cluster.HandoverTag })
	return found
}
