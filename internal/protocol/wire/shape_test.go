package wire

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fill sets every field to a random value. Arrays get up to three elements.
func fill(rng *rand.Rand, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "Version" && name != "UnknownTags" {
				fill(rng, v.Field(i))
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), rng.IntN(4), 4))
		for i := range v.Len() {
			fill(rng, v.Index(i))
		}
	case reflect.Array:
		for i := range v.Len() {
			fill(rng, v.Index(i))
		}
	case reflect.Pointer:
		if rng.IntN(2) == 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(rng, v.Elem())
		}
	case reflect.String:
		v.SetString("0123456789"[:rng.IntN(10)])
	case reflect.Bool:
		v.SetBool(rng.IntN(2) == 0)
	case reflect.Float64:
		v.SetFloat(rng.Float64())
	default:
		if v.CanInt() {
			v.SetInt(rng.Int64N(100))
		} else if v.CanUint() {
			v.SetUint(rng.Uint64N(100))
		}
	}
}

func TestEveryRequestIsWeighedToItsEnd(t *testing.T) {
	table := testTable()
	for _, a := range table.APIs(true) {
		for version := a.Min; version <= a.Max; version++ {
			rng := rand.New(rand.NewPCG(uint64(a.Key), uint64(version)))
			for range 20 {
				req := kmsg.RequestForKey(a.Key)
				fill(rng, reflect.ValueOf(req).Elem())
				req.SetVersion(version)
				body := AppendRequestBody(nil, req)
				r := reader{b: body}
				var w weight
				shapeOf(req).weigh(&r, &w)
				if r.bad || len(r.b) > 0 {
					t.Errorf("%s v%d: bad %v, %d of %d bytes are left", APIName(a.Key), version, r.bad, len(r.b), len(body))
					break
				}
			}
		}
	}
}
