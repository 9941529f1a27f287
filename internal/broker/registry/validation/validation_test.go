package validation

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/broker/registry"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// rig is a Validator with a registry that takes a millisecond for each call.
type rig struct {
	*testing.T
	v *Validator

	mu         sync.Mutex
	registered map[int32]bool
	stale      bool // it lacks all schemas unless it must be sure
	hangs      func(sure bool) bool
	err        error
	calls      map[bool]int // by sure
}

func withRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, registered: map[int32]bool{1: true}, calls: map[bool]int{}}
		r.v = New(r.answer)
		go r.v.Run(t.Context())
		test(r)
	})
}

func (r *rig) answer(ctx context.Context, uses []registry.Use, sure bool) (found []bool, _ error) {
	r.mu.Lock()
	r.calls[sure]++
	for _, u := range uses {
		found = append(found, r.registered[u.ID] && (sure || !r.stale))
	}
	takes, err := time.Millisecond, r.err
	if r.hangs != nil && r.hangs(sure) {
		takes = time.Hour
	}
	r.mu.Unlock()
	select {
	case <-time.After(takes):
		return found, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (r *rig) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (*rig) Pause() func() { return func() {} }

func (r *rig) request() *Request { return &Request{Validator: r.v, Client: r} }

// send returns the error for a batch with some ids, and the time that it has waited.
func send(req *Request, topic string, ids ...int32) (cluster.ErrorCode, time.Duration) {
	began, refs := time.Now(), &record.SchemaRefs{}
	for _, id := range ids {
		refs.List = append(refs.List, record.SchemaRef{ID: id})
	}
	reasons, e := req.Check(topic, &config.SchemaValidation{ValueStrategy: config.TopicNameStrategy}, refs)
	if len(reasons) > 0 {
		e.Code = cluster.InvalidRecord
	}
	return e.Code, time.Since(began)
}

func (r *rig) want(id int32, code cluster.ErrorCode, within time.Duration) {
	r.Helper()
	if got, took := send(r.request(), "t", id); got != code || took > within {
		r.Errorf("id %d: got %v after %v, want %v within %v", id, got, took, code, within)
	}
}

const aCall = 50 * time.Millisecond

func TestASchemaCountsAsSoonAsItIsRegistered(t *testing.T) {
	withRig(t, func(r *rig) {
		r.want(2, cluster.InvalidRecord, aCall)
		r.locked(func() { r.registered[2] = true })
		r.want(2, cluster.None, aCall)

		go send(r.request(), "t", 3)
		synctest.Wait() // its call has begun, and will not find the schema
		r.locked(func() { r.registered[3] = true })
		r.want(3, cluster.None, aCall)

		r.locked(func() { r.stale = true })
		r.want(1, cluster.None, aCall)
	})
}

func TestABusyProducerNeverWaitsAndLosesADeletedSchema(t *testing.T) {
	withRig(t, func(r *rig) {
		r.want(1, cluster.None, aCall)
		for range 600 {
			time.Sleep(100 * time.Millisecond) // on the clock of synctest
			r.want(1, cluster.None, 0)
		}
		r.locked(func() {
			if r.calls[false] > 13 || r.calls[true] > 0 {
				t.Errorf("calls in a minute: %v", r.calls)
			}
			r.registered[1] = false
		})
		time.Sleep(acceptedFor) // on the clock of synctest
		r.want(1, cluster.InvalidRecord, aCall)
	})
}

func TestOnlyUnknownSchemasNeedTheRegistry(t *testing.T) {
	withRig(t, func(r *rig) {
		r.want(1, cluster.None, aCall)
		r.locked(func() { r.err, r.registered[2] = errors.New("no leader"), true })
		time.Sleep(time.Hour) // on the clock of synctest
		r.want(1, cluster.None, aCall)
		r.want(2, cluster.NotEnoughReplicas, 0)
		r.want(0, cluster.InvalidRecord, 0)
		if code, _ := send(r.request(), "t", 2, 0); code != cluster.InvalidRecord {
			t.Errorf("a batch that no retry helps: %v", code)
		}
		r.locked(func() { r.err = nil })
		time.Sleep(2 * failurePause) // on the clock of synctest
		r.want(2, cluster.None, aCall)
	})
}

func TestARegistryThatHangsDelaysAConnectionOnce(t *testing.T) {
	withRig(t, func(r *rig) {
		r.locked(func() { r.hangs = func(bool) bool { return true } })
		r.want(1, cluster.NotEnoughReplicas, waitMax)
		for range 3000 {
			r.want(1, cluster.NotEnoughReplicas, 0)
			time.Sleep(10 * time.Millisecond) // on the clock of synctest
		}
	})
}

func TestRegisteredSchemasPassWhileRefusalsCannotBeConfirmed(t *testing.T) {
	withRig(t, func(r *rig) {
		r.locked(func() { r.hangs = func(sure bool) bool { return sure } })
		r.want(2, cluster.NotEnoughReplicas, waitMax)
		r.want(1, cluster.None, time.Millisecond)
	})
}

func TestAFloodOfUnknownIDsCostsFewCallsAndDelaysNoOtherTopic(t *testing.T) {
	withRig(t, func(r *rig) {
		var all sync.WaitGroup
		end := time.Now().Add(time.Second)
		for connection := range int32(200) {
			all.Go(func() {
				for id := connection<<16 + 2; time.Now().Before(end); id++ {
					if code, _ := send(r.request(), "flooded", id); code != cluster.InvalidRecord {
						t.Errorf("id %d: %v", id, code)
					}
				}
			})
		}
		time.Sleep(500 * time.Millisecond) // on the clock of synctest
		r.want(1, cluster.None, 2*time.Millisecond)
		all.Wait()
		if r.calls[true] > 51 || r.calls[false] > 200 || len(r.v.accepted) != 1 {
			t.Errorf("calls %v, and %d schemas in memory", r.calls, len(r.v.accepted))
		}
	})
}

func TestTheBatchesOfARequestShareItsRefusalsAndItsWait(t *testing.T) {
	withRig(t, func(r *rig) {
		req, began := r.request(), time.Now()
		for range 1000 {
			if code, _ := send(req, "t", 2); code != cluster.InvalidRecord || time.Since(began) > aCall {
				t.Fatalf("%v after %v", code, time.Since(began))
			}
		}
		for id := range int32(1000) {
			send(req, "t", 3+id)
		}
		if took := time.Since(began); took > waitMax {
			t.Errorf("the request has waited for %v", took)
		}
	})
}

func TestAReasonNamesTheSchemaTheSubjectAndANextStep(t *testing.T) {
	for ref, want := range map[record.SchemaRef]string{
		{ID: 7}: "The value has schema id 7, and topic t only accepts the schemas of subject t-value. Check the " +
			"serializer's schema.registry.url and subject name strategy, or run: klamm schema add t-value FILE",
		{IsKey: true}: "The key has no schema id, and topic t only accepts the schemas of subject t-key. Write it with",
		{GUID: [16]byte{1}, InHeader: true}: "The value has schema GUID 01000000-0000-0000-0000-000000000000 in the " +
			"header __value_schema_id, and",
		{IsKey: true, InHeader: true}: "The key has a malformed header __key_schema_id, and",
	} {
		got := reasonFor(registry.Use{Topic: "t", Strategy: config.TopicNameStrategy, SchemaRef: ref})
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
