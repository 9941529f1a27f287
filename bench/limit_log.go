//go:build linux

package main

import (
	"os"

	"golang.org/x/sys/unix"
)

// A syncedLog is the only file to which the limit appends, for all partitions and clients. Appends that arrive during
// a sync share the next one.
type syncedLog struct {
	file     *os.File
	unsynced chan *appender // an element for each append
}

// An appender is a client of a syncedLog.
type appender struct {
	log     *syncedLog
	copies  int32
	confirm func(appends int) // they are durable
}

func openSyncedLog(path string) (*syncedLog, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	return &syncedLog{file: f, unsynced: make(chan *appender, 1<<16)}, err
}

func (a *appender) append(b []byte) error {
	for range a.copies {
		if _, err := a.log.file.Write(b); err != nil {
			return err
		}
	}
	a.log.unsynced <- a
	return nil
}

func (l *syncedLog) sync() error { return unix.Fdatasync(int(l.file.Fd())) }

// confirmAfter calls sync as soon as an append waits, and then confirms those that came before the call. It returns
// when sync fails.
func (l *syncedLog) confirmAfter(sync func() error) error {
	for appends := map[*appender]int{}; ; clear(appends) {
		appends[<-l.unsynced]++
		for range len(l.unsynced) {
			appends[<-l.unsynced]++
		}
		if err := sync(); err != nil {
			return err
		}
		for a, n := range appends {
			a.confirm(n)
		}
	}
}
