package wire

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTagsOutliveTheFrame(t *testing.T) {
	for key := range int16(KeyCount) {
		sent, got := kmsg.RequestForKey(key), kmsg.RequestForKey(key)
		if sent == nil || key == keyProduce || key == keyFetch {
			continue
		}
		sent.SetVersion(sent.MaxVersion())
		got.SetVersion(sent.MaxVersion())
		if !sent.IsFlexible() {
			continue
		}
		tagsOf(sent).Set(10_000, []byte("horizon"))
		body := AppendRequestBody(nil, sent)
		if _, err := newRequest(header{key: key}, body, got, getBuffer(1)); err != nil {
			t.Fatal(err)
		}
		clear(body) // as by the next request in this buffer
		var value string
		tagsOf(got).Each(func(_ uint32, b []byte) { value = string(b) })
		if value != "horizon" {
			t.Errorf("the tag of %s has %q", APIName(key), value)
		}
	}
}

func tagsOf(req kmsg.Request) *kmsg.Tags {
	return reflect.ValueOf(req).Elem().FieldByName("UnknownTags").Addr().Interface().(*kmsg.Tags)
}
