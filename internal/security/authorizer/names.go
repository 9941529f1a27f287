package authorizer

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/coord"
)

// ErrName is in the error for a rule that some brokers of the cluster would ignore, because of its resource's name.
var ErrName = errors.New("must not have a slash or a zero byte")

// checkName returns an error unless all brokers would read the rules for a name. One that did not would let a client
// pass whom a rule denies.
func checkName(name string, versions func() (coord.Versions, error)) error {
	if !coord.IsEscapedACLName(name) {
		return nil
	}
	v, err := versions()
	if err != nil {
		return err
	}
	if !v.OnlyKlamm() {
		return fmt.Errorf("resource name %q %w while the brokers %v are not known to run klamm, because Kafka would "+
			"ignore the ACL. Start klamm on them, or use another name", name, ErrName, slices.Sorted(maps.Keys(v.Kafka)))
	}
	return nil
}
