package finding

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestOneLargeRequestDoesNotMeanThatAllAreRefused(t *testing.T) {
	for used, want := range map[int64]string{0: "A recent request did not fit.", 40: "Now new topics are refused."} {
		f := limitFinding(1, klammapi.Limit{Used: used, Max: 40, Reached: true, Effect: "new topics are refused"})
		if f.Code != "limit-reached" || !strings.HasPrefix(f.Means, want) {
			t.Errorf("at %d of 40: %+v", used, f)
		}
	}
}
