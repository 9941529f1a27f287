package console

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"time"

	"klamm/internal/tools/console/ownbroker"
)

// A link signs a browser in once. `klamm open` logs in with the credentials that it has anyway, and opens the link.

const (
	linkPath = "/login/link"
	linkLife = time.Minute
	maxLinks = 100
)

type links struct {
	mu    sync.Mutex
	byKey map[string]link
}

type link struct {
	session *session
	until   time.Time
}

// add returns the key of a new link, or false if there are too many.
func (l *links) add(se *session, now time.Time) (string, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, old := range l.byKey {
		if now.After(old.until) {
			old.session.client.Close()
			delete(l.byKey, key)
		}
	}
	if len(l.byKey) >= maxLinks {
		return "", false
	}
	if l.byKey == nil {
		l.byKey = map[string]link{}
	}
	key := rand.Text() + rand.Text()
	l.byKey[key] = link{se, now.Add(linkLife)}
	return key, true
}

// take returns the session of a link, which is then used up.
func (l *links) take(key string, now time.Time) *session {
	l.mu.Lock()
	defer l.mu.Unlock()
	found, ok := l.byKey[key]
	delete(l.byKey, key)
	if !ok {
		return nil
	}
	if now.After(found.until) {
		found.session.client.Close()
		return nil
	}
	return found.session
}

// makeLink checks a login like the form does, and answers with the address of a link.
func (s *Server) makeLink(w http.ResponseWriter, r *http.Request) {
	if !s.o.NeedsLogin {
		writeLink(w, "/")
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	login := Login{User: r.PostFormValue("user"), Password: r.PostFormValue("password")}
	if token := r.PostFormValue("token"); token != "" {
		login.Token = (&tokens{token: token, expires: expiryOf(token)}).get
	}
	se, err := s.logIn(ctx, r, login)
	if err == nil && login.Token != nil {
		err = se.adoptPrincipal(ctx)
	}
	if err != nil {
		s.o.Log.Info("refused a link to the console", "user", login.User, "client", r.RemoteAddr, "err", err)
		status, reason := loginFailure(err, "authentication with the broker has failed")
		http.Error(w, reason, status)
		return
	}
	key, ok := s.links.add(se, s.o.Now())
	if !ok {
		se.client.Close()
		http.Error(w, "too many links are open; try again in a minute", http.StatusServiceUnavailable)
		return
	}
	writeLink(w, linkPath+"?key="+key)
}

// adoptPrincipal names a session after its principal, and closes it if that fails. A token does not prove the name in
// the form, which would appear in the log and count for the limit of sessions.
func (se *session) adoptPrincipal(ctx context.Context) error {
	principal, err := ownbroker.Of(se.client).Principal(ctx)
	if err != nil {
		se.client.Close()
		return err
	}
	se.user = strings.TrimPrefix(principal, "User:")
	return nil
}

func writeLink(w http.ResponseWriter, path string) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"path": path}) // the client has disconnected
}

// followLink signs the browser in.
func (s *Server) followLink(w http.ResponseWriter, r *http.Request) {
	se := s.links.take(r.URL.Query().Get("key"), s.o.Now())
	if se == nil {
		s.loginPage(w, r, http.StatusForbidden, "", "This link was used already, or is older than a minute. klamm open makes a new one.")
		return
	}
	if err := s.enter(w, r, se); err != nil {
		s.loginPage(w, r, http.StatusServiceUnavailable, "", capital(err.Error())+".")
		return
	}
	http.Redirect(w, r, "/", http.StatusSeeOther)
}
