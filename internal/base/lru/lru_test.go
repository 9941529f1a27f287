package lru

import "testing"

func TestTheLeastRecentlyUsedEntriesMakeRoom(t *testing.T) {
	c := New[string, int](10)
	c.Add("a", 1, 4)
	c.Add("b", 2, 3)
	c.Add("c", 3, 3)
	c.Get("a")
	c.Add("a", 9, 4)
	c.Add("d", 4, 5)
	c.Add("too large", 5, 11)
	for key, want := range map[string]int{"a": 1, "b": 0, "c": 0, "d": 4, "too large": 0} {
		if got, ok := c.Get(key); got != want || ok != (want != 0) {
			t.Errorf("%s has %d, %t, want %d", key, got, ok, want)
		}
	}
}
