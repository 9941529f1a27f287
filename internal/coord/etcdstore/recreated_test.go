package etcdstore

import (
	"errors"
	"testing"

	"klamm/internal/coord"
)

func TestACheckTellsANodeFromItsSuccessor(t *testing.T) {
	t.Parallel()
	e, ctx := startBare(t), t.Context()
	defer e.Close()
	s := e.store
	first, errFirst := s.Multi(ctx, coord.Create("/a", nil))
	_, errGone := s.Multi(ctx, coord.Delete("/a", 0))
	second, err := s.Multi(ctx, coord.Create("/a", nil))
	if err := errors.Join(errFirst, errGone, err); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Multi(ctx, coord.Create("/b", nil), coord.CheckSame("/a", first[0].Stat)); !errors.Is(err, coord.ErrBadVersion) {
		t.Errorf("with the earlier node: %v", err)
	}
	if _, err := s.Multi(ctx, coord.Create("/b", nil), coord.CheckSame("/a", second[0].Stat)); err != nil {
		t.Error(err)
	}
}
