package openfiles

import (
	"math"
	"testing"
)

func TestTheSharesNeverExceedTheLimit(t *testing.T) {
	for _, limit := range []int{256, 1000, 1024, 4096, 10240, 65536, 524288, unlimited} {
		for _, brokers := range []int{1, 3} {
			for _, wanted := range []int{0, 7, limit * 6 / 10, math.MaxInt32} {
				s := Divide(limit)
				connections, logs := s.Broker(brokers, wanted)
				if sum := s.Web + s.Console + s.Registry + s.Etcd + s.Spare + brokers*(connections+logs); sum > limit {
					t.Errorf("%d brokers that want %d connections get %d of %d files", brokers, wanted, sum, limit)
				}
				if connections < limit/brokers/2 || logs < limit/brokers/16 {
					t.Errorf("%d brokers with %d files get %d connections and %d log files each", brokers, limit, connections, logs)
				}
			}
		}
	}
	if connections, _ := Divide(65536).Broker(1, 50_000); connections != 50_000 {
		t.Errorf("a broker that wants 50,000 connections gets %d", connections)
	}
	if n := Count(); n > 0 && (n < 3 || n > Limit()) {
		t.Errorf("%d files are open, and the limit is %d", n, Limit())
	}
}
