package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/record"
)

// recordDecoder returns the texts for the key and the value of a record. Each is nil if it is not printed.
type recordDecoder func(*record.Record) (key, value *string, _ error)

// recordDecoder returns the decoder that the options select, or nil.
func (c *call) recordDecoder() (recordDecoder, error) {
	switch {
	case c.has("offsets-decoder"):
		return decodeGroupRecord, nil
	case c.has("transaction-log-decoder"):
		return decodeTransactionRecord, nil
	case c.count("print-data-log", "key-decoder-class", "value-decoder-class") == 0:
		return nil, nil
	}
	decodeKey, errKey := classDecoder(c.value("key-decoder-class"))
	decodeValue, errValue := classDecoder(c.value("value-decoder-class"))
	return func(r *record.Record) (*string, *string, error) {
		key, errKey := decodeKey(r.Key)
		value, errValue := decodeValue(r.Value)
		return key, value, cmp.Or(errKey, errValue)
	}, cmp.Or(errKey, errValue)
}

func classDecoder(class string) (func([]byte) (*string, error), error) {
	name := kafkaClass(class)
	if class != "" && !slices.Contains([]string{"StringDecoder", "IntegerDecoder", "LongDecoder"}, name) {
		return nil, says("klamm does not have the decoder %s. Use org.apache.kafka.tools.api.StringDecoder, IntegerDecoder or LongDecoder, or Kafka's own tool.", class)
	}
	number, numeric := numberFormats[strings.Replace(name, "Decoder", "Deserializer", 1)]
	return func(b []byte) (*string, error) {
		switch {
		case b == nil:
			return nil, nil
		case !numeric:
			return new(string(b)), nil
		case len(b) < number.size:
			return nil, fmt.Errorf("%s needs %d bytes, not %d", name, number.size, len(b))
		}
		return new(number.text(b)), nil
	}, nil
}

// deleted stands for the value of a tombstone.
const deleted = "<DELETE>"

func decodeGroupRecord(r *record.Record) (key, value *string, _ error) {
	g, err := parseGroupRecord(r.Key, r.Value)
	if err == nil {
		err = g.readNewGroup(r.Key, r.Value)
	}
	switch {
	case err != nil:
		return new(fmt.Sprintf("Error at offset %d, skipping. %v", r.Offset, err)), nil, nil
	case g.key == nil:
		return new(fmt.Sprintf("Unknown record type %d at offset %d, skipping.", g.keyVersion, r.Offset)), nil, nil
	}
	key = new(object{"type", fmt.Sprint(g.keyVersion), "data", g.key}.String())
	if r.Value == nil {
		return key, new(deleted), nil
	}
	return key, new(object{"version", fmt.Sprint(g.valueVersion), "data", g.value}.String()), nil
}

func decodeTransactionRecord(r *record.Record) (key, value *string, _ error) {
	var k kmsg.TxnMetadataKey
	var v kmsg.TxnMetadataValue
	if k.ReadFrom(r.Key) != nil || k.Version != 0 || r.Value != nil && v.ReadFrom(r.Value) != nil {
		return nil, nil, errors.New("this is no record of __transaction_state")
	}
	key = new("transaction_metadata::transactionalId=" + k.TransactionalID)
	if r.Value == nil {
		return key, new(deleted), nil
	}
	var partitions []string
	for _, t := range v.Topics {
		for _, p := range t.Partitions {
			partitions = append(partitions, fmt.Sprintf("%s-%d", t.Topic, p))
		}
	}
	return key, new(fmt.Sprintf("producerId:%d,producerEpoch:%d,state=%s,partitions=[%s],txnLastUpdateTimestamp=%d,txnTimeoutMs=%d",
		v.ProducerID, v.ProducerEpoch, v.State, strings.Join(partitions, ","), v.LastUpdateTimestamp, v.TimeoutMillis)), nil
}
