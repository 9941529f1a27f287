package main

import (
	"context"
	"errors"
	"os"
)

// compareReplicated prints the times of writes with acks=all to three brokers for two binaries of klamm, and their
// ratio. These times include the fetches of the followers.
func compareReplicated(ctx context.Context, work string, bins [2]string, pairs int) error {
	trials := []trial{
		{"three replicas: produce 100 B", roundTripOf(trialProduce(100)), 10},
		{"three replicas: produce 64 KiB", roundTripOf(trialProduce(64 << 10)), 3},
		{"three replicas: produce 100 B to a waiting fetch", waitingFetches{100, 1}.delivered, 2},
	}
	c := comparison{}
	for pair := range pairs {
		if err := c.takeTurns(ctx, work, bins, []int{pair % 2, 1 - pair%2}, startThree, trials); err != nil {
			return err
		}
	}
	c.print()
	return nil
}

func startThree(ctx context.Context, work, bin string) (string, func() error, error) {
	dir, err := os.MkdirTemp(work, "")
	if err != nil {
		return "", nil, err
	}
	t, err := klammCluster{bin: bin}.startCluster(ctx, dir)
	if t == nil {
		return "", nil, err
	}
	stop := func() error { return errors.Join(t.close(), os.RemoveAll(dir)) }
	var leader *member
	if err == nil {
		leader, err = t.firstLeader(ctx)
	}
	if err != nil {
		return "", nil, errors.Join(err, stop())
	}
	return leader.addr, stop, nil
}

// firstLeader creates the topic "first" in a new cluster, and returns its leader.
func (t *trio) firstLeader(ctx context.Context) (*member, error) {
	if err := t.open(); err != nil {
		return nil, err
	}
	if err := t.firstTopic(ctx); err != nil {
		return nil, err
	}
	return t.member(t.spreadTopic("first", 1).ReplicaAssignment[0].Replicas[0])
}
