package api

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/fuzz"
	"klamm/internal/testkit/testsize"
)

// FuzzHandle passes fuzzed requests to a broker that has records, a group and an open transaction. It sends each twice,
// so that the second one finds the state that the first has left.
func FuzzHandle(f *testing.F) {
	for _, req := range fuzzSeeds(f) {
		f.Add(req.Key(), req.GetVersion(), wire.AppendRequestBody(nil, req))
	}
	properties := fuzzProperties()
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		req := fuzzedRequest(key, version, body)
		if req == nil {
			return
		}
		inBubble(t, properties, func(b *testBroker) {
			if !b.serves(req) {
				return
			}
			b.giveState()
			fuzz.LimitAllocations(b.t, handleAllowance, len(body))
			for range 2 {
				b.ask(req, anyTimeout)
			}
		})
	})
}

// anyTimeout is longer than the wait of any request.
const anyTimeout = timeoutMax + second

func fuzzProperties() map[string]string {
	properties := maps.Clone(txnProperties)
	maps.Copy(properties, groupProperties)
	// A real broker allows a partition for each 32 KiB of its memory. The broker of these tests has no default.
	properties["klamm.partitions.max"] = strconv.Itoa(handleAllowance / (32 << 10))
	return properties
}

// fuzzedRequest returns nil if the input is not a request.
func fuzzedRequest(key, version int16, body []byte) kmsg.Request {
	req := kmsg.RequestForKey(key)
	if req == nil || version < 0 || version > req.MaxVersion() {
		return nil
	}
	if req.SetVersion(version); wire.DecodeRequestBody(req, slices.Clone(body)) != nil {
		return nil
	}
	correctChecksums(req)
	if fetch, ok := req.(*kmsg.FetchRequest); ok { // it may ask to wait for weeks
		fetch.MaxWaitMillis = min(fetch.MaxWaitMillis, int32(timeoutMax.Milliseconds()))
	}
	return req
}

func (b *testBroker) serves(req kmsg.Request) bool {
	lo, hi, ok := b.h.d.Table.Range(req.Key(), true)
	return ok && lo <= req.GetVersion() && req.GetVersion() <= hi
}

// handleAllowance has room for the buffers of the codecs, and for the broker's timers during the longest wait.
const handleAllowance = 32 << 20

// giveState creates the topic t with records, the group t with a member and offsets, and the open transaction tx.
func (b *testBroker) giveState() {
	b.lead(cluster.GroupOffsetsTopic, 5)
	b.lead(cluster.TransactionStateTopic, 2)
	b.lead("t", 2)
	b.settle()
	b.produce(9, "t", 1, batch(b.t, record.BuilderOptions{}, "a", "b"))
	b.commit(7, "t", "t", 1)
	b.sync(3, "t", b.join(5, "t", pointer("t")), nil, nil)
	producer := b.begin("producer")
	producer.add("t", 0)
	b.wantCode("write", int16(producer.write(9, 0)), cluster.None)
}

// fuzzSeeds returns requests of every key, with the names of giveState.
func fuzzSeeds(f *testing.F) []kmsg.Request {
	seeds := []kmsg.Request{joinRequest("t", "", nil), commitRequest("t", "t", 1, 2)}
	for _, o := range []record.BuilderOptions{{}, {Compression: record.Compression{Codec: record.Snappy}}, {Idempotent: true, Transactional: true, BaseSequence: 1}} {
		b := record.NewBuilder(o)
		b.Append(1, []byte("k"), []byte("v"))
		records, err := b.Build()
		if err != nil {
			f.Fatal(err)
		}
		req := produceRequest("t", -1, records)
		req.Version, req.TransactionID = 9, pointer("tx")
		seeds = append(seeds, req)
	}
	for key := range int16(kmsg.MaxKey + 1) {
		if kmsg.RequestForKey(key) == nil {
			continue
		}
		newest := kmsg.RequestForKey(key).MaxVersion()
		for _, version := range testsize.Pick([]int16{newest / 2}, []int16{0, newest / 2, newest}) {
			req := kmsg.RequestForKey(key)
			fillKnown(reflect.ValueOf(req).Elem(), "")
			req.SetVersion(version)
			seeds = append(seeds, req)
		}
	}
	return seeds
}

// fillKnown gives each array one element, and each name a value that the broker of giveState knows.
func fillKnown(v reflect.Value, field string) {
	switch v.Kind() {
	case reflect.Struct:
		if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
			d.Default()
		}
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "UnknownTags" {
				fillKnown(v.Field(i), name)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillKnown(v.Elem(), field)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillKnown(v.Index(0), field)
	case reflect.String:
		known := map[string]string{"TransactionalID": "tx", "TransactionalIDs": "tx", "Name": "retention.ms", "Value": "1", "Key": "producer_byte_rate", "Type": "user",
			"EntityType": "user", "Principal": "User:member", "Host": "10.0.0.0/8", "PrincipalType": "User", "OwnerPrincipalType": "User"}
		v.SetString(cmp.Or(known[field], "t"))
	case reflect.Int8, reflect.Int32, reflect.Int64:
		known := map[string]int64{"ResourceType": 2, "ProducerID": 0, "MaxBytes": 1000, "PartitionMaxBytes": 1000, "SessionTimeoutMillis": 6000, "ControllerEpoch": 1, "BrokerEpoch": 7,
			"ResourcePatternType": 3, "Operation": 3, "PermissionType": 3, "Mechanism": 1, "Iterations": 4096}
		if n, ok := known[field]; ok {
			v.SetInt(n)
		}
	}
}

// correctChecksums corrects those of produced batches, because random changes would never pass them.
func correctChecksums(req kmsg.Request) {
	produce, ok := req.(*kmsg.ProduceRequest)
	if !ok {
		return
	}
	for _, topic := range produce.Topics {
		for _, p := range topic.Partitions {
			if b, _, err := record.NextBatch(p.Records); err == nil {
				binary.BigEndian.PutUint32(b.Raw[17:], crc32.Checksum(b.Raw[21:], crc32.MakeTable(crc32.Castagnoli)))
			}
		}
	}
}
