//go:build interop

package interop

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// filling is the kind of elements in an array of a hostile request.
type filling string

const (
	equal    filling = "equal entries"
	distinct filling = "different entries"
	empty    filling = "empty entries"
	nested   filling = "entries with one entry each"
)

// hostileRequest is a request with one array that is as long as the size allows.
type hostileRequest struct {
	kmsg.Request
	field string
}

// entriesMax is slightly below half of the broker's limit for the entries of a request, because each entry may contain
// another. A request above the limit is refused before it costs anything.
const entriesMax = 131_000

// hostileRequests returns a request of about size bytes for each array in a message. If that exceeds the limit for
// entries, it also returns requests that just pass it.
func hostileRequests(key, version int16, how filling, size int) []hostileRequest {
	var out []hostileRequest
	for _, path := range arraysOf(reflect.TypeOf(kmsg.RequestForKey(key)).Elem(), nil) {
		sized := func(n int) int { return len(withArray(key, version, path, how, n).AppendTo(nil)) }
		each := (sized(1001) - sized(1)) / 1000
		if each == 0 {
			continue // this version does not have the field
		}
		most := size / each
		for _, n := range slices.Compact([]int{min(most, entriesMax), min(most, 2*entriesMax), most}) {
			out = append(out, withArray(key, version, path, how, n))
		}
	}
	return out
}

// withArray returns a request with n elements in the array at a path of field numbers.
func withArray(key, version int16, path []int, how filling, n int) hostileRequest {
	req := kmsg.RequestForKey(key)
	req.SetVersion(version)
	v := reflect.ValueOf(req).Elem()
	fillOrdinary(v, 0)
	name := ""
	for _, i := range path[:len(path)-1] {
		name += v.Type().Field(i).Name + "."
		v = firstOf(v.Field(i))
	}
	last := path[len(path)-1]
	f := v.Field(last)
	f.Set(reflect.MakeSlice(f.Type(), n, n))
	fillArray(f, how)
	return hostileRequest{req, name + v.Type().Field(last).Name}
}

// arraysOf returns the fields that are arrays, except arrays of bytes, as paths of field numbers.
func arraysOf(t reflect.Type, above []int) [][]int {
	var out [][]int
	for i := range t.NumField() {
		f := t.Field(i)
		path := append(append([]int(nil), above...), i)
		if f.Type == reflect.TypeFor[kmsg.Tags]() || f.Type.Kind() != reflect.Slice || f.Type.Elem().Kind() == reflect.Uint8 {
			continue
		}
		out = append(out, path)
		if f.Type.Elem().Kind() == reflect.Struct {
			out = append(out, arraysOf(f.Type.Elem(), path)...)
		}
	}
	return out
}

func firstOf(array reflect.Value) reflect.Value { return array.Index(0) }

// fillArray sets the elements of an array. Numbers and names are those of the attacker's topic and group, so that the
// request passes its checks.
func fillArray(array reflect.Value, how filling) {
	for i := range array.Len() {
		switch how {
		case equal:
			fillOrdinary(array.Index(i), 0)
		case distinct:
			fillOrdinary(array.Index(i), i)
		case nested:
			fillOrdinary(array.Index(i), i%100)
		}
	}
}

// fillOrdinary gives a value the content of a normal request, with one element in each array. n makes elements
// different.
func fillOrdinary(v reflect.Value, n int) {
	switch v.Kind() {
	case reflect.Struct:
		if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
			version := v.FieldByName("Version")
			keep := int64(0)
			if version.IsValid() {
				keep = version.Int()
			}
			d.Default()
			if version.IsValid() {
				version.SetInt(keep)
			}
		}
		for i := range v.NumField() {
			f := v.Type().Field(i)
			switch f.Name {
			case "Version", "UnknownTags", "ReplicaState", "ReplicaID":
			case "TimeoutMillis", "MaxWaitMillis":
				v.Field(i).SetInt(100)
			case "SessionTimeoutMillis", "RebalanceTimeoutMillis":
				v.Field(i).SetInt(6000)
			case "MaxBytes", "PartitionMaxBytes", "ResponsePartitionLimit":
				v.Field(i).SetInt(1 << 20)
			case "ResourceType":
				v.Field(i).SetInt(2)
			case "SessionID", "SessionEpoch":
				v.Field(i).SetInt(int64(map[string]int{"SessionID": 0, "SessionEpoch": -1}[f.Name]))
			case "Acks":
				v.Field(i).SetInt(1)
			default:
				fillOrdinary(v.Field(i), n)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte("x"))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillOrdinary(v.Index(0), n)
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String {
			setText(v, named(n))
		}
	case reflect.String:
		setText(v, named(n))
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		if !v.OverflowInt(int64(n)) {
			v.SetInt(int64(n))
		}
	}
}

func named(n int) string {
	if n == 0 {
		return "mallory"
	}
	return fmt.Sprintf("mallory%d", n)
}

func setText(v reflect.Value, s string) {
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.ValueOf(&s))
		return
	}
	v.SetString(s)
}
