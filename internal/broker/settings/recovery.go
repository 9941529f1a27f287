package settings

import "context"

// Recovery is all that a Manager asks of the packages in internal/recovery.
type Recovery struct {
	// BeforeWrites is called before Alter writes valid settings. It stores what a shorter retention would destroy, and
	// may add conditions to a write or refuse it. It may be nil.
	BeforeWrites func(context.Context, []*Write)
}
