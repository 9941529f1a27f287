package commitlog

import (
	"fmt"
	"strconv"
	"strings"

	"klamm/internal/base/vfs"
)

// abortedCountsFile stores a summary of the transaction index of each segment. It has the format of a checkpoint, with
// a line "base count:checksum" for each index. Earlier versions wrote no checksum.
//
// An index has no checksum itself, and a segment without aborted transactions has no index. So without this file a
// damaged or lost index would not be noticed, and readers of committed records would get aborted ones. Kafka ignores
// the file. If it disagrees with the indexes, they are rebuilt from the segments.
const abortedCountsFile = "txnindex-checkpoint"

// saveAbortedCounts writes the file if it is outdated. The caller holds saving.
func (l *Log) saveAbortedCounts(durably bool) error {
	n, lines := 0, []byte(nil)
	for _, s := range *l.segments.Load() {
		if summary := s.aborted.summary(); summary.count > 0 {
			n++
			lines = fmt.Appendf(lines, "%d %d:%08x\n", s.base, summary.count, summary.checksum)
		}
	}
	saved := &l.abortedCounts
	if string(lines) == saved.lines && (saved.synced || !durably || n == 0) {
		return nil
	}
	write := vfs.WriteFile
	if durably {
		write = vfs.WriteFileSync
	}
	name := l.path(abortedCountsFile)
	if err := write(l.dir.fs, name+".tmp", encodeFrame(n, lines)); err != nil {
		return err
	}
	if err := l.dir.fs.Rename(name+".tmp", name); err != nil {
		return err
	}
	l.namesDirty.Store(true)
	saved.lines, saved.synced = string(lines), durably
	return nil
}

// readAbortedCounts returns the stored summary of each segment's index. It returns none if the file does not exist.
func (ld *loader) readAbortedCounts() (map[int64]txnSummary, error) {
	l := ld.l
	if _, ok := ld.files[abortedCountsFile]; !ok {
		return nil, nil
	}
	data, err := vfs.ReadFile(l.dir.fs, l.path(abortedCountsFile))
	if err != nil {
		return nil, err
	}
	counts := map[int64]txnSummary{}
	err = decodeFrame(data, 2, func(f []string) error {
		base, err := strconv.ParseInt(f[0], 10, 64)
		if err != nil {
			return err
		}
		counts[base], err = parseTxnSummary(f[1])
		return err
	})
	if err != nil {
		l.m.log.Warn("the checkpoint of transaction indexes is damaged, writing it again", "partition", l.tp.String(), "err", err)
		l.abortedCounts.lines = "damaged"
		return nil, nil
	}
	if _, lines, ok := cutLines(string(data), 2); ok {
		l.abortedCounts.lines = lines
	}
	l.abortedCounts.synced = ld.at.clean
	return counts, nil
}

func parseTxnSummary(text string) (txnSummary, error) {
	number, hex, hasChecksum := strings.Cut(text, ":")
	count, err := strconv.ParseUint(number, 10, 63)
	var checksum uint64
	if err == nil && hasChecksum {
		checksum, err = strconv.ParseUint(hex, 16, 32)
	}
	return txnSummary{int64(count), uint32(checksum)}, err
}

// cutLines splits text after its first n lines. ok is false if it has fewer.
func cutLines(text string, n int) (head, rest string, ok bool) {
	at := 0
	for i := 0; i < len(text); i++ {
		if text[i] == '\n' {
			if at++; at == n {
				return text[:i+1], text[i+1:], true
			}
		}
	}
	return text, "", false
}
