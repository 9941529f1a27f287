//go:build interop

package production

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/testkit/testcluster"
)

// series has the samples of something that must not keep growing.
type series struct {
	noise   float64 // growth up to which nothing is concluded
	samples []float64
}

// levels returns the lower quartiles of four periods, which leave out the peaks of cycles. The first fifth of the
// samples is the time in which caches and retention fill up.
func (s *series) levels() (levels [4]float64) {
	n := len(s.samples)
	for i := range levels {
		period := slices.Sorted(slices.Values(s.samples[(i+1)*n/5 : (i+2)*n/5]))
		levels[i] = period[len(period)/4]
	}
	return levels
}

// keepsGrowing reports whether the level has risen by more than the noise, and not just in one step.
func (s *series) keepsGrowing() bool {
	l := s.levels()
	total, largestStep := l[3]-l[0], max(l[1]-l[0], l[2]-l[1], l[3]-l[2])
	return total > s.noise && total-largestStep > s.noise/2
}

func TestGrowthIsToldFromCyclesAndSteps(t *testing.T) {
	for name, c := range map[string]struct {
		at    func(i int) int
		grows bool
	}{
		"a leak":               {func(i int) int { return i / 5 }, true},
		"a leak under cycles":  {func(i int) int { return i/5 + i%10*100 }, true},
		"cycles":               {func(i int) int { return i % 10 * 100 }, false},
		"a cache that is full": {func(i int) int { return min(i, 50) * 100 }, false},
		"a new role":           {func(i int) int { return i / 130 * 100 }, false},
	} {
		s := series{noise: 10}
		for i := range 200 {
			s.samples = append(s.samples, float64(c.at(i)))
		}
		if s.keepsGrowing() != c.grows {
			t.Errorf("%s: levels %v, want growth: %t", name, s.levels(), c.grows)
		}
	}
}

// watchedMetrics has the noise of each metric.
var watchedMetrics = map[string]float64{
	"process_resident_memory_bytes":     32 << 20,
	"go_memstats_heap_alloc_bytes":      12 << 20,
	"go_goroutines":                     20,
	"process_open_fds":                  20,
	"klamm_state_memory_bytes":          64 << 10,
	"klamm_coordination_database_bytes": 256 << 10,
}

// usage has the series of a cluster, by name.
type usage map[string]*series

func (u usage) add(name string, noise, value float64) {
	if u[name] == nil {
		u[name] = &series{noise: noise}
	}
	u[name].samples = append(u[name].samples, value)
}

func (u usage) sampleBroker(c *cluster, m *testcluster.Machine) {
	_, page := m.Get("/metrics")
	metric := func(name string) (sum float64) {
		lines := regexp.MustCompile(`(?m)^`+name+`(?:\{.*\})? (\S+)`).FindAllStringSubmatch(page, -1)
		if lines == nil {
			c.Fatalf("%s lacks the metric %s", m.Name, name)
		}
		for _, line := range lines {
			value, err := strconv.ParseFloat(line[1], 64)
			c.must(err)
			sum += value
		}
		return sum
	}
	for name, noise := range watchedMetrics {
		u.add(m.Name+": "+name, noise, metric(name))
	}
	// The file keeps the size of its peak, so a leak could fill its unused pages unseen.
	inUse := metric("klamm_coordination_database_bytes") - metric("klamm_coordination_database_unused_bytes")
	u.add(m.Name+": used bytes of etcd's database", 256<<10, inUse)
	var volume syscall.Statfs_t
	c.must(syscall.Statfs(m.Volume.Path, &volume))
	u.add(m.Name+": bytes on the volume", 32<<20, float64(volume.Blocks-volume.Bfree)*float64(volume.Bsize))
	u.add(m.Name+": files on the volume", 100, float64(volume.Files-volume.Ffree))
}

func (u usage) sampleStore(c *cluster, etcd *clientv3.Client) {
	all := c.readStore(etcd, "\x00", clientv3.WithFromKey())
	u.add("nodes in the store", 30, float64(all.Count))
}

// logStore shows which kinds of nodes the store has.
func (c *cluster) logStore(etcd *clientv3.Client) {
	kinds, numbered := map[string]int{}, regexp.MustCompile(`[\w-]{22}|\d+`)
	for _, kv := range c.readStore(etcd, "\x00", clientv3.WithFromKey()).Kvs {
		kinds[numbered.ReplaceAllString(string(kv.Key), "*")]++
	}
	maps.DeleteFunc(kinds, func(_ string, n int) bool { return n < 5 })
	c.Logf("frequent nodes in the store: %v", kinds)
}

// judge logs all series, and fails the test for those that keep growing.
func (u usage) judge(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(u)) {
		line := fmt.Sprintf("%-55s %11.0f", name, u[name].levels())
		if u[name].keepsGrowing() {
			t.Error(line, "keeps growing")
		} else {
			t.Log(line)
		}
	}
}
