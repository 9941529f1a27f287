// Package restore brings records back from the backup that package bucket writes. It has three ways:
//
//   - A rebuild restores a whole cluster on empty disks. Rebuilding plans it, and each broker calls Rebuild.
//   - The restore of a topic goes through the trash. A Restorer begins it, and each broker's Downloads do their part.
//   - A fill appends to the replicas of partitions without a leader. That is the work of a Filler.
//
// None of them writes to the bucket. docs/internals/bucket.md has the design.
package restore

import (
	"fmt"
	"net/http"

	"klamm/internal/klammapi"
)

func refuse(format string, args ...any) error {
	return &klammapi.Refusal{Status: http.StatusUnprocessableEntity, Text: fmt.Sprintf(format, args...)}
}

func notFound(format string, args ...any) error {
	return &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf(format, args...)}
}
