package wire

import "time"

// rateWindow is the length of each of the two windows of a rate (Kafka: metrics.sample.window.ms).
const rateWindow = 30 * time.Second

// eventRate measures the events of the present and the previous window. Times count from the creation of the server.
type eventRate struct {
	window      time.Duration // start of the present one
	now, before int
}

func (r *eventRate) advance(at time.Duration) {
	switch window := at.Truncate(rateWindow); window {
	case r.window:
	case r.window + rateWindow:
		*r = eventRate{window: window, before: r.now}
	default:
		*r = eventRate{window: window}
	}
}

func (r *eventRate) add(at time.Duration) {
	r.advance(at)
	r.now++
}

func (r *eventRate) perSecond(at time.Duration) float64 {
	r.advance(at)
	return float64(r.before+r.now) / (rateWindow + at - r.window).Seconds()
}

// turnover measures how often the connections of a listener are opened and closed.
type turnover struct{ opened, closed eventRate }

// ConnectionRates are connections a second, in the last 30 to 60 seconds.
type ConnectionRates struct{ Opened, Closed float64 }

// ConnectionRates returns the rates of each listener, by name.
func (s *Server) ConnectionRates() map[string]ConnectionRates {
	s.mu.Lock()
	defer s.mu.Unlock()
	out, at := map[string]ConnectionRates{}, time.Since(s.created)
	for l, t := range s.mu.turnover {
		out[l.Name] = ConnectionRates{t.opened.perSecond(at), t.closed.perSecond(at)}
	}
	return out
}

// Software is the software of clients on a listener, see Conn.ClientSoftware.
type Software struct{ Listener, Name, Version string }

// ConnectionsBySoftware counts the open connections. The software of a client is unknown until it has logged in, so
// that strangers cannot choose names.
func (s *Server) ConnectionsBySoftware() map[Software]int {
	out := map[Software]int{}
	for _, c := range s.Connections() {
		software := Software{c.listener.Name, unknownSoftware, unknownSoftware}
		if c.loggedIn() {
			software.Name, software.Version = c.ClientSoftware()
		}
		out[software]++
	}
	return out
}
