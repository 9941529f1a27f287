package wire

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTagsThatHandlersReadOutliveTheFrame(t *testing.T) {
	sent, got := kmsg.NewPtrWriteShareGroupStateRequest(), kmsg.NewPtrWriteShareGroupStateRequest()
	sent.UnknownTags.Set(1, []byte("horizon"))
	body := sent.AppendTo(nil)
	if _, err := newRequest(header{key: got.Key()}, body, got, getBuffer(1)); err != nil {
		t.Fatal(err)
	}
	clear(body) // as by the next request in this buffer
	var value string
	got.UnknownTags.Each(func(_ uint32, b []byte) { value = string(b) })
	if value != "horizon" {
		t.Errorf("the tag has %q", value)
	}
}
