package ops

import (
	"testing"
	"time"
)

// A seek prints a command with the former offsets, which has to be accepted.
func TestSeekAcceptsOffsetsAsJSON(t *testing.T) {
	to, err := ParsePosition(`{"orders":{"0":50,"1":-1}}`, time.Now(), nil)
	if err != nil || to.Offsets["orders"][0] != 50 || to.Offsets["orders"][1] != -1 {
		t.Errorf("%+v, %v", to, err)
	}
	if _, err := ParsePosition(`{"orders"`, time.Now(), nil); err == nil {
		t.Error("incomplete JSON is accepted")
	}
}
