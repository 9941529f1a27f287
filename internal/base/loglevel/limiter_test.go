package loglevel

import (
	"slices"
	"testing"
	"time"
)

func TestOneSubjectDoesNotHideAnother(t *testing.T) {
	l, now := Limiter[string]{Burst: 3, Every: time.Second}, time.Now()
	lines := map[string]int{}
	for _, about := range append(slices.Repeat([]string{"mallory"}, 100), "alice") {
		if _, ok := l.Allow(about, now); ok {
			lines[about]++
		}
	}
	args, ok := l.Allow("mallory", now.Add(time.Second))
	if lines["mallory"] != 3 || lines["alice"] != 1 || !ok || !slices.Equal(args, []any{"suppressed", 97}) {
		t.Errorf("lines %v, and then %v", lines, args)
	}
}
