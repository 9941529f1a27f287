package assign

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// application returns members with some threads for each process, and subtopologies with state.
func application(members, threads, standbys int, tasks ...int32) *Application {
	app := &Application{Standbys: standbys}
	for _, n := range tasks {
		app.Subtopologies = append(app.Subtopologies, Subtopology{n, true})
	}
	for i := range members {
		app.Members = append(app.Members, Thread{Process: fmt.Sprint(i / threads)})
	}
	return app
}

func (app *Application) take(shares []Tasks) {
	for i, share := range shares {
		app.Members[i].Current = share
	}
}

func checkTasks(app *Application, shares []Tasks) error {
	type directory struct {
		process string
		Task
	}
	active, standbys, used, processes := map[Task]int{}, map[Task]int{}, map[directory]bool{}, map[string]bool{}
	var loads []int
	for i, share := range shares {
		process := app.Members[i].Process
		loads, processes[process] = append(loads, len(share.Active)), true
		for n, t := range slices.Concat(share.Active, share.Standby) {
			if used[directory{process, t}] {
				return fmt.Errorf("process %s has %v twice", process, t)
			}
			used[directory{process, t}] = true
			if n < len(share.Active) {
				active[t]++
			} else {
				standbys[t]++
			}
		}
	}
	for i, s := range app.Subtopologies {
		want := 0
		if s.HasState {
			want = min(app.Standbys, len(processes)-1)
		}
		for p := range s.Tasks {
			if t := (Task{i, p}); active[t] != 1 || standbys[t] != want {
				return fmt.Errorf("%v is active %d times, with %d standbys", t, active[t], standbys[t])
			}
			delete(active, Task{i, p})
		}
	}
	if len(active) > 0 || slices.Max(loads) > slices.Min(loads)+1 {
		return fmt.Errorf("the members run %v tasks, among them the unknown %v", loads, active)
	}
	return nil
}

func TestStickyIsCompleteBalancedAndStable(t *testing.T) {
	for seed := range uint64(2000) {
		rnd := rand.New(rand.NewPCG(seed, 4))
		app := &Application{Standbys: rnd.IntN(3)}
		for range rnd.IntN(4) {
			app.Subtopologies = append(app.Subtopologies, Subtopology{rnd.Int32N(20), rnd.IntN(3) > 0})
		}
		anyTask := func() Task { return Task{rnd.IntN(5) - 1, rnd.Int32N(22) - 1} }
		for range 1 + rnd.IntN(12) {
			m := Thread{Process: fmt.Sprint(rnd.IntN(5))}
			for range rnd.IntN(8) {
				m.Current = Tasks{append(m.Current.Active, anyTask()), append(m.Current.Standby, anyTask())}
				m.Offsets = append(m.Offsets, TaskOffset{anyTask(), rnd.Int64N(9)})
			}
			app.Members = append(app.Members, m)
		}
		shares := Sticky(app)
		if err := checkTasks(app, shares); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		app.take(shares)
		if again := Sticky(app); !reflect.DeepEqual(again, shares) {
			t.Fatalf("seed %d: %v becomes %v", seed, shares, again)
		}
	}
}

func TestTheStandbysOfALostProcessBecomeActive(t *testing.T) {
	app := application(3, 1, 1, 12)
	before := Sticky(app)
	app.take(before)
	app.Members = app.Members[:2]
	for i, share := range Sticky(app) {
		for _, task := range share.Active {
			if !slices.Contains(slices.Concat(before[i].Active, before[i].Standby), task) {
				t.Errorf("member %d has no state of %v: %v", i, task, before)
			}
		}
	}
}

func TestReportedOffsetsKeepTheStateInPlaceAfterARestart(t *testing.T) {
	app := application(4, 2, 0, 4)
	app.Members[0].Offsets = []TaskOffset{{Task{0, 2}, 9}, {Task{0, 3}, 9}, {Task{0, 0}, 1}}
	app.Members[3].Offsets = []TaskOffset{{Task{0, 0}, 9}, {Task{0, 1}, 9}}
	if got := fmt.Sprint(Sticky(app)); got != "[{[{0 2}] []} {[{0 3}] []} {[{0 0}] []} {[{0 1}] []}]" {
		t.Error(got)
	}
}

func BenchmarkAssignTasks(b *testing.B) {
	for _, size := range []struct{ tasks, members int }{{1000, 100}, {50_000, 1000}} {
		b.Run(fmt.Sprintf("%d tasks and %d members", size.tasks, size.members), func(b *testing.B) {
			app := application(size.members-1, 4, 2, slices.Repeat([]int32{int32(size.tasks / 10)}, 10)...)
			app.take(Sticky(app))
			app.Members = append(app.Members, Thread{Process: "new"})
			for b.Loop() {
				Sticky(app)
			}
		})
	}
}
