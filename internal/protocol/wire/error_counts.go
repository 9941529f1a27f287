package wire

import (
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// errorCounts is indexed by error code. Index 0 has UNKNOWN_SERVER_ERROR, and codes that the protocol does not have.
type errorCounts [256]atomic.Int64

// Errors returns how often each error code was in a response: once for each partition, topic or group that had it.
func (k *KeyStats) Errors() map[cluster.ErrorCode]int64 {
	counts := k.errors.Load()
	if counts == nil {
		return nil
	}
	out := map[cluster.ErrorCode]int64{}
	for i := range counts {
		code := cluster.ErrorCode(i)
		if i == 0 {
			code = cluster.UnknownServerError
		}
		if n := counts[i].Load(); n > 0 {
			out[code] = n
		}
	}
	return out
}

// countCode counts an error code. It is small enough to be inlined, so a success costs one comparison.
func (k *KeyStats) countCode(code int16) {
	if code != 0 {
		k.countError(code)
	}
}

func (k *KeyStats) countError(code int16) {
	counts := orNew(&k.errors)
	if code < 0 || int(code) >= len(counts) {
		code = 0
	}
	counts[code].Add(1)
}

// countErrors counts the error codes of a response. The most frequent ones do without reflection.
func (k *KeyStats) countErrors(resp Response) {
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		for t := range resp.Topics {
			for p := range resp.Topics[t].Partitions {
				k.countCode(resp.Topics[t].Partitions[p].ErrorCode)
			}
		}
	case *kmsg.OffsetCommitResponse:
		for t := range resp.Topics {
			for p := range resp.Topics[t].Partitions {
				k.countCode(resp.Topics[t].Partitions[p].ErrorCode)
			}
		}
	case *FetchResponse:
		k.countCode(resp.ErrorCode)
		for t := range resp.Topics {
			for p := range resp.Topics[t].Partitions {
				k.countCode(resp.Topics[t].Partitions[p].ErrorCode)
			}
		}
	default:
		v := reflect.ValueOf(resp)
		fields, known := errorFieldsByType.Load(v.Type())
		if !known {
			fields, _ = errorFieldsByType.LoadOrStore(v.Type(), errorFieldsOf(v.Type()))
		}
		k.countFields(v, fields.([]errorField))
	}
}

// errorField is a field of a struct that is an error code, or contains some.
type errorField struct {
	index int
	inner []errorField // nil for an error code
}

// errorFieldsByType has the []errorField of each reflect.Type of response.
var errorFieldsByType sync.Map

// errorFieldsOf returns the fields with error codes of a struct, or of the structs that a slice or pointer refers to.
func errorFieldsOf(t reflect.Type) (out []errorField) {
	for t.Kind() == reflect.Slice || t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case !f.IsExported():
		case f.Name == "ErrorCode" && f.Type.Kind() == reflect.Int16:
			out = append(out, errorField{index: i})
		default:
			if inner := errorFieldsOf(f.Type); inner != nil {
				out = append(out, errorField{i, inner})
			}
		}
	}
	return out
}

func (k *KeyStats) countFields(v reflect.Value, fields []errorField) {
	switch v.Kind() {
	case reflect.Int16:
		k.countCode(int16(v.Int()))
	case reflect.Pointer:
		k.countFields(v.Elem(), fields)
	case reflect.Slice:
		for i := range v.Len() {
			k.countFields(v.Index(i), fields)
		}
	case reflect.Struct:
		for _, f := range fields {
			k.countFields(v.Field(f.index), f.inner)
		}
	default: // the target of a nil pointer
	}
}
