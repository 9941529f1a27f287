package cli

import "testing"

func TestAnUnknownReplicationFactorIsNotZero(t *testing.T) {
	if got, want := shapeOf(3, 0), "3 partitions, the brokers' default replication factor"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
