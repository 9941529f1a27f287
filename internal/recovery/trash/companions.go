package trash

import (
	"context"
	"errors"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// A Companion is state that follows a topic into the trash and back, such as committed offsets. It is saved below the
// topic's record, so a purge removes both. Each check calls it before it reads the store.
type Companion func() Visit

// Visit is the part of a Companion in one check. Each function may be nil.
type Visit struct {
	unsaved []cluster.TopicID // the topics whose state waits for their records
	// save writes that state. If the check cannot read the records, it calls postpone instead.
	save     func(context.Context, []coord.TrashNode) error
	postpone func()
	// restore gives restored topics their state back. Only a check of all topics calls it. It must sync a
	// log before it removes the state from the store.
	restore func(context.Context, []*restoredTopic) error
}

// Register adds companions. It must be called before Run.
func (t *Trash) Register(c ...Companion) { t.companions = append(t.companions, c...) }

type visits []Visit

func (t *Trash) beginVisits() (all visits) {
	for _, begin := range t.companions {
		all = append(all, begin())
	}
	return all
}

func (all visits) postpone() {
	for _, v := range all {
		if v.postpone != nil {
			v.postpone()
		}
	}
}

func (all visits) save(ctx context.Context, records []coord.TrashNode) (err error) {
	for _, v := range all {
		if v.save != nil {
			err = errors.Join(err, v.save(ctx, records))
		}
	}
	return err
}

func (all visits) restore(ctx context.Context, topics []*restoredTopic) (err error) {
	for _, v := range all {
		if v.restore != nil {
			err = errors.Join(err, v.restore(ctx, topics))
		}
	}
	return err
}
