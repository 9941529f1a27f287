package commitlog

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// Log dirs of Kafka may have messages of magic 0 and 1: from before version 0.11, or because log.message.format.version
// was not raised after an upgrade. The broker converts such logs when it loads them. (Kafka 4.0 does not read them any
// more, and earlier releases convert them for each client.)

// errOldMessages is returned by load if the log has messages of magic 0 or 1.
var errOldMessages = errors.New("the log has messages of the format before Kafka 0.11")

// findOldMessages returns errOldMessages if the log begins with such a message. It only looks if the log dir comes from
// another program. Recovery finds the others.
func (ld *loader) findOldMessages() error {
	if ld.l.dir.register.isWhole() {
		return nil
	}
	for _, name := range ld.segmentFiles() {
		if ld.files[name] == 0 {
			continue
		}
		f, err := ld.l.dir.fs.OpenFile(ld.l.path(name), os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		old, err := hasOldMessage(f, 0, ld.files[name])
		_ = f.Close() // opened for reading
		if old {
			err = errOldMessages
		}
		return err
	}
	return nil
}

func (ld *loader) segmentFiles() (names []string) {
	for name := range ld.files {
		if _, suffix, ok := logfile.ParseName(name); ok && suffix == logfile.LogSuffix {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// hasOldMessage reports whether there is a complete message of magic 0 or 1 at a position of a file. The magic alone is
// no proof: a power cut can leave zeros.
func hasOldMessage(f vfs.File, pos, size int64) (bool, error) {
	var head [record.HeaderSize]byte
	n, err := readFull(f, head[:min(int64(len(head)), size-pos)], pos)
	if err != nil {
		return false, err
	}
	want := record.OldMessageSize(head[:n])
	if want == 0 || int64(want) > size-pos {
		return false, nil
	}
	b := make([]byte, want)
	n, err = readFull(f, b, pos)
	return record.IsOldMessage(b[:n]), err
}

// convertOldMessages replaces the segments by ones with the same records in the present format. A crash leaves some of
// them converted.
func convertOldMessages(l *Log) error {
	l.release()
	l.producers, l.epochs.entries = producerState{log: l}, nil // load reads them again
	ld := &loader{l: l}
	if err := ld.list(); err != nil {
		return err
	}
	names := ld.segmentFiles()
	for _, name := range names {
		if err := ld.convertSegment(name); err != nil {
			return fmt.Errorf("convert %s/%s to the present message format: %w", l.dir.path, l.path(name), err)
		}
	}
	l.m.log.Warn("converted a log from the message format before Kafka 0.11", "partition", l.tp.String(), "dir", l.dir.path, "segments", len(names))
	return nil
}

func (ld *loader) convertSegment(name string) error {
	l := ld.l
	in, err := l.dir.fs.OpenFile(l.path(name), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // opened for reading
	tmp := l.path(name) + ".tmp"      // removed by the next start if this one ends before the rename
	out, err := l.dir.fs.OpenFile(tmp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, vfs.FilePerm)
	if err != nil {
		return err
	}
	changed, err := convertFile(in, out, ld.files[name])
	if err == nil && changed {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err != nil || !changed {
		return errors.Join(err, removeIfThere(l.dir.fs.Remove(tmp)))
	}
	offset, _, _ := logfile.ParseName(name)
	for _, kind := range []string{logfile.IndexSuffix, logfile.TimeIndexSuffix} { // first, because they would contradict the new file
		if err := removeIfThere(l.dir.fs.Remove(l.path(logfile.Name(offset, kind)))); err != nil {
			return err
		}
	}
	if err := l.dir.fs.SyncDir(*l.name.Load()); err != nil {
		return err
	}
	if err := l.dir.fs.Rename(tmp, l.path(name)); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}

// convertFile copies a segment and converts its old messages. It copies everything from the first unreadable bytes on
// unchanged. changed is false if there are no old messages.
func convertFile(in, out vfs.File, size int64) (changed bool, err error) {
	buf := make([]byte, copyBuffer)
	readable := true
	for pos, at := int64(0), int64(0); pos < size; {
		n, err := readFull(in, buf[:min(int64(len(buf)), size-pos)], pos)
		if err != nil {
			return false, err
		}
		piece, used := buf[:n], n
		if readable {
			var converted bool
			if piece, used, converted, err = convertPiece(buf[:n]); err != nil {
				return false, err
			}
			changed = changed || converted
		}
		if used == 0 {
			if want := frameSize(buf[:n]); want > len(buf) && int64(want) <= size-pos {
				buf = make([]byte, want)
			} else {
				readable = false
			}
			continue
		}
		if _, err := out.WriteAt(piece, at); err != nil {
			return false, err
		}
		pos, at = pos+int64(used), at+int64(len(piece))
	}
	return changed, nil
}

// convertPiece converts the complete messages and copies the complete batches at the start of b. used is their size.
func convertPiece(b []byte) (out []byte, used int, changed bool, err error) {
	for used < len(b) {
		batches, n, err := record.ConvertMessages(b[used:])
		if err != nil {
			return nil, 0, false, err
		}
		if n == 0 {
			n = frameSize(b[used:])
			if n == 0 || n > len(b)-used || record.OldMessageSize(b[used:]) > 0 {
				break
			}
			batches = b[used : used+n]
		} else {
			changed = true
		}
		out, used = append(out, batches...), used+n
	}
	return out, used, changed, nil
}

// frameSize returns the size of the message or batch at the start of b according to its header, or 0.
func frameSize(b []byte) int {
	if h, err := record.ParseHeader(b); err == nil {
		return h.Size()
	}
	return record.OldMessageSize(b)
}
