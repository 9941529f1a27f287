package volume

import (
	"math"
	"time"

	"klamm/internal/base/vfs"
)

// Class is the priority of a write. As a volume fills, it refuses the classes in the order of their values.
type Class int

// The classes. Small files such as checkpoints have none, and are never refused.
const (
	Copy     Class = iota // records of a replica that moves to the volume
	Produce               // new records
	Upkeep                // records that a leader has accepted, and the output of compaction
	Internal              // committed offsets, and the state and the markers of transactions
	classes
)

// Settings are the operator's part of the policy.
type Settings struct {
	// Floor is the free space below which a volume is full. If it is negative, it follows from the volume's size.
	Floor int64
	// TrashPercent is the use from which the trash gives way, even if no write needs the space.
	TrashPercent float64
	// HangTimeout is the time without a completed write after which a volume hangs; 0 for never.
	HangTimeout time.Duration
}

// Facts are what is known about a volume's space.
type Facts struct {
	vfs.Usage // Total is not positive if the size is unknown
	Contents
	// Speculative is the part of Usable that df counts as used; see vfs.Speculative.
	Speculative int64
	// Pending is the space of removed files that does not show in Usable yet.
	Pending int64
	// Written is the number of bytes that the volume has admitted in the last few seconds.
	Written int64
	// Withheld is set if a purge has freed nothing, as under a snapshot, and no space has returned since.
	Withheld bool

	Reserve int64 // the present size of the reserve file
	// Refused is set if a write has found no space, and the reserve is not complete again. df does not show quotas.
	Refused bool
	WasFull bool // by the last verdict
}

// Contents are the bytes that the broker has on a volume.
type Contents struct {
	Logs  int64
	Trash int64 // of deleted topics, which can be reclaimed
}

// Available returns the bytes that the broker can still write.
func (f Facts) Available() int64 { return f.Usable + f.Reserve }

// reported returns the space as df shows it, for those that allocate instead of writing.
func (f Facts) reported() vfs.Usage {
	f.Usable -= f.Speculative
	return f.Usage
}

// Verdict is what follows from the facts. Room and Full go by the space that is free now. Short, Shortfall and the
// figures of the trash cost records, so for them the pending space is free already.
type Verdict struct {
	Floor int64
	Room  [classes]int64 // the bytes that each class may write
	// Full is set if Produce has no room.
	Full bool
	// Short is set near the floor. Deleted files and expired segments are then removed without the usual delays.
	Short bool
	// Crowded is set if the verdict depends on the Contents, or soon may.
	Crowded bool
	// TrashExcess is the number of bytes that the trash has to free. It may keep TrashSpared bytes in any case.
	TrashExcess, TrashSpared int64
	// Shortfall is the space that has to be freed before the trash may have any size.
	Shortfall int64
}

// Unlimited is the room on a volume of an unknown size.
const Unlimited = math.MaxInt64 / 4

const (
	mib = 1 << 20
	// inodeFloor leaves enough inodes for checkpoints, and for the segments that retention starts.
	inodeFloor = 1000
	// trifle is a size of the trash that does not even help a full volume.
	trifle = mib / 4
)

// reserveSize returns the size of the complete reserve file.
func reserveSize(u vfs.Usage) int64 { return max(min(32*mib, u.Capacity()/8)&^(block-1), block) }

// Judge is the policy for a volume's space.
func Judge(f Facts, s Settings) Verdict {
	now := judgeUsable(f, s)
	f.Usable, f.Refused = f.Usable+f.Pending, f.Refused && f.Pending == 0
	v := judgeUsable(f, s)
	v.Room, v.Full, v.Crowded = now.Room, now.Full, now.Crowded
	if f.Withheld {
		v.TrashExcess = 0
	}
	return v
}

func judgeUsable(f Facts, s Settings) Verdict {
	if f.Total <= 0 {
		return Verdict{Room: [classes]int64{Unlimited, Unlimited, Unlimited, Unlimited}}
	}
	size, reserve := f.Capacity(), reserveSize(f.Usage)
	v := Verdict{Floor: min(s.Floor, size)}
	if s.Floor < 0 {
		v.Floor = min(max(size/50, 32*mib), 512*mib, size/16)
	}
	free := f.Available() - reserve // the reserve is the first to get space back
	step := min(max(v.Floor, reserve/2), 512*mib)
	near, inodes := v.Floor+step, min(inodeFloor, f.Inodes/16)
	fewInodes := f.FreeInodes < 2*inodes

	v.Full = free <= v.Floor || f.FreeInodes < inodes || f.Refused
	if f.WasFull { // without a distance, replicas would leave and join ISRs with every batch
		v.Full = v.Full || free <= v.Floor+step/4 || f.FreeInodes < inodes+inodes/4
	}
	v.Short = v.Full || free < near || fewInodes
	v.Room[Internal] = max(f.Available()-reserve/3, 0)
	if f.FreeInodes >= inodes/2 {
		v.Room[Upkeep] = max(f.Available()-reserve*2/3, 0)
	}
	if !v.Full {
		v.Room[Produce] = free - v.Floor
	}
	if !v.Short { // a tenth of what the broker can use stays free; the files of other programs do not count
		v.Room[Copy] = max(free-max(near, min(f.Logs+f.Trash+free, size)/10), 0)
	}

	aboveLimit := int64(float64(size)*(1-s.TrashPercent/100)) - f.Usable
	// A purge is final, so the trash waits until the volume is short. But fast producers would get from there to the
	// floor before a purge has freed anything. They get a lead, whose limit keeps a burst from emptying the trash.
	lead := min(f.Written, size/50)
	v.Shortfall = max(aboveLimit, near-free, v.Floor+lead-free, 0)
	if v.Short {
		v.Shortfall = max(v.Shortfall, 1)
	}
	if aboveLimit <= 0 && !fewInodes {
		v.TrashSpared = trifle
	}
	v.TrashExcess = max(min(v.Shortfall, f.Trash-v.TrashSpared), 0)
	v.Crowded = v.Shortfall > 0 || free < max(size/4, 512*mib)
	return v
}

// Threatens reports whether the trash gives way now, or will after the volume has lost another twentieth of its size
// or half of its free space, whichever is less.
func Threatens(f Facts, s Settings) bool {
	f.Usable -= min(f.Capacity()/20, f.Usable/2)
	return Judge(f, s).TrashExcess > 0
}

// TrashRoom returns the bytes that can be copied into the trash before any of the trash has to give way.
func TrashRoom(f Facts, s Settings) int64 {
	return roomBesideTrash(f, s, func(after *Facts, n int64) { after.Trash += n })
}

// LogRoom returns the bytes that can be copied into logs before any of the trash has to give way.
func LogRoom(f Facts, s Settings) int64 {
	return roomBesideTrash(f, s, func(after *Facts, n int64) { after.Logs += n })
}

func roomBesideTrash(f Facts, s Settings, add func(after *Facts, n int64)) int64 {
	low, high := int64(0), Judge(f, s).Room[Copy]
	for low < high {
		n, after := high-(high-low)/2, f
		after.Usable -= n
		add(&after, n)
		if judgeUsable(after, s).TrashExcess == 0 {
			low = n
		} else {
			high = n - 1
		}
	}
	return low
}
