package console

import (
	"fmt"
	"strings"
	"testing"
)

func TestAPanicInAPartOfAPageReachesTheHandler(t *testing.T) {
	finished := false
	defer func() {
		if got := fmt.Sprint(recover()); !strings.HasPrefix(got, "a fault") || !finished {
			t.Errorf("recovered %q; the other part has finished: %t", got, finished)
		}
	}()
	together(func() { panic("a fault") }, func() { finished = true })
}
