package segment

import (
	"math/rand/v2"
	"sort"
	"testing"
)

func TestLookupsThroughTheWindowEqualThoseInAList(t *testing.T) {
	x, random := &newOwner(t, 0).filled(0, 1).offsets, rand.New(rand.NewPCG(1, 1))
	var list []indexEntry
	key, hits := int64(0), 0
	for round := range int32(200) {
		for len(list) < 3*TailEntries {
			last, _ := x.last()
			list = append(list, indexEntry{last.key + 1 + random.Int64N(5), round})
			if err := x.append(list[len(list)-1]); err != nil {
				t.Fatal(err)
			}
		}
		n := 0
		for range 50 {
			key = (key + random.Int64N(4)) % (list[len(list)-1].key + 10)
			n = sort.Search(len(list), func(i int) bool { return list[i].key > key })
			if _, ok := x.floorInWindow(key); ok {
				hits++
			}
			if got, ok, err := x.floor(key); err != nil || ok != (n > 0) || ok && got != list[n-1] {
				t.Fatalf("round %d: the floor of %d is %v, %t, %v", round, key, got, ok, err)
			}
		}
		list = list[:n] // inside the window
		if round%10 == 0 {
			list = nil
			x.reset()
		}
		if err := x.truncate(len(list)); err != nil {
			t.Fatal(err)
		}
	}
	if hits < 5000 {
		t.Errorf("only %d of 10,000 lookups use the window", hits)
	}
}
