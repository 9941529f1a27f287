package fetcher

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/records"
)

type visibilityKey struct{}

// VisibilityOf returns the visibility of a record of the console at the time of its read.
func VisibilityOf(rec *kgo.Record) records.Visibility {
	if rec.Context == nil {
		return records.Visible
	}
	v, _ := rec.Context.Value(visibilityKey{}).(records.Visibility)
	return v
}

// mark puts the visibility into the only field of the client library's records that is meant for such data.
func mark(v records.Visibility, all []*kgo.Record) {
	if v == records.Visible {
		return
	}
	ctx := context.WithValue(context.Background(), visibilityKey{}, v)
	for _, rec := range all {
		rec.Context = ctx
	}
}
