package console

import (
	"cmp"
	"context"
	"fmt"
	"html/template"
	"net/http"
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
)

// hit is a result of the search.
type hit struct{ name, kind, address string }

var pageHits = []hit{{"Overview", "page", "/"}, {"Brokers", "page", "/brokers"}, {"Topics", "page", "/topics"}, {"Consumer groups", "page", "/groups"}, {"Deletions & undo", "page", "/deletions"},
	{"State machines and transitions", "page", transitionsPath}, {"Rules for topics", "page", topicRulesPath},
	{"Controller", "page", "/controller"}, {"Reassignments", "page", "/moves"}, {"Users, ACLs, quotas", "page", "/access"}, {"Audit log", "page", "/audit"}, {"New topic", "action", "/topics/new"}}

const hitsShown = 9

// serveFind returns the things with a text in their name, and then sections of the manual, for the search dialog.
func (s *Server) serveFind(w http.ResponseWriter, r *http.Request) {
	se := s.sessions.of(r)
	if se == nil {
		http.Error(w, "sign in again", http.StatusForbidden)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	all := slices.Clone(pageHits)
	var groups, subjects []string
	var cluster *ops.Cluster
	asked := strings.ToLower(r.URL.Query().Get("q"))
	topics := &klammapi.TopicSelection{}
	lookups := []func(){func() {
		if found, err := ownbroker.Of(se.client).SelectTopics(ctx, klammapi.TopicQuery{Text: asked, Internal: true, Limit: hitsShown}); err == nil {
			topics = found
		}
	}, func() { groups, _ = se.client.GroupNames(ctx) }, func() { cluster, _ = se.client.Conn.Cluster(ctx) }}
	var lost []hit
	var unasked []ops.Unasked
	if asked != "" {
		lookups = append(lookups, func() { lost, unasked = wayHits(ctx, se.client, asked) })
	}
	if s.hasRegistry() {
		all = append(all, hit{"Schemas", "page", "/schemas"})
	}
	if s.hasRegistry() && s.registry == nil { // another registry would get a request for each letter
		lookups = append(lookups, func() {
			soon, cancel := context.WithTimeout(ctx, partTimeout)
			defer cancel()
			subjects, _ = se.registry.SubjectNames(soon)
		})
	}
	_ = s.pages.run(ctx, visitorOf(se, r), func() { // pages are found in any case
		var lists *memory.Hold
		ctx, lists = se.answers.Hold(ctx)
		defer lists.Release()
		together(lookups...)
		groups, subjects = firstWith(groups, asked), firstWith(subjects, asked)
	})
	if cluster != nil {
		for _, id := range cluster.Brokers {
			all = append(all, hit{fmt.Sprint("Broker ", id), "broker", fmt.Sprint("/brokers/", id)})
		}
	}
	for _, name := range topics.Names() {
		all = append(all, hit{name, "topic", topicAddress(name)})
	}
	for _, name := range groups {
		all = append(all, hit{name, "group", groupAddress(name)})
	}
	for _, name := range subjects {
		all = append(all, hit{name, "subject", schemaAddress(name, 0)})
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	found := ranked(append(all, lost...), asked)
	hasName := len(found) > 0
	if len(found) < hitsShown {
		found = append(found, manualHits(asked)...)
	}
	for _, h := range found[:min(len(found), hitsShown)] {
		fmt.Fprintf(w, `<li><a href="%s">%s<small>%s</small></a></li>`,
			template.HTMLEscapeString(h.address), template.HTMLEscapeString(h.name), h.kind)
	}
	if !hasName && len(unasked) > 0 {
		fmt.Fprintf(w, `<li class="empty">No name matches so far. %s</li>`, template.HTMLEscapeString(unasked[0].String()))
	} else if len(found) == 0 {
		fmt.Fprint(w, `<li class="empty">Nothing matches.</li>`)
	}
}

// firstWith returns a copy of the first names that contain a text in lower case.
func firstWith(names []string, asked string) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(strings.ToLower(name), asked) })
	return slices.Clone(names[:min(len(names), hitsShown)])
}

// wayHits returns the topics and groups with a way back whose names contain a text in lower case, and the changes of
// ACLs and defaults whose descriptions do.
func wayHits(ctx context.Context, c *ops.Client, asked string) (hits []hit, _ []ops.Unasked) {
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()
	found := c.FindWays(ctx, func(w ops.Way) bool { return strings.Contains(strings.ToLower(cmp.Or(w.Name(), w.What)), asked) })
	seen := map[string]bool{}
	for _, w := range found.Ways {
		kind := "undo a change"
		if w.Name() == "" {
			hits = append(hits, hit{w.What, kind, entryAddress(w.ID, "apply")})
			continue
		}
		if w.Kind == "topic" {
			kind = "deleted topic"
		}
		if !seen[w.Name()] {
			hits = append(hits, hit{w.Name(), kind, waysAddress(w.Name())})
		}
		seen[w.Name()] = true
	}
	return hits, found.Unasked
}

// ranked returns the names that begin with a text in lower case, then its subjects, then the other names that contain
// it. So a topic is found as one types its name, but oracle does not hide the ACLs.
func ranked(all []hit, asked string) []hit {
	var exact, first, last []hit
	for _, h := range all {
		switch at := strings.Index(strings.ToLower(h.name), asked); {
		case at == 0 && len(h.name) == len(asked): // longer names must not crowd it out
			exact = append(exact, h)
		case at == 0:
			first = append(first, h)
		case at > 0:
			last = append(last, h)
		}
	}
	first = append(exact, first...)
	about := subjectHits(asked)
	about = about[:min(len(about), hitsShown/3)]
	return slices.Concat(first[:min(len(first), hitsShown-len(about))], about, last)
}
