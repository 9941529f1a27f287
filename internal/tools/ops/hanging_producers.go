package ops

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// HangingProducers is HangingTransactions for a caller that selects the replicas and asks them itself. unended returns
// the producers with an open transaction. It is called again, because a transaction may end during the check.
func (c *Client) HangingProducers(ctx context.Context, unended func() ([]kadm.DescribedProducer, error)) ([]kadm.DescribedProducer, error) {
	found, err := unended()
	if err != nil || len(found) == 0 {
		return nil, err
	}
	open, err := c.openPartitions(ctx)
	if err != nil {
		return nil, err
	}
	starts := map[openPart]int64{}
	for _, p := range found {
		starts[openPart{p.ProducerID, p.Topic, p.Partition}] = p.CurrentTxnStartOffset
	}
	again, err := unended()
	return slices.DeleteFunc(again, func(p kadm.DescribedProducer) bool {
		part := openPart{p.ProducerID, p.Topic, p.Partition}
		start, seen := starts[part]
		return open[part] || !seen || start != p.CurrentTxnStartOffset
	}), err
}
