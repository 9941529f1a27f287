package console

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"klamm/internal/base/lazy"
)

// site is the address of the console as browsers see it. Behind a proxy, requests do not show it: with its default
// settings, nginx even replaces the header Host.
//
// The rest of the console only knows addresses that begin at the root. site adds and removes the path.
type site struct {
	origin string // such as https://ops.example.net; "" if it is not known
	path   string // such as /kafka; "" for the root
}

// parseSite reads web.url. If that is empty, the address for an identity provider shows the same.
func parseSite(o Options) (site, error) {
	address := o.URL
	if address == "" && o.Provider != nil {
		address, _ = strings.CutSuffix(o.Provider.RedirectURL, providerReturn)
	}
	if address == "" {
		return site{}, nil
	}
	at, err := url.Parse(address)
	if err != nil {
		return site{}, fmt.Errorf("the address of the console: %w", err)
	}
	host := strings.TrimSuffix(strings.ToLower(at.Host), map[string]string{"http": ":80", "https": ":443"}[at.Scheme])
	return site{at.Scheme + "://" + host, strings.TrimSuffix(at.EscapedPath(), "/")}, nil
}

// originOf returns the scheme and the host in the address bar of the browser that sent a request.
func (s site) originOf(r *http.Request) string {
	switch {
	case s.origin != "":
		return s.origin
	case r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https":
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

// cookie returns a cookie that scripts cannot read, for a path of the console. With TLS, the browser never sends it
// without. But people may also open a broker's own address, and a browser would drop such a cookie from there.
func (s site) cookie(r *http.Request, name, path string) *http.Cookie {
	plain := strings.HasPrefix(r.Header.Get("Origin"), "http://") ||
		r.URL.Path == linkPath && r.Header.Get("Sec-Fetch-Mode") == "" // browsers send it wherever they keep such cookies
	secure := r.TLS != nil || !plain && strings.HasPrefix(s.originOf(r), "https://")
	return &http.Cookie{Name: name, Path: s.path + path, HttpOnly: true, Secure: secure}
}

// forget makes the browser drop a cookie.
func (s site) forget(w http.ResponseWriter, name, path string) {
	http.SetCookie(w, &http.Cookie{Name: name, Path: s.path + path, MaxAge: -1})
}

// sameSite refuses changes that the page of another site sends through a browser.
func (s site) sameSite(next http.Handler) http.Handler {
	protection := http.NewCrossOriginProtection()
	if s.origin != "" {
		_ = protection.AddTrustedOrigin(s.origin) // the configuration has checked it
	}
	protection.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "This is a cross-origin request, so nothing was changed. If the console is behind a proxy, set web.url on the broker to the address in your browser.", http.StatusForbidden)
	}))
	return protection.Handler(next)
}

// backTo returns the page with the form that was sent.
func (s site) backTo(r *http.Request) string {
	from, err := url.Parse(r.Referer())
	if err != nil || from.Host != r.Host && from.Scheme+"://"+from.Host != s.origin && r.Header.Get("Sec-Fetch-Site") != "same-origin" {
		return "/"
	}
	q := from.Query()
	q.Del("said")
	from.RawQuery = q.Encode()
	if inside, ok := strings.CutPrefix(from.RequestURI(), s.path+"/"); ok {
		return safeTarget("/" + inside)
	}
	return safeTarget(from.RequestURI())
}

// rootAddress matches the beginning of an attribute with an address. Text of users cannot match, because its quotation
// marks are escaped.
var rootAddress = lazy.Regexp(` (?:href|src|action|formaction|data-tail)="/`)

// links adds the path to the addresses in HTML.
func (s site) links(html []byte) []byte {
	if s.path == "" {
		return html
	}
	return rootAddress().ReplaceAllFunc(html, func(found []byte) []byte {
		return append(bytes.Clone(found[:len(found)-1]), s.path+"/"...)
	})
}

// belowPath adds the path of a site to the addresses in a response. No attribute may be split between two writes.
type belowPath struct {
	http.ResponseWriter
	site        site
	begun, html bool
}

// WriteHeader implements http.ResponseWriter.
func (w *belowPath) WriteHeader(status int) {
	h := w.Header()
	if to := h.Get("Location"); strings.HasPrefix(to, "/") {
		h.Set("Location", w.site.path+to)
	}
	if w.begun, w.html = true, strings.HasPrefix(h.Get("Content-Type"), "text/html"); w.html {
		h.Del("Content-Length")
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *belowPath) Write(b []byte) (int, error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	if !w.html {
		return w.ResponseWriter.Write(b)
	}
	if _, err := w.ResponseWriter.Write(w.site.links(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Unwrap is for http.ResponseController.
func (w *belowPath) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// unbuffered asks a proxy to pass on each part of a response at once. nginx would wait until its buffer is full.
func unbuffered(w http.ResponseWriter) { w.Header().Set("X-Accel-Buffering", "no") }
