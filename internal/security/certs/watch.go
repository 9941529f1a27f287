package certs

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/klammapi"
)

// Use is a purpose for which a broker has certificates. It has either a Source, or Stores that others read.
type Use struct {
	Name     string
	Internal bool // see klammapi.Certificate
	Source   *Source
	Stores   config.TLS
	KeyFile  string // see Inspect
}

// Watch follows the certificates that a broker depends on. Its readers never wait for a file.
type Watch struct {
	Uses     func() []Use // they change with the metadata store
	Log      *slog.Logger
	Failures *background.Failures

	all    atomic.Pointer[[]klammapi.Certificate]
	read   map[string]inspection // by use and trust store
	logged map[string]time.Time  // by the text of the warning
}

// inspection is the last content of some stores that could be read.
type inspection struct {
	files []fileState
	found []klammapi.Certificate
}

var readTask = background.Task{
	Name: "reading of certificates", Effect: "New connections that need these files may fail, and so may a restart.",
}

// Certificates returns the certificates with their present state. It is safe for concurrent use, after the first Look.
func (w *Watch) Certificates() []klammapi.Certificate {
	all := slices.Clone(*w.all.Load())
	for i, c := range all {
		all[i] = c.At(time.Now())
	}
	return all
}

// Run repeats Look until ctx ends.
func (w *Watch) Run(ctx context.Context) error {
	for wait.Sleep(ctx, checkInterval) {
		w.Look()
	}
	return nil
}

// Look reads the files that have changed. It logs each certificate that is due once a day.
func (w *Watch) Look() {
	var all []klammapi.Certificate
	for _, u := range w.Uses() {
		for _, c := range w.inspect(u) {
			c.Use, c.Internal = u.Name, u.Internal
			if !slices.Contains(all, c) {
				all = append(all, c)
			}
		}
	}
	w.all.Store(&all)
	logged := map[string]time.Time{}
	for _, c := range w.Certificates() {
		last := w.logged[c.String()]
		if c.Due && time.Since(last) >= 24*time.Hour {
			last = time.Now()
			w.Log.Warn("a certificate must be renewed; see docs/guide/certificates.md", "reason", c.String())
		}
		logged[c.String()] = last
	}
	w.logged = logged
}

func (w *Watch) inspect(u Use) []klammapi.Certificate {
	if u.Source != nil {
		u.Source.Refresh()
		return u.Source.Certificates()
	}
	key, files := u.Name+u.Stores.TrustStore.Location, look(&u.Stores, u.KeyFile)
	if last, ok := w.read[key]; ok && slices.Equal(files, last.files) {
		return last.found
	}
	found, err := Inspect(&u.Stores, u.KeyFile)
	w.Failures.Note(readTask.Of(u.Name, ""), err)
	if err != nil {
		files, found = []fileState{{}}, w.read[key].found // no state equals this one, so the next look tries again
	}
	if w.read == nil {
		w.read = map[string]inspection{}
	}
	w.read[key] = inspection{files, found}
	return found
}
