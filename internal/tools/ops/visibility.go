package ops

import "context"

// Visibility says whether consumers with read_committed get a record that the console has read.
type Visibility string

// The visibilities.
const (
	Visible Visibility = ""
	Aborted Visibility = "aborted"
	Pending Visibility = "pending" // in or after an open transaction
)

type visibilityKey struct{}

// VisibilityOf returns the visibility of a record at the time of its read.
func VisibilityOf(rec *Record) Visibility {
	if rec.Context == nil {
		return Visible
	}
	v, _ := rec.Context.Value(visibilityKey{}).(Visibility)
	return v
}

// mark puts the visibility into the only field of the client library's records that is meant for such data.
func (v Visibility) mark(records []*Record) {
	if v == Visible {
		return
	}
	ctx := context.WithValue(context.Background(), visibilityKey{}, v)
	for _, rec := range records {
		rec.Context = ctx
	}
}
