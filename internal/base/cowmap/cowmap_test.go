package cowmap

import (
	"maps"
	"math/rand/v2"
	"testing"
)

func TestEveryVersionKeepsItsContents(t *testing.T) {
	const keys = 2000
	random := rand.New(rand.NewPCG(1, 2))
	versions, models := []Map[int, int]{{}}, []map[int]int{{}}
	for round := range 200 {
		from := max(0, len(versions)-1-random.IntN(3)) // some versions get several successors
		m, model := versions[from].Next(), maps.Clone(models[from])
		for range random.IntN(300) {
			if key := random.IntN(keys); random.IntN(200) < round {
				m.Delete(key)
				delete(model, key)
			} else {
				m.Set(key, round)
				model[key] = round
			}
		}
		versions, models = append(versions, m), append(models, model)
	}
	for i, m := range versions {
		if m.Len() != len(models[i]) || len(m.Keys()) != m.Len() || !maps.Equal(maps.Collect(m.All()), models[i]) {
			t.Fatalf("version %d has %d keys that differ from the %d of its model", i, m.Len(), len(models[i]))
		}
		for key := range keys {
			want, has := models[i][key]
			if got, ok := m.Get(key); got != want || ok != has {
				t.Fatalf("version %d, key %d: got %d, %t, want %d, %t", i, key, got, ok, want, has)
			}
		}
	}
}

func TestAnEmptiedMapKeepsNoNodes(t *testing.T) {
	var m Map[int, int]
	for key := range 1000 {
		m.Set(key, key)
	}
	for key := range 1000 {
		m.Delete(key)
	}
	if m.root != nil {
		t.Error("the root is still there")
	}
}
