package api

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// inFollowerBubble runs a test in which broker 1 follows this broker. fetch returns the error code of a fetch in the
// name of broker 1, on a connection without a proof.
func inFollowerBubble(t *testing.T, test func(b *testBroker, fetch func() int16)) {
	inBubble(t, nil, func(b *testBroker) {
		replicas := [][]cluster.BrokerID{{0, 1}}
		id := b.topic("t", replicas...)
		b.elect("t", id, 1, replicas)
		test(b, func() int16 { return b.followerFetch(b.inner(), "t", id, 0).ErrorCode })
	})
}

func (b *testBroker) unregister(id cluster.BrokerID) {
	b.t.Helper()
	b.put(coord.Delete(coord.BrokerPath(id), coord.AnyVersion))
	synctest.Wait()
}

func (b *testBroker) silenceStore() {
	never := make(chan struct{})
	b.store.SetHook(func(memstore.Call) memstore.Fault { return memstore.Fault{Wait: never} })
}

func TestAnUnregisteredFollowerIsServedUntilKlammRegistersItsID(t *testing.T) {
	inFollowerBubble(t, func(b *testBroker, fetch func() int16) {
		b.unregister(1)
		b.wantCode("a broker that has lost its session", fetch(), cluster.None)
		b.brokersUp(0, 2)
		b.wantCode("the same after the controller has noticed it", fetch(), cluster.None)
		b.brokersUp(0, 1, 2)
		b.asKlamm(1)
		b.wantCode("a client in the name of a broker that has just returned", fetch(), cluster.TopicAuthorizationFailed)
	})
}

// A failed broker stays in the ISR until a controller removes it. Fetches in its name would acknowledge records that it
// does not have.
func TestNoClientFollowsForAKlammBrokerThatHasFailed(t *testing.T) {
	inFollowerBubble(t, func(b *testBroker, fetch func() int16) {
		b.asKlamm(1)
		b.unregister(1)
		b.wantCode("a client", fetch(), cluster.TopicAuthorizationFailed)
		b.brokersUp(0, 2)
		b.wantCode("the same after the controller has noticed it", fetch(), cluster.TopicAuthorizationFailed)
		b.brokersUp(0, 1, 2)
		b.wantCode("a Kafka broker that has taken over the id", fetch(), cluster.None)
	})
}

func TestNoClientFollowsForAKlammBrokerWhileTheStoreIsSilent(t *testing.T) {
	inFollowerBubble(t, func(b *testBroker, fetch func() int16) {
		b.asKlamm(1)
		b.silenceStore()
		b.wantCode("fetch", fetch(), cluster.TopicAuthorizationFailed)
	})
}

func TestAKafkaFollowerDoesNotWaitForASilentStore(t *testing.T) {
	inFollowerBubble(t, func(b *testBroker, fetch func() int16) {
		b.silenceStore()
		began := time.Now()
		b.wantCode("fetch", fetch(), cluster.None)
		same(t, time.Duration(0), time.Since(began))
	})
}

func TestANewBrokerNeedsAProofUntilItsRegistrationWasRead(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		shutdown := func() int16 {
			return b.doOn(b.inner(), 3, &kmsg.ControlledShutdownRequest{BrokerID: 3}).(*kmsg.ControlledShutdownResponse).ErrorCode
		}
		b.store.SetHook(func(memstore.Call) memstore.Fault { return memstore.Fault{Err: coord.ErrUnavailable} })
		b.brokersUp(0, 1, 2, 3)
		b.wantCode("without the store", shutdown(), cluster.ClusterAuthorizationFailed)
		b.store.SetHook(nil)
		time.Sleep(2 * time.Second) // of the bubble's clock
		b.wantCode("with the store", shutdown(), cluster.None)
	})
}

func TestInventedReplicaIDsDoNotLoadTheStore(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		client, before := b.inner(), b.calls.Load()
		for id := range int32(100) {
			b.doOn(client, 5, &kmsg.ListOffsetsRequest{ReplicaID: id})
		}
		same(t, before, b.calls.Load())
	})
}

// After a marker with the highest coordinator epoch, no coordinator could end a transaction of the producer again.
func TestOnlyACoordinatorFencesCoordinators(t *testing.T) {
	tests := map[string]struct {
		prepare func(b *testBroker)
		want    cluster.ErrorCode
	}{
		"all brokers run klamm":   {func(b *testBroker) { b.asKlamm(0, 1, 2) }, cluster.None},
		"Kafka's broker has left": {func(b *testBroker) { b.asKlamm(0, 1); b.unregister(2) }, cluster.None},
		"a broker runs Kafka":     {func(b *testBroker) { b.asKlamm(0, 1) }, cluster.TransactionCoordinatorFenced},
	}
	for name, test := range tests {
		inBubble(t, nil, func(b *testBroker) {
			b.lead("t", 1)
			test.prepare(b)
			mark := func(c *wire.ClientConn, epoch int32) int16 {
				req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 7, CoordinatorEpoch: epoch,
					Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}}}
				return b.doOn(c, 1, req).(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode
			}
			coordinator := b.proven()
			b.wantCode(name+": without a proof", mark(b.inner(), math.MaxInt32), cluster.None)
			b.wantCode(name+": the coordinator", mark(coordinator, 5), test.want)
			b.wantCode(name+": an earlier coordinator", mark(coordinator, 4), cluster.TransactionCoordinatorFenced)
		})
	}
}

// After a marker with the highest producer epoch, the partition would refuse the producer and its coordinator.
func TestOnlyACoordinatorFencesProducers(t *testing.T) {
	for refusal, properties := range map[cluster.ErrorCode]map[string]string{
		cluster.InvalidProducerEpoch: groupProperties,
		cluster.NotEnoughReplicas:    besideKafka(),
	} {
		inTxnBubbleOf(t, properties, func(b *testBroker, _ *testVerifier) {
			b.asKlamm(0, 1, 2)
			abort := func(c *wire.ClientConn, epoch int16, partitions ...int32) (codes []cluster.ErrorCode) {
				req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: testPID, ProducerEpoch: epoch,
					Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: partitions}}}}}
				for _, p := range b.doOn(c, 1, req).(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions {
					codes = append(codes, cluster.ErrorCode(p.ErrorCode))
				}
				return codes
			}
			same(t, []cluster.ErrorCode{0}, b.produceTxn(9, 0, 0))
			told := audited(b)
			same(t, []cluster.ErrorCode{refusal, refusal}, abort(b.inner(), 2, 0, 1))
			if len(*told) != 1 || (*told)[0].Refused == "" || (*told)[0].Topic != "t" {
				t.Errorf("the audit has %+v, want one refusal for topic t", *told)
			}
			same(t, []cluster.ErrorCode{0}, b.produceTxn(9, 1, 0))
			same(t, int64(0), b.stable(0))

			same(t, []cluster.ErrorCode{refusal, cluster.UnknownTopicOrPartition, 0}, abort(b.inner(), 1, 1, 9, 0))
			same(t, int64(3), b.stable(0))

			same(t, []cluster.ErrorCode{0}, abort(b.proven(), 2, 0))
			same(t, []cluster.ErrorCode{cluster.InvalidProducerEpoch}, b.produceTxn(9, 2, 0))
		})
	}
}
