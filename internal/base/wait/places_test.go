package wait

import (
	"context"
	"testing"
)

func TestPlacesForgetAClientWithoutActivities(t *testing.T) {
	p := NewPlaces(1)
	give := p.Take(t.Context(), "a")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if p.Take(ended, "a") != nil {
		t.Error("the client got a second place")
	}
	if give(); len(p.clients) != 0 {
		t.Errorf("%d clients are left", len(p.clients))
	}
}
