package lifecycle

import "context"

// Recovery is all that a Registration asks of the packages in internal/recovery.
type Recovery struct {
	// CompareStore is called before each registration but the first, because the store may have been restored from a
	// backup in the meantime. After an error, the broker does not register. It is required.
	CompareStore func(context.Context) error
}
