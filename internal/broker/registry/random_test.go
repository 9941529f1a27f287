package registry

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"klamm/internal/testkit/fuzz"
	"klamm/internal/testkit/testsize"
)

// dump returns all that clients can see of a state.
func (r *rig) dump() string {
	requests := []string{"GET /schemas?deleted=true", "GET /config", "GET /mode"}
	for i := range 3 {
		requests = append(requests, fmt.Sprint("GET /config/s", i), fmt.Sprint("GET /subjects/s", i, "/versions/1/referencedby"))
	}
	for id := range r.highest {
		requests = append(requests, fmt.Sprint("GET /schemas/ids/", id+1), fmt.Sprint("GET /schemas/ids/", id+1, "/versions?deleted=true"))
	}
	var all strings.Builder
	for _, request := range requests {
		fmt.Fprintf(&all, "%s: %s\n", request, r.send(request, "").Body)
	}
	stats := r.state.Stats()
	fmt.Fprintln(&all, stats.Versions, stats.Bytes, r.state.uses.Len(), r.state.ids.Len(), r.state.referrers.Len())
	return all.String()
}

// meaning returns the text of a version with those of its references.
func (r *rig) meaning(c *content) string {
	text := c.text
	for _, ref := range c.references {
		target := r.state.at(ref.place)
		if target == nil {
			r.Fatalf("%s refers to %v, which is gone", c.text, ref.place)
		}
		text += r.meaning(target.content)
	}
	return text
}

func (r *rig) randomStep(rng *rand.Rand) (isChange bool) {
	subject, before := fmt.Sprint("s", rng.IntN(3)), len(r.log)
	path, version := " /subjects/"+subject, fmt.Sprint("/versions/", 1+rng.IntN(3))
	text := fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, 1+rng.IntN(4))
	switch rng.IntN(12) {
	case 0, 1, 2:
		r.send("POST"+path+"/versions", body(text))
	case 3:
		r.send("POST"+path+"/versions", body(`["F"]`, fmt.Sprintf(`"references":[{"name":"F","subject":"s%d","version":1}]`, rng.IntN(3))))
	case 4:
		r.send("DELETE"+path+version, "")
	case 5:
		r.send("DELETE"+path+version+"?permanent=true", "")
	case 6:
		r.send("DELETE"+path, "")
	case 7:
		r.send("DELETE"+path+"?permanent=true", "")
	case 8, 9:
		r.undo(subject)
		delete(r.deletions, subject)
	default:
		r.send("PUT /config/"+subject, `{"compatibility":"NONE"}`)
	}
	return len(r.log) > before
}

func TestNoOrderOfRequestsAndCompactionsChangesWhatAnIDMeans(t *testing.T) {
	changes := 0
	for seed := range uint64(testsize.Pick(100, 3000)) {
		r, rng, meanings := newRig(t), rand.New(rand.NewPCG(seed, 0)), map[int32]string{}
		for step := range 100 {
			if !r.randomStep(rng) {
				continue
			}
			changes++
			for id, uses := range r.state.uses.All() {
				for _, p := range uses {
					now := r.meaning(r.state.at(p).content)
					if before, known := meanings[id]; known && before != now {
						t.Fatalf("seed %d, step %d: id %d has meant %s, and means %s", seed, step, id, before, now)
					}
					meanings[id] = now
				}
			}
			if rng.IntN(10) == 0 {
				before := r.dump()
				if r.compact(); r.dump() != before {
					t.Fatalf("seed %d, step %d: before the compaction:\n%safter it:\n%s", seed, step, before, r.dump())
				}
			}
		}
	}
	if changes < 2000 {
		t.Errorf("only %d steps have changed something", changes)
	}
}

func FuzzRequest(f *testing.F) {
	for _, route := range routes {
		path := strings.NewReplacer("{subject}", "money", "{}", "1").Replace(route.path)
		f.Add(strings.Fields(route.methods)[0]+" /"+path+"?deleted=true&limit=1", body(order(moneyField), usesMoney))
	}
	f.Add("PUT /config", `{"compatibility":"FULL","normalize":true}`)
	f.Fuzz(func(t *testing.T, request, text string) {
		r := newRig(t)
		r.want("POST /subjects/money/versions", body(money), "200")
		fuzz.LimitAllocations(t, 16*fuzz.Small, len(request)+len(text))
		resp := r.send(request, text)
		if resp.Status != http.StatusOK && (len(r.log) > 1 || !json.Valid(resp.Body)) || resp.Status >= 500 {
			t.Errorf("%d %s, with the log %q", resp.Status, resp.Body, r.log)
		}
		if r.state.Stats().Skipped > 0 || r.state.Unsupported() != nil {
			t.Errorf("it cannot read its own records %q", r.log)
		}
	})
}

func FuzzRecord(f *testing.F) {
	f.Add(`{"keytype":"SCHEMA","subject":"money","version":1,"magic":1}`, body(`["Money"]`, `"id":1`, usesMoney, `"guid":"x"`))
	f.Add(`{"keytype":"DELETE_SUBJECT","subject":"money","magic":0}`, `{"version":1}`)
	f.Add(`{"keytype":"CLEAR_SUBJECT","magic":0}`, `{}`)
	f.Add(`{"keytype":"CONFIG","subject":null,"magic":0}`, `null`)
	f.Fuzz(func(t *testing.T, key, value string) {
		r := newRig(t)
		r.want("POST /subjects/money/versions", body(money), "200")
		fuzz.LimitAllocations(t, 16*fuzz.Small, len(key)+len(value))
		r.write(key, value)
		r.dump()
		r.send("POST /subjects/money/versions", body(`"int"`))
		for _, subject := range r.state.subjects.Keys() {
			for _, v := range r.state.versionsOf(subject, true) {
				r.append(v.withDeleted(true).record())
				r.append(r.state.at(v.place).spellings.tombstones(v.key())...)
			}
		}
		if s := r.state; s.stats.Versions != 0 || s.uses.Len()+s.ids.Len()+s.referrers.Len() != 0 {
			t.Errorf("left over after the tombstones: %+v", s.Stats())
		}
	})
}
