package schemas

import (
	"encoding/binary"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// ownRegistry returns the transport to a registry with the subjects orders-value and notes-value, and its requests.
func ownRegistry(t *testing.T) (http.RoundTripper, *int) {
	fake, requests := srfake.New(), new(int)
	t.Cleanup(fake.Close)
	fake.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: `"long"`})
	fake.SeedSchema("notes-value", 1, 2, sr.Schema{Type: sr.TypeJSON, Schema: `{}`})
	at, _ := url.Parse(fake.URL())
	return transportFunc(func(r *http.Request) (*http.Response, error) {
		*requests++
		r = r.Clone(r.Context())
		r.URL.Host = at.Host
		return http.DefaultTransport.RoundTrip(r)
	}), requests
}

func TestOnlyATopicWithASubjectIsTakenAtItsWord(t *testing.T) {
	transport, _ := ownRegistry(t)
	r := NewBuiltIn(transport, NewCache())
	for _, c := range []struct {
		topic         string
		data          []byte
		json, outcome string
	}{
		{"orders", framed(1, "\x80\x80\x01"), "8192", ""},
		{"counts", framed(1, "\x80\x80\x01"), "", ""}, // the long 25198593
		{"dead-letters", framed(1, "\x18"), "12", ""},
		{"orders", framed(9, "\x18"), "", "failure"},
		{"other", framed(9, "\x18"), "", ""},
		{"orders", framed(1, "\x18\x18"), "", "failure"},
		{"other", framed(1, "\x18\x18"), "", "doubt"},
		{"other", framed(2, "\xff\xff"), "", "doubt"},
		{"notes", framed(2, "{\n  \"a\": 1\n}"), `{"a":1}`, ""},
	} {
		got, err := dataOf(r.Decode(t.Context(), ValuePart.Of(&kgo.Record{Topic: c.topic, Value: c.data})))
		outcome := ""
		if _, ok := errors.AsType[Doubt](err); ok {
			outcome = "doubt"
		} else if err != nil {
			outcome = "failure"
		}
		if c.json == "" {
			c.json = string(c.data)
		}
		if string(got) != c.json || outcome != c.outcome {
			t.Errorf("%q in %s: got %q, %v; want %q, %q", c.data, c.topic, got, err, c.json, c.outcome)
		}
	}
}

func TestBinaryKeysCostFewRequestsAndDoNotHinderTheValues(t *testing.T) {
	transport, requests := ownRegistry(t)
	r := NewBuiltIn(transport, NewCache())
	for id := range uint32(1000) {
		key := append(binary.BigEndian.AppendUint32([]byte{0}, 100+id), "more of a hash"...)
		if got, err := dataOf(r.Decode(t.Context(), KeyPart.Of(&kgo.Record{Topic: "orders", Key: key}))); err != nil || string(got) != string(key) {
			t.Fatalf("%q became %q, %v", key, got, err)
		}
	}
	if *requests != maxFailures {
		t.Errorf("%d requests", *requests)
	}
	if got, err := dataOf(r.Decode(t.Context(), ValuePart.Of(&kgo.Record{Topic: "orders", Value: framed(1, "\x18")}))); string(got) != "12" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestARegistryThatIsOffIsAskedOnce(t *testing.T) {
	requests := 0
	r := NewBuiltIn(transportFunc(func(*http.Request) (*http.Response, error) { requests++; return nil, ErrOff }), NewCache())
	for id := range byte(100) {
		if got, err := dataOf(r.Decode(t.Context(), Field{data: framed(1+id, "x"), topic: "t", part: ValuePart})); err != nil || string(got) != string(framed(1+id, "x")) {
			t.Fatalf("got %q, %v", got, err)
		}
	}
	if requests != 1 {
		t.Errorf("%d requests", requests)
	}
}

func TestASharedCacheGivesNobodyASchemaOfAnother(t *testing.T) {
	transport, _ := ownRegistry(t)
	cache, field := NewCache(), ValuePart.Of(&kgo.Record{Topic: "orders", Value: framed(1, "\x18")})
	refusing := transportFunc(func(r *http.Request) (*http.Response, error) {
		if strings.HasPrefix(r.URL.Path, "/schemas/") {
			return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody}, nil
		}
		return transport.RoundTrip(r)
	})
	if got, err := dataOf(NewBuiltIn(transport, cache).Decode(t.Context(), field)); string(got) != "12" {
		t.Fatalf("got %q, %v", got, err)
	}
	if got, err := dataOf(NewBuiltIn(refusing, cache).Decode(t.Context(), field)); err == nil || string(got) != string(field.data) {
		t.Errorf("got %q, %v", got, err)
	}
}
