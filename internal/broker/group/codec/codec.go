// Package codec has the parts of the records in which consumer groups and streams groups are stored. A key is the type
// and one or two strings. A value is the version 0 and fields in Kafka's flexible encoding.
package codec

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kbin"

	"klamm/internal/broker/group"
)

// Key returns the key of a record of a group. name is a member id or a pattern, for the types that have one.
func Key(recordType int16, id string, name ...string) []byte {
	b := kbin.AppendString(kbin.AppendInt16(make([]byte, 0, 64), recordType), id)
	for _, s := range name {
		b = kbin.AppendString(b, s)
	}
	return b
}

// NewValue returns the beginning of a value.
func NewValue(size int) []byte { return make([]byte, 2, 32+size) }

// AppendTags ends a struct with its tagged fields, which have the numbers from 0. It leaves out those that are nil.
func AppendTags(b []byte, fields ...[]byte) []byte {
	count := len(b)
	b = append(b, 0)
	for tag, field := range fields {
		if field != nil {
			b[count]++
			b = append(kbin.AppendUvarint(append(b, byte(tag)), uint32(len(field))), field...)
		}
	}
	return b
}

// Int64Field returns a tagged field with the default 0.
func Int64Field(v int64) []byte {
	if v == 0 {
		return nil
	}
	return kbin.AppendInt64(nil, v)
}

// AppendOptional appends a string that is null if it is empty.
func AppendOptional(b []byte, s string) []byte {
	if s == "" {
		return kbin.AppendCompactNullableString(b, nil)
	}
	return kbin.AppendCompactString(b, s)
}

// AppendArray appends an array, with a function for its elements.
func AppendArray[T any](b []byte, all []T, appendOne func([]byte, T) []byte) []byte {
	b = kbin.AppendCompactArrayLen(b, len(all))
	for _, one := range all {
		b = appendOne(b, one)
	}
	return b
}

// AppendStrings appends an array of strings.
func AppendStrings(b []byte, all []string) []byte {
	return AppendArray(b, all, kbin.AppendCompactString)
}

// AssignmentValue returns the value that has the epoch of a target assignment, and its time unless that is negative.
// shift is group.Host.Shift.
func AssignmentValue(epoch int32, at, shift group.Time) []byte {
	var timeOfDay int64
	if at >= 0 {
		timeOfDay = int64(at + shift)
	}
	return AppendTags(kbin.AppendInt32(NewValue(0), epoch), Int64Field(timeOfDay))
}

// Reader reads the value of a record. After the end of its input it yields zeros, and Ok is false.
type Reader struct{ kbin.Reader }

// NewReader returns a reader of b.
func NewReader(b []byte) *Reader { return &Reader{kbin.Reader{Src: b}} }

// Tags reads the end of a struct. The caller must read all fields.
func (r *Reader) Tags() iter.Seq2[uint32, *Reader] {
	return func(yield func(uint32, *Reader) bool) {
		for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
			if !yield(r.Uvarint(), NewReader(r.Span(int(r.Uvarint())))) {
				return
			}
		}
	}
}

// Tag reads the end of a struct, and returns the tagged field 0. That is empty if it is missing.
func (r *Reader) Tag() *Reader {
	first := &Reader{}
	for tag, field := range r.Tags() {
		if tag == 0 {
			first = field
		}
	}
	return first
}

// Optional reads a string, which is empty if it is null.
func (r *Reader) Optional() string {
	if s := r.CompactNullableString(); s != nil {
		return *s
	}
	return ""
}

// Array reads an array, with a function for its elements.
func Array[T any](r *Reader, readOne func() T) (all []T) {
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		all = append(all, readOne())
	}
	return all
}

// Strings reads an array of strings.
func (r *Reader) Strings() []string { return Array(r, r.CompactString) }

// Assignment reads what AssignmentValue has written after the version.
func (r *Reader) Assignment(shift group.Time) (epoch int32, at group.Time) {
	epoch, at = r.Int32(), group.Time(r.Tag().Int64())
	if at <= 0 {
		return epoch, -1
	}
	return epoch, at - shift
}
