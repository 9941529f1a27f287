package ops

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestKRaftGetsOneMechanismAfterTheOtherAndAHalfChangeIsReported(t *testing.T) {
	both := []kadm.ScramMechanism{kadm.ScramSha512, kadm.ScramSha256}
	for accepted := range 3 {
		var changed []kadm.ScramMechanism
		err := alterCredentials(both, func(some ...kadm.ScramMechanism) error {
			switch {
			case len(some) > 1:
				return Refused("set the password of", "User:app", kerr.DuplicateResource, "")
			case len(changed) == accepted:
				return kerr.NotController
			}
			changed = append(changed, some...)
			return nil
		})
		if !slices.Equal(changed, both[:accepted]) || (err == nil) != (accepted == 2) || Partial.Is(err) != (accepted == 1) {
			t.Errorf("with %d accepted changes: %v, %v", accepted, changed, err)
		}
	}
}
