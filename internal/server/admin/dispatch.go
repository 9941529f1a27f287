package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// request is a call with the arguments in its path.
type request struct {
	context.Context
	klammapi.Call
	over transport
	args map[string]string
	// noted is the audit's entry for a request with altersCluster. The handler may make it more exact.
	noted *klammapi.Change
}

// broker returns the argument {broker}.
func (r *request) broker() (cluster.BrokerID, error) {
	id, ok := coord.ParseBrokerName(r.args["broker"])
	if !ok {
		return id, &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("%q is not the id of a broker", r.args["broker"])}
	}
	return id, nil
}

// Workers returns the workers that serve a request that has arrived over Kafka's protocol. A client never gets those of
// the brokers.
func (s *Server) Workers(path string, fromBroker bool) klammapi.Workers {
	_, _, workers, _ := find(path, fromBroker)
	return workers
}

// Answer answers a request that has arrived over Kafka's protocol with an HTTP status and a body.
func (s *Server) Answer(ctx context.Context, c klammapi.Call) (status int, body []byte) {
	row, args, _, ok := find(c.Path, c.FromBroker)
	if !ok {
		return klammapi.Answer(nil, noResource(c.Path))
	}
	answer, err := s.serve(row, &request{Context: ctx, Call: c, over: kafka, args: args})
	if whole, ok := answer.(*wire.OwnResponse); ok && err == nil {
		return int(whole.Status), whole.Body
	}
	return klammapi.Answer(answer, err)
}

// find returns the row of a request that has arrived over Kafka's protocol, and the arguments in its path.
func find(path string, fromBroker bool) (_ row, args map[string]string, _ klammapi.Workers, ok bool) {
	if strings.HasPrefix(path, klammapi.QueuedChangesPath) {
		path, _, _ = strings.Cut(path, "?")
	}
	for workers, rows := range table {
		for _, row := range rows {
			if row.over&kafka == 0 || row.needs == isBroker && !fromBroker {
				continue
			}
			if args, ok := match(row.path, path); ok {
				return row, args, klammapi.Workers(workers), true
			}
		}
	}
	return row{}, nil, klammapi.SharedWorkers, false
}

func noResource(path string) error {
	return &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("this broker has no resource %q; it may be older than the client", path)}
}

// Route is a request of the web API.
type Route struct {
	Path  string // below /api/v1, as a pattern of http.ServeMux
	About string
	// Get returns the value for a call whose path matches.
	Get func(context.Context, klammapi.Call) (any, error)
}

// Routes returns the requests of the web API.
func (s *Server) Routes() (routes []Route) {
	for _, row := range requests {
		if row.over&web != 0 {
			routes = append(routes, Route{row.path, row.about, func(ctx context.Context, c klammapi.Call) (any, error) {
				args, _ := match(row.path, c.Path)
				return s.serve(row, &request{Context: ctx, Call: c, over: web, args: args})
			}})
		}
	}
	return routes
}

// serve checks the permission of a row and calls its handler.
func (s *Server) serve(row row, r *request) (any, error) {
	switch {
	case row.needs == altersCluster:
		return s.change(row, r)
	case row.needs == describesCluster && !r.SeesCluster:
		return nil, forbidden("the ACLs do not allow you to describe the cluster")
	case row.needs == describesTopic && !r.Sees(r.args["topic"]):
		return nil, forbidden("the ACLs do not allow you to describe the topic")
	}
	return row.handle(s, r)
}

func forbidden(text string) error { return &klammapi.Refusal{Status: http.StatusForbidden, Text: text} }

const needsAlter = "this needs an ACL that allows ALTER on the cluster"

// change makes a change to the cluster, and notes it or its refusal in the audit.
func (s *Server) change(row row, r *request) (any, error) {
	var args []string
	for name, value := range r.args {
		args = append(args, "{"+name+"}", value)
	}
	noted := r.change(strings.NewReplacer(args...).Replace(row.about), r.args["topic"])
	if !r.Alters() {
		noted.Refused = "it needs the right to alter the cluster"
		s.Audit.Note(noted)
		return nil, forbidden(needsAlter)
	}
	r.noted = &noted
	answer, err := row.handle(s, r)
	if err == nil {
		s.Audit.Note(noted)
	}
	return answer, err
}

// change returns an entry of the audit for the client.
func (r *request) change(what, topic string) klammapi.Change {
	return klammapi.Change{At: time.Now(), By: r.Principal, From: r.Client, Client: r.ClientID, What: what, Topic: topic}
}

// done is the answer to a change.
type done struct{}

// match compares a path with the pattern of a row, and returns its arguments. They may contain slashes, so that a
// handler can say what is wrong with such a name.
func match(pattern, path string) (args map[string]string, ok bool) {
	literal, pattern, more := strings.Cut(pattern, "{")
	if path, ok = strings.CutPrefix(path, literal); !ok || !more {
		return nil, ok && path == ""
	}
	args = map[string]string{}
	for more && ok {
		var name string
		name, pattern, _ = strings.Cut(pattern, "}")
		if literal, pattern, more = strings.Cut(pattern, "{"); more {
			args[name], path, ok = strings.Cut(path, literal)
		} else {
			args[name], ok = strings.CutSuffix(path, literal)
		}
	}
	return args, ok
}
