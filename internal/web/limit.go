package web

import (
	"mime"
	"net"
	"net/http"
	"sync"
	"time"

	"klamm/internal/base/connlimit"
)

// The web address has no login, so these limits for clients are low.
const (
	// busyMax is the number of lists that are built at the same time. One may contain thousands of topics.
	busyMax = 4
	// busyPerAddressMax leaves places to others, because a client can keep one for answerTime by not reading.
	busyPerAddressMax = busyMax / 2
	// busyWait is the longest time that a request waits for one of these places.
	busyWait = 10 * time.Second
	// answerTime is the longest time that a client may take to read a response.
	answerTime = time.Minute
	// bodyTime is the longest time that a client may take to send a form.
	bodyTime = 15 * time.Second
)

// limitConnections returns a listener with at most so many connections, and a handler that ends keep-alive while many
// of them are open. So idle connections cannot keep new clients and probes out.
func limitConnections(l net.Listener, most, perAddress int, next http.Handler) (net.Listener, http.Handler) {
	limited := connlimit.New(l, most, perAddress)
	return limited, http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if limited.IsCrowded() {
			rw.Header().Set("Connection", "close")
		}
		next.ServeHTTP(rw, r)
	})
}

// perAddressOf returns the connections to web.listen that one address may have. That leaves room for browsers, which
// open six connections, and for a proxy.
func perAddressOf(connections int) int { return max(connections*5/8, 1) }

// streams counts the responses that last as long as a page is open. Behind a proxy, all pages have one address, and
// probes may have it, too. So they leave some connections to other requests.
type streams struct {
	max, perAddress int

	mu        sync.Mutex
	total     int
	byAddress map[string]int
}

func newStreams(connections int) *streams {
	return &streams{max: connections * 3 / 4, perAddress: connections / 2, byAddress: map[string]int{}}
}

// limited refuses streams beyond the limits. Such a page shows that it is not live, and tries again.
func (s *streams) limited(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		host := hostOf(r.RemoteAddr)
		if !s.enter(host) {
			rw.Header().Set("Connection", "close")
			http.Error(rw, "too many pages of the console are open; close some", http.StatusServiceUnavailable)
			return
		}
		defer s.leave(host)
		next.ServeHTTP(rw, r)
	})
}

func (s *streams) enter(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= s.max || s.byAddress[host] >= s.perAddress {
		return false
	}
	s.total++
	s.byAddress[host]++
	return true
}

func (s *streams) leave(host string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	connlimit.Uncount(s.byAddress, host)
}

// timed closes the connections of clients that do not send their bodies, or do not read their responses.
func timed(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		conn := http.NewResponseController(rw) // every connection supports deadlines
		_ = conn.SetWriteDeadline(time.Now().Add(answerTime))
		if r.ContentLength != 0 {
			_ = conn.SetReadDeadline(time.Now().Add(bodyTime))
		}
		next.ServeHTTP(rw, r)
	})
}

// untimed lifts the limit of timed for a profile, which takes as long as its client asks for.
func untimed(next http.HandlerFunc) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(rw).SetWriteDeadline(time.Time{}) // every connection supports deadlines
		next(rw, r)
	}
}

// formsOnly refuses all bodies but plain forms. Request.FormValue would store a multipart body of any size in memory
// and in temporary files, even that of a GET.
func formsOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); r.ContentLength != 0 && kind != "application/x-www-form-urlencoded" {
			http.Error(rw, "the body of a request must be application/x-www-form-urlencoded", http.StatusUnsupportedMediaType)
			return
		}
		next.ServeHTTP(rw, r)
	})
}
