package console

import (
	"slices"

	"klamm/internal/tools/ops"
)

type transactionsPage struct {
	All     []ops.Transaction // the open ones first
	Open    int
	Missing string // why some are not listed, or ""
}

func transactions(r *request) (any, error) {
	all, err := r.client.Transactions(r)
	var open, others []ops.Transaction
	for _, t := range all {
		if t.Open() {
			open = append(open, t)
		} else {
			others = append(others, t)
		}
	}
	return transactionsPage{slices.Concat(open, others), len(open),
		r.withoutCoordinator("transactions", "__transaction_state")}, err
}
