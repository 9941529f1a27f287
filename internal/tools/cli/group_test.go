package cli

import (
	"testing"
	"time"
)

// A seek prints a command with the former offsets, which has to be accepted.
func TestSeekAcceptsOffsetsAsJSON(t *testing.T) {
	to, err := seekTarget(`{"orders":{"0":50,"1":-1}}`, time.Now())
	if err != nil || to.Offsets["orders"][0] != 50 || to.Offsets["orders"][1] != -1 {
		t.Errorf("%+v, %v", to, err)
	}
	if _, err := seekTarget(`{"orders"`, time.Now()); err == nil {
		t.Error("incomplete JSON is accepted")
	}
}
