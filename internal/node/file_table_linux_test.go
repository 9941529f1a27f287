package node

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestABrokerGrowsItsTableOfOpenFilesInAdvance(t *testing.T) {
	t.Parallel()
	start(t, configure(t, t.TempDir(), nil))
	want, size := min(openFilesLimit(), fileTableMax), 0
	grown := within(30*time.Second, func() bool {
		status, _ := os.ReadFile("/proc/self/status")
		_, rest, _ := strings.Cut(string(status), "FDSize:")
		_, err := fmt.Sscan(rest, &size)
		return err == nil && size >= want
	})
	if !grown {
		t.Errorf("the table has %d entries, want %d", size, want)
	}
}
