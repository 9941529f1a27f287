package journal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

const start = "a start"

// owner counts its entries, whose End is their number.
type owner struct {
	dir           string
	added, synced int64
	err           error
}

func (o *owner) Sync() error {
	if o.err == nil {
		o.synced = o.added
	}
	return o.err
}

func open(fsys vfs.FS, fileMax int64) *Journal {
	return New(Options{FS: fsys, Start: start, FileMax: fileMax, Admit: func(int) bool { return true }, Full: func() {}})
}

func textOf(dir string, n int64, size int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "<%s %d>", dir, n), size)[:size]
}

// commit writes a round with an entry of each owner.
func commit(j *Journal, size int, owners ...*owner) error {
	r := j.Begin()
	var err error
	for _, o := range owners {
		o.added++
		err = errors.Join(err, r.Add(o, Entry{Dir: o.dir, Size: size, End: o.added}, bytes.NewReader(textOf(o.dir, o.added, size))))
	}
	if failed := r.Commit(); failed != nil {
		return failed
	}
	return err
}

func retire(j *Journal, o *owner) error {
	r := j.Begin()
	r.Retire(o, o.dir)
	return r.Commit()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// live returns the numbers of the live entries, after it has compared their bytes.
func live(t *testing.T, fsys vfs.FS, start string) (numbers map[string][]int64, damaged int) {
	t.Helper()
	files, err := OpenFiles(fsys)
	check(t, err)
	defer files.Close()
	entries, damaged, err := files.Live(start)
	check(t, err)
	numbers = map[string][]int64{}
	for dir, list := range entries {
		for _, e := range list {
			got, err := e.Bytes(nil)
			if check(t, err); !bytes.Equal(got, textOf(dir, e.End, e.Size)) {
				t.Fatalf("entry %d of %s has the bytes %q", e.End, dir, got)
			}
			numbers[dir] = append(numbers[dir], e.End)
		}
	}
	return numbers, damaged
}

func wantLive(t *testing.T, fsys vfs.FS, start, want string) {
	t.Helper()
	if numbers, damaged := live(t, fsys, start); fmt.Sprint(numbers, damaged) != want {
		t.Errorf("the entries and the damaged places are %v %d, want %s", numbers, damaged, want)
	}
}

func filesOf(t *testing.T, fsys vfs.FS) (names []string, content string) {
	t.Helper()
	entries, err := fsys.ReadDir(".")
	check(t, err)
	for _, e := range entries {
		data, err := vfs.ReadFile(fsys, e.Name())
		check(t, err)
		names, content = append(names, e.Name()), content+string(data)
	}
	return names, content
}

// The power fails before each operation on a file, while the journal is overwritten many times.
func TestAPowerCutLeavesEachEntryThatIsNeededAndNoneThatIsRetired(t *testing.T) {
	for seed := range uint64(30) {
		random, disk := rand.New(rand.NewPCG(seed, 0)), vfs.NewMem()
		owners := []*owner{{dir: "a-0"}, {dir: "a-1"}, {dir: "b-0"}}
		committed, retired := map[*owner]int64{}, map[*owner]int64{}
		j := open(vfs.NewFault(disk, func(op vfs.Op) error {
			numbers, damaged := live(t, disk.CrashClone(random.Uint64()), start)
			for _, o := range owners {
				found := numbers[o.dir]
				if damaged > 0 || !slices.IsSorted(found) || len(found) > 0 && found[0] <= retired[o] {
					t.Fatalf("seed %d, before %+v: %d damaged places; %+v has %v, and has retired up to %d",
						seed, op, damaged, *o, found, retired[o])
				}
				for n := o.synced + 1; n <= committed[o]; n++ {
					if !slices.Contains(found, n) {
						t.Fatalf("seed %d, before %+v: %+v has %v, and lacks %d", seed, op, *o, found, n)
					}
				}
			}
			return nil
		}), 4<<10)
		for range 80 {
			switch o := owners[random.IntN(len(owners))]; random.IntN(16) {
			case 0:
				check(t, j.Erase(j.Mark()))
			case 1, 2, 3, 4:
				check(t, j.Checkpoint())
			case 5, 6:
				check(t, o.Sync())
				if err := retire(j, o); err != ErrNoRoom {
					check(t, err)
					retired[o] = o.added
				}
			default:
				some := owners[:1+random.IntN(len(owners))]
				err := commit(j, 1+random.IntN(900), some...)
				for _, o := range some {
					if err == ErrNoRoom {
						check(t, o.Sync())
					} else {
						check(t, err)
					}
					committed[o] = o.added
				}
			}
		}
	}
}

func TestDamageOnlyCostsItsRound(t *testing.T) {
	disk := vfs.NewMem()
	j, a, b := open(disk, DefaultFileMax), &owner{dir: "a-0"}, &owner{dir: "b-0"}
	check(t, errors.Join(commit(j, 100, a), commit(j, 100, a, b), commit(j, 100, b)))
	for _, at := range []int64{0, 4, 12, 20, roundHeaderSize, 200} {
		damaged := disk.Clone()
		f, err := damaged.OpenFile(logfile.JournalName(1), os.O_RDWR, 0)
		check(t, err)
		_, err = f.WriteAt([]byte("xx"), alignment+at)
		check(t, err)
		wantLive(t, damaged, start, "map[a-0:[1] b-0:[2]] 1")
	}
}

func TestDamageAtTheEndOfTheOlderFileIsNoticed(t *testing.T) {
	disk := vfs.NewMem()
	j, a := open(disk, 2*alignment), &owner{dir: "a-0"}
	check(t, errors.Join(commit(j, 100, a), commit(j, 100, a), commit(j, 100, a)))
	f, err := disk.OpenFile(logfile.JournalName(1), os.O_RDWR, 0)
	check(t, err)
	check(t, f.Truncate(alignment))
	wantLive(t, disk, start, "map[a-0:[1 3]] 1")
}

func TestOneRoundRetiresAllPartitionsOfALargeTopic(t *testing.T) {
	disk := vfs.NewMem()
	j, owners := open(disk, DefaultFileMax), make([]*owner, 20_000)
	for i := range owners {
		owners[i] = &owner{dir: fmt.Sprint(strings.Repeat("t", 200), "-", i)}
	}
	for some := range slices.Chunk(owners, 5000) {
		check(t, commit(j, 1, some...))
	}
	r := j.Begin()
	for _, o := range owners[1:] {
		r.Retire(o, o.dir)
	}
	check(t, r.Commit())
	if numbers, damaged := live(t, disk, start); len(numbers) != 1 || damaged > 0 {
		t.Errorf("%d partitions have entries, and %d places are damaged", len(numbers), damaged)
	}
}

func TestTheEntriesOfAnotherStartAreIgnored(t *testing.T) {
	disk := vfs.NewMem()
	check(t, commit(open(disk, DefaultFileMax), 100, &owner{dir: "a-0"}))
	wantLive(t, disk, "another start", "map[] 0")
	wantLive(t, disk, start, "map[a-0:[1]] 0")
	wantLive(t, disk, "", "map[a-0:[1]] 0")
}

func TestAFullJournalWaitsForItsCheckpoint(t *testing.T) {
	disk, asked := vfs.NewMem(), 0
	j, a := open(disk, alignment), &owner{dir: "a-0"}
	j.o.Full = func() { asked++ }
	check(t, errors.Join(commit(j, 100, a), commit(j, 100, a)))
	if err := commit(j, 100, a); err != ErrNoRoom || asked != 1 {
		t.Fatalf("the third round: %v, after %d calls for a checkpoint", err, asked)
	}
	a.err = syscall.EIO
	if err := j.Checkpoint(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("a checkpoint without a sync: %v", err)
	}
	wantLive(t, disk.SyncedClone(), start, "map[a-0:[1 2]] 0")
	a.err = nil
	check(t, errors.Join(j.Checkpoint(), commit(j, 100, a)))
	wantLive(t, disk.SyncedClone(), start, "map[a-0:[2 4]] 0")
	if names, _ := filesOf(t, disk); len(names) != 2 {
		t.Errorf("the files are %v", names)
	}
}

func TestEraseLeavesNoEarlierByte(t *testing.T) {
	for rounds := 1; rounds < 12; rounds++ {
		disk := vfs.NewMem()
		j, a, b := open(disk, 3*alignment), &owner{dir: "secret-0"}, &owner{dir: "b-0"}
		for range rounds {
			check(t, errors.Join(commit(j, 100, a), j.Checkpoint()))
		}
		mark := j.Mark()
		check(t, errors.Join(commit(j, 10, b), j.Erase(mark), commit(j, 10, b), j.Erase(mark)))
		if _, content := filesOf(t, disk); strings.Contains(content, "secret") || a.synced != a.added {
			t.Errorf("after %d rounds, the journal keeps bytes of %+v", rounds, *a)
		}
		wantLive(t, disk, start, "map[b-0:[2]] 0")
	}
}

func TestOnlyAnErrorOfTheDiskEndsTheJournal(t *testing.T) {
	for _, c := range []struct {
		kind        vfs.OpKind
		err         error
		first, next error
	}{
		{vfs.OpCreate, syscall.EMFILE, ErrNoRoom, nil},
		{vfs.OpCreate, syscall.ENOSPC, ErrNoRoom, nil},
		{vfs.OpSyncDir, syscall.EMFILE, ErrNoRoom, nil},
		{vfs.OpWrite, syscall.ENOSPC, ErrNoRoom, nil},
		{vfs.OpWrite, syscall.EIO, syscall.EIO, syscall.EIO},
		{vfs.OpSync, syscall.ENOSPC, syscall.ENOSPC, syscall.ENOSPC},
		{vfs.OpSync, syscall.EIO, syscall.EIO, syscall.EIO},
	} {
		fails := true
		j, a := open(vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
			if fails && op.Kind == c.kind {
				return c.err
			}
			return nil
		}), DefaultFileMax), &owner{dir: "a-0"}
		first := commit(j, 100, a)
		fails = false
		if next := commit(j, 100, a); !errors.Is(first, c.first) || !errors.Is(next, c.next) {
			t.Errorf("%v in a %v: the round returns %v, and the next one %v", c.err, c.kind, first, next)
		}
	}
}
