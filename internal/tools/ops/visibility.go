package ops

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Visibility says whether consumers with read_committed get a record.
type Visibility string

// The visibilities.
const (
	Visible Visibility = ""
	Aborted Visibility = "aborted"
	Pending Visibility = "pending" // in or after an open transaction
	// UnknownOutcome is a record of a transaction whose outcome no broker has told.
	UnknownOutcome Visibility = "transaction unknown"
)

type visibilityKey struct{}

// VisibilityOf returns the visibility of a record of the console at the time of its read.
func VisibilityOf(rec *kgo.Record) Visibility {
	if rec.Context == nil {
		return Visible
	}
	v, _ := rec.Context.Value(visibilityKey{}).(Visibility)
	return v
}

// mark puts the visibility into the only field of the client library's records that is meant for such data.
func (v Visibility) mark(records []*kgo.Record) {
	if v == Visible {
		return
	}
	ctx := context.WithValue(context.Background(), visibilityKey{}, v)
	for _, rec := range records {
		rec.Context = ctx
	}
}
