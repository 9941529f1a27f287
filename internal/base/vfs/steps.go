package vfs

import "os"

// removalStep is the amount that RemoveInSteps frees at once. A cut within a huge page would zero the rest of that
// page, which a socket may still send.
const removalStep = 4 << 20

// RemoveInSteps is like FS.Remove, but frees a large file piece by piece. One unlink of a gigabyte can occupy a core
// and the disk for a second. pause is called before each step. If it returns false, the rest is freed at once.
//
// The name goes first, so no crash leaves a part of the file. A file that is open or has another name stays whole.
func RemoveInSteps(fsys FS, name string, pause func() bool) error {
	o, ok := fsys.(*OS)
	if !ok {
		return fsys.Remove(name)
	}
	info, err := o.root.Lstat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() <= removalStep {
		return o.Remove(name)
	}
	f, err := o.open(name, os.O_RDWR, 0)
	if err != nil {
		return o.Remove(name)
	}
	if err := o.root.Remove(name); err != nil {
		_ = f.Close() // nothing was written
		return o.full(err)
	}
	size := info.Size()
	for canCut := isLastUser(f); canCut && size > removalStep && pause(); {
		next := (size - 1) / removalStep * removalStep
		if o.freeing(size-next, func() error { return f.Truncate(next) }) != nil {
			break
		}
		size = next
	}
	return o.freeing(size, f.Close)
}

// freeing runs an operation that frees some bytes.
func (o *OS) freeing(bytes int64, free func() error) error {
	if o.guard == nil {
		return free()
	}
	return o.guard.Remove(func() int64 { return bytes }, free)
}
