package node

import (
	"testing"

	"klamm/internal/config"
)

func TestKafkasDefaultsForSocketBuffersOnlyApplyIfTheyAreSet(t *testing.T) {
	if l := limits(config.Default(), fileShares{}); l.SendBufferBytes != 0 || l.ReceiveBufferBytes != 0 {
		t.Errorf("by default: %+v", l)
	}
	c, _, err := config.FromProperties(map[string]string{"socket.send.buffer.bytes": "102400", "socket.receive.buffer.bytes": "-1"})
	if err != nil {
		t.Fatal(err)
	}
	if l := limits(c, fileShares{}); l.SendBufferBytes != 102400 || l.ReceiveBufferBytes != -1 {
		t.Errorf("if set: %+v", l)
	}
}
