package console

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"klamm/internal/tools/ops"
)

// refreshEvery is the interval at which an open page is updated. It is longer if rendering the page takes long.
const (
	refreshEvery = 2 * time.Second
	refreshShare = 100 // an open page takes at most this part of the time for rendering
	// refreshLatest limits the pause. A page that waits for a silent broker would otherwise pause for minutes.
	refreshLatest = 10 * time.Second
)

// refreshPause returns the pause after a version of a page whose rendering took some time.
func refreshPause(took time.Duration) time.Duration {
	return min(max(refreshEvery, refreshShare*took), refreshLatest)
}

// live sends the main part of a page, and then the lines that change. Nothing is queued, so a browser that reads slowly
// gets the newest version next.
func (s *Server) live(w http.ResponseWriter, r *http.Request) {
	se := s.sessions.of(r)
	at, err := url.Parse(r.URL.Query().Get("page"))
	if se == nil || err != nil {
		http.Error(w, "sign in again", http.StatusForbidden)
		return
	}
	v, path, ok := s.find(at)
	if !ok {
		http.NotFound(w, r)
		return
	}
	asked := request{session: se, visitor: visitorOf(se, r), url: at, path: path, stars: starsOf(r)}
	key := at.RequestURI() + " " + strings.Join(asked.stars, " ")
	shared := se.live.open(key)
	defer se.live.close(key)
	events := newEvents(w, r)
	defer events.close()
	kept := se.newMeter()
	defer kept.Close()
	var last []string
	for pause := refreshEvery; ; {
		select {
		case <-r.Context().Done():
			return
		case <-s.sessions.done:
			return
		case <-time.After(pause):
		}
		if s.sessions.of(r) != se { // it has expired, or the person has signed out
			return
		}
		now, err := shared.get(func() ([]byte, error) { return s.mainPart(r.Context(), v, asked) })
		if err == nil {
			err = cover(r.Context(), kept, now.size(), liveCopies)
		}
		if err != nil {
			if r.Context().Err() == nil && !ops.LacksMemory(err) { // the browser connects again
				s.o.Log.Error("cannot render a page of the console", "page", at.Path, "err", err)
			}
			return
		}
		pause = refreshPause(now.took)
		if now.failed != nil { // the browser keeps its page, and says why that is not current
			if events.send("failed", now.failed.Title+"\n"+now.failed.Text) != nil {
				return
			}
			continue
		}
		if events.send(changed(last, now.lines)) != nil {
			return
		}
		last = now.lines
	}
}

// changed returns the event that brings a browser from one version of a page to the next: "lines" with the number and
// the text of each changed line, or "main" with all of them. An empty "main" means that nothing has changed.
func changed(from, to []string) (event, text string) {
	if len(from) != len(to) {
		return "main", strings.Join(to, "\n")
	}
	var out strings.Builder
	for i, line := range to {
		if line != from[i] {
			if out.Len() > 0 {
				out.WriteByte('\n')
			}
			out.WriteString(strconv.Itoa(i))
			out.WriteByte(' ')
			out.WriteString(line)
		}
	}
	if out.Len() == 0 {
		return "main", ""
	}
	return "lines", out.String()
}

// errorPage is the error of a version that would only show a failure.
type errorPage struct{ *failed }

func (e errorPage) Error() string { return e.Title }

// mainPart renders a page without its frame, or returns an errorPage.
func (s *Server) mainPart(ctx context.Context, v view, asked request) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	asked.parts = new(parts)
	f := s.newFrame(v, asked)
	defer f.release()
	s.fill(limited, v, asked, f)
	if ctx.Err() != nil { // the window was closed, so the data is not complete
		return nil, ctx.Err()
	}
	out := newPageBuffer(ctx, asked.session)
	defer out.close()
	main, err := out.renderOrRefuse(v.template, "main", f)
	if err == nil && f.Failed != nil {
		return nil, errorPage{f.Failed}
	}
	return bytes.Clone(s.site.links(main)), err
}

// livePages has the open pages of a session by address. Windows with the same page share the work.
type livePages struct {
	mu     sync.Mutex
	byPath map[string]*livePage
}

// livePage is the newest version of a page.
type livePage struct {
	windows int // guarded by livePages.mu

	mu  sync.Mutex
	at  time.Time
	now liveVersion
}

type liveVersion struct {
	lines  []string
	failed *failed       // instead of the lines
	took   time.Duration // for rendering
}

// liveCopies is the number of copies of its page that a window needs: two versions, and the event between them.
const liveCopies = 4

func (v liveVersion) size() (n int) {
	for _, line := range v.lines {
		n += len(line)
	}
	return n
}

func (l *livePages) open(path string) *livePage {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byPath == nil {
		l.byPath = map[string]*livePage{}
	}
	if l.byPath[path] == nil {
		l.byPath[path] = &livePage{}
	}
	l.byPath[path].windows++
	return l.byPath[path]
}

func (l *livePages) close(path string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.byPath[path]; p.windows > 1 {
		p.windows--
	} else {
		delete(l.byPath, path)
	}
}

// get returns the present version. It renders a new one if the last one is older than half an interval.
func (p *livePage) get(render func() ([]byte, error)) (liveVersion, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.at.IsZero() && time.Since(p.at) < refreshPause(p.now.took)/2 {
		return p.now, nil
	}
	began := time.Now()
	main, err := render()
	page, isPage := errors.AsType[errorPage](err)
	if err != nil && !isPage {
		return liveVersion{}, err
	}
	lines := strings.Split(lineEnds.Replace(string(main)), "\n")
	p.at, p.now = time.Now(), liveVersion{lines: lines, failed: page.failed, took: time.Since(began)}
	return p.now, nil
}

// find returns the view that serves an address.
func (s *Server) find(at *url.URL) (view, func(string) string, bool) {
	probe := &http.Request{Method: http.MethodGet, URL: at, Host: "console"}
	_, pattern := s.mux.Handler(probe)
	path := strings.TrimPrefix(pattern, "GET ")
	v, ok := views[path]
	values := map[string]string{}
	have, want := strings.Split(at.EscapedPath(), "/"), strings.Split(path, "/")
	for i, part := range want {
		if name, isName := strings.CutPrefix(part, "{"); isName && i < len(have) {
			values[strings.TrimSuffix(name, "}")], _ = url.PathUnescape(have[i]) // the mux has decoded it, too
		}
	}
	return v, func(name string) string { return values[name] }, ok
}
