package kafkatool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/config"
)

// formatter converts a record to text.
type formatter func(*kgo.Record) (string, error)

// fieldFormatter is Kafka's DefaultMessageFormatter. The zero value returns no text.
type fieldFormatter struct {
	fields         []func(*kgo.Record) (string, error)
	separator, end string
}

// kafkaClass returns the simple name of one of Kafka's classes, or "". Their packages differ between releases.
func kafkaClass(class string) string {
	if !strings.HasPrefix(strings.TrimPrefix(class, "org.apache."), "kafka.") {
		return ""
	}
	return class[strings.LastIndexAny(class, ".$")+1:]
}

func (c *call) formatter() (formatter, error) {
	switch class := c.value("formatter"); {
	case kafkaClass(class) == "NoOpMessageFormatter":
		return fieldFormatter{}.format, nil
	case class == "kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter":
		return formatOffsetAsText, nil
	case kafkaClass(class) == "OffsetsMessageFormatter":
		return func(r *kgo.Record) (string, error) { return formatOffsetAsJSON(r, !keepsMistakes(c.stdout)) }, nil
	case class != "" && kafkaClass(class) != "DefaultMessageFormatter" && kafkaClass(class) != "LoggingMessageFormatter":
		return nil, says("klamm does not have the formatter %s. Omit --formatter, or use Kafka's own tool.", class)
	}
	var words []string
	for _, part := range []string{"key", "value"} {
		if class := c.value(part + "-deserializer"); class != "" {
			words = append(words, part+".deserializer="+class)
		}
	}
	p, err := readProperties(c.value("formatter-config"), slices.Concat(words, c.all("property"), c.all("formatter-property")))
	if err != nil {
		return nil, err
	}
	f := fieldFormatter{separator: p.text("key.separator", "\t"), end: p.text("line.separator", "\n")}
	add := func(name string, field func(*kgo.Record) (string, error)) {
		if p.enabled("print."+name, name == "value") {
			f.fields = append(f.fields, field)
		}
	}
	key, value, header := c.deserializer(p, "key"), c.deserializer(p, "value"), c.deserializer(p, "headers")
	add("timestamp", func(r *kgo.Record) (string, error) { return timestampText(r), nil })
	add("partition", func(r *kgo.Record) (string, error) { return fmt.Sprint("Partition:", r.Partition), nil })
	add("offset", func(r *kgo.Record) (string, error) { return fmt.Sprint("Offset:", r.Offset), nil })
	add("delivery", func(r *kgo.Record) (string, error) { return deliveryText(r), nil })
	add("epoch", func(r *kgo.Record) (string, error) { return epochText(r), nil })
	add("headers", func(r *kgo.Record) (string, error) { return headersText(r, header, p.text("headers.separator", ",")) })
	add("key", func(r *kgo.Record) (string, error) { return key(r.Key) })
	add("value", func(r *kgo.Record) (string, error) { return value(r.Value) })
	return f.format, nil
}

// format returns the line for a record.
func (f fieldFormatter) format(r *kgo.Record) (_ string, err error) {
	if len(f.fields) == 0 {
		return "", nil
	}
	texts := make([]string, len(f.fields))
	for i, field := range f.fields {
		if texts[i], err = field(r); err != nil {
			return "", fmt.Errorf("cannot print offset %d of %s-%d: %w", r.Offset, r.Topic, r.Partition, err)
		}
	}
	return strings.Join(texts, f.separator) + f.end, nil
}

func timestampText(r *kgo.Record) string {
	switch r.Attrs.TimestampType() {
	case 0:
		return fmt.Sprint("CreateTime:", r.Timestamp.UnixMilli())
	case 1:
		return fmt.Sprint("LogAppendTime:", r.Timestamp.UnixMilli())
	}
	return "NO_TIMESTAMP"
}

func deliveryText(r *kgo.Record) string {
	if n := r.DeliveryCount(); n > 0 {
		return fmt.Sprint("Delivery:", n)
	}
	return "Delivery:NOT_PRESENT"
}

func epochText(r *kgo.Record) string {
	if r.LeaderEpoch >= 0 {
		return fmt.Sprint("Epoch:", r.LeaderEpoch)
	}
	return "Epoch:NOT_PRESENT"
}

func headersText(r *kgo.Record, deserialize deserializer, separator string) (_ string, faults error) {
	if len(r.Headers) == 0 {
		return "NO_HEADERS", nil
	}
	var texts []string
	for _, h := range r.Headers {
		value, err := deserialize(h.Value)
		texts, faults = append(texts, h.Key+":"+value), errors.Join(faults, err)
	}
	return strings.Join(texts, separator), faults
}

// deserializer converts a key, a value or the value of a header to text.
type deserializer func([]byte) (string, error)

// deserializer returns the deserializer for a part of the records. As in Kafka, an unknown class is only reported.
func (c *call) deserializer(p properties, part string) deserializer {
	class, null := p.trimmed(part+".deserializer", ""), p.text("null.literal", "null")
	number, numeric := numberFormats[kafkaClass(class)]
	if !numeric && class != "" && kafkaClass(class) != "StringDeserializer" && kafkaClass(class) != "UUIDDeserializer" {
		c.errorf("klamm does not have the deserializer %s, and prints the bytes unchanged.\n", class)
	}
	return func(b []byte) (string, error) {
		switch {
		case b == nil:
			return null, nil
		case !numeric:
			return string(b), nil
		case len(b) != number.size:
			return "", fmt.Errorf("%s needs %d bytes, not %d", kafkaClass(class), number.size, len(b))
		}
		return number.text(b), nil
	}
}

var numberFormats = map[string]struct {
	size int
	text func([]byte) string
}{
	"ShortDeserializer":   {2, func(b []byte) string { return fmt.Sprint(int16(binary.BigEndian.Uint16(b))) }},
	"IntegerDeserializer": {4, func(b []byte) string { return fmt.Sprint(int32(binary.BigEndian.Uint32(b))) }},
	"LongDeserializer":    {8, func(b []byte) string { return fmt.Sprint(int64(binary.BigEndian.Uint64(b))) }},
	"DoubleDeserializer":  {8, func(b []byte) string { return config.RenderDouble(math.Float64frombits(binary.BigEndian.Uint64(b))) }},
	"FloatDeserializer": {4, func(b []byte) string {
		// A direct conversion to 64 bits would add digits.
		f, _ := strconv.ParseFloat(fmt.Sprint(math.Float32frombits(binary.BigEndian.Uint32(b))), 64)
		return config.RenderDouble(f)
	}},
}
