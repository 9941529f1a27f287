package console

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
)

// views are the pages by address, without those of changeForms.
var views = map[string]view{
	"/{$}":                {"overview", "overview", overview},
	"/brokers":            {"brokers", "brokers", brokers},
	"/brokers/{broker}":   {"broker", "brokers", broker},
	"/topics":             {"topics", "topics", topics},
	"/topics/{topic}":     {"topic", "topics", topic},
	"/topics/{topic}/{$}": {"topic", "topics", topic}, // see topicAddress
	topicRulesPath:        {"rules", "topics", whole(topicRules)},
	"/schemas":            {"schemas", "schemas", whole(schemaList)},
	"/schemas/{subject}":  {"schema", "schemas", whole(schemaVersions)},
	"/groups":             {"groups", "groups", groups},
	"/groups/{group}":     {"groups", "groups", group},
	"/transactions":       {"transactions", "groups", whole(transactions)},
	clientsPath:           {"clients", "clients", whole(clients)},
	connectPath:           {"connect", "connect", whole(connectors)},
	"/deletions":          {"deletions", "deletions", deletions},
	"/undo":               {"undo", "deletions", whole(waysBack)},
	"/controller":         {"controller", "controller", controllerPage},
	transitionsPath:       {"transitions", "controller", whole(transitionsPage)},
	"/moves":              {"moves", "moves", moves},
	"/access":             {"access", "access", access},
	"/audit":              {"audit", "audit", audit},
	"/docs":               {"manual", "manual", whole(manualIndex)},
	"/docs/{part}/{page}": {"manual", "manual", whole(manualPage)},
	"/more":               {"more", "more", withoutData},
}

func withoutData(*request) builder { return built(nil, nil) }

type deletionsPage struct {
	wayList
	Deletions []deletionRow
	Leftovers []klammapi.Leftover
	Running   int // deletions that are not in Deletions
	Kept      []klammapi.DeletedTopic
	Backup    klammapi.BucketDeleted
	Undo      klammapi.UndoList
	KeptBytes klammapi.Bytes
	Lead      string
	Problem   string // the reason why some of it is unknown
	Room      []brokerCard
	Rules     klammapi.TrashRules
	Refused   []klammapi.Change       // refused deletions
	Groups    map[string]int          // that get their offsets back, by topic id; nil if unknown
	OwnRules  map[string]int          // the number of ACLs that name only one topic, by topic; nil if unknown
	Matching  klammapi.TopicSelection // topics that are protected by a pattern
	Protected klammapi.TopicSelection // also those that their own setting protects
	// Unknown has the reasons why parts are missing, and "" for those that have arrived.
	Unknown struct{ Leftovers, Rules, Protected, Refused, Room string }
}

func (p *deletionsPage) noteFailure(of ops.WaySource, err error) {
	if err != nil {
		p.Unasked = append(p.Unasked, ops.NewUnasked(of, err))
	}
}

// addWays lists each change once, with its best way.
func (p *deletionsPage) addWays(pending []klammapi.Deletion, trash []klammapi.DeletedTopic) {
	var ways []ops.Way
	listed := map[string]bool{}
	for _, w := range (ops.WaySources{Deletions: pending, Trash: trash, Undo: p.Undo, Backup: p.Backup}).Ways() {
		if listed[w.ID] {
			continue
		}
		listed[w.ID] = true
		if n := p.Groups[w.ID]; n > 0 {
			w.Returns += ", offsets of " + klammapi.Plural(n, "group")
		}
		if n := p.OwnRules[w.Topic]; n > 0 && w.Kind == "topic" {
			w.Returns += ", " + klammapi.Plural(n, "ACL")
		}
		ways = append(ways, w)
	}
	p.wayList = newWayList(ways, p.Unasked)
}

type deletionRow struct {
	klammapi.Deletion
	Gone    int
	Brokers []brokerProgress
	Reason  string
	Ends    string
	Without []int32 // brokers that it could finish without
	Cancel  bool    // see ops.CanCancel
}

// Copies is the number of replicas.
func (d deletionRow) Copies() int { return len(d.Replicas) }

// Tenths is the share of deleted replicas in tenths, for the style sheet.
func (d deletionRow) Tenths() int { return 10 * d.Gone / max(len(d.Replicas), 1) }

// brokerProgress is the progress of a broker in removing the replicas of a topic.
type brokerProgress struct {
	Broker     int32
	Gone, Left int
	Waits      string
}

// All is the number of replicas.
func (b brokerProgress) All() int { return b.Gone + b.Left }

const (
	refusedShown   = 5
	deletionsShown = 20
)

func deletions(r *request) builder {
	trash, rules := r.beginTrash(), r.beginTrashRules()
	leftovers := r.beginLeftovers()
	protected := optional(r, "rules", func() klammapi.TopicSelection {
		known, _ := rules.wait()
		return r.matching(known.Protected...)
	})
	all := begin(r, "rules", func() (klammapi.TopicSelection, error) {
		return r.firstTopics(klammapi.TopicQuery{Protected: true})
	})
	refused := begin(r, "refused", func() ([]klammapi.Change, error) { return refusedDeletions(r) })
	groups := begin(r, "returns", func() (map[string]int, error) { return r.client.GroupsOfDeleted(r.part) })
	own := optional(r, "returns", func() map[string]int { return ownRules(r) })
	undo := begin(r, "undo", func() (klammapi.UndoList, error) { return r.client.UndoEntries(r.part, klammapi.UndoRequest{}) })
	backup := begin(r, "backup", func() (klammapi.BucketDeleted, error) { return r.client.DeletedInBucket(r.part) })
	brokers, brokersErr := r.beginBrokers() // the page is useful without them
	return func() (any, error) {
		p := deletionsPage{Leftovers: leftovers.value(), Rules: rules.value(), Matching: protected.value(), Protected: all.value(),
			Refused: refused.value(), OwnRules: own.value(), Groups: groups.value(), Undo: undo.value(), Backup: backup.value()}
		p.noteFailure(ops.FromUndo, undo.failure())
		p.noteFailure(ops.FromBackup, backup.failure())
		if err := cmp.Or(r.deletions.failure(), trash.failure()); err != nil { // the rest of the page is still shown
			p.Problem = sentence(err)
		}
		p.add(r.deletions.value(), trash.value(), brokers, r.o.Now())
		p.Unknown.Leftovers, p.Unknown.Refused = reason(leftovers.failure()), reason(refused.failure())
		p.Unknown.Rules, p.Unknown.Protected = reason(p.Rules.Failure), reason(all.failure())
		p.Unknown.Room = cmp.Or(reason(brokersErr), statusDenied(p.Room...))
		return p, nil
	}
}

func (r *request) beginLeftovers() *part[[]klammapi.Leftover] {
	return begin(r, "leftovers", func() ([]klammapi.Leftover, error) { return r.client.Leftovers(r.part) })
}

// add adds the deletions and the trash.
func (p *deletionsPage) add(all []klammapi.Deletion, trash []klammapi.DeletedTopic, brokers brokerParts, now time.Time) {
	p.Kept = slices.DeleteFunc(slices.Clone(trash), func(k klammapi.DeletedTopic) bool { // it can only be restored after all brokers have removed it
		return slices.ContainsFunc(all, func(d klammapi.Deletion) bool { return d.TopicID == k.TopicID })
	})
	p.Room = brokers.cards(traffic{}, p.Kept)
	for _, d := range p.Kept {
		p.KeptBytes += max(d.Bytes, 0)
	}
	waiting := 0
	for _, d := range all {
		row := progressOf(d, now)
		if row.Reason != "" {
			waiting++
			row.Cancel = ops.CanCancel(d, trash)
		}
		p.Deletions = append(p.Deletions, row)
	}
	p.addWays(all, trash)
	p.Lead = p.sentence(waiting, now)
	slices.SortStableFunc(p.Deletions, func(a, b deletionRow) int { // those that wait come first
		if (a.Reason == "") == (b.Reason == "") {
			return 0
		}
		return strings.Compare(b.Reason, a.Reason)
	})
	p.Running = max(len(p.Deletions)-deletionsShown, 0)
	p.Deletions = p.Deletions[:len(p.Deletions)-p.Running]
}

// matching returns the topics whose names match one of the patterns, or none if they are not known.
func (r *request) matching(patterns ...string) klammapi.TopicSelection {
	if cmp.Or(patterns...) == "" {
		return klammapi.TopicSelection{}
	}
	return r.someTopics(klammapi.TopicQuery{Patterns: patterns})
}

// someTopics returns the first topics of a query, or none if they are not known.
func (r *request) someTopics(q klammapi.TopicQuery) klammapi.TopicSelection {
	selected, _ := r.firstTopics(q)
	return selected
}

// firstTopics returns the first topics of a query, also internal ones.
func (r *request) firstTopics(q klammapi.TopicQuery) (klammapi.TopicSelection, error) {
	q.Internal, q.Limit = true, namesShown
	selected, err := ownbroker.Of(r.client).SelectTopics(r.part, q)
	if err != nil {
		return klammapi.TopicSelection{}, err
	}
	return *selected, nil
}

// ownRules counts the access rules that name a single topic.
func ownRules(r *request) map[string]int {
	rules, _ := r.client.Rules(r.part, "") // the page is useful without them
	out := map[string]int{}
	for _, rule := range rules {
		if rule.Kind == "topic" && !rule.Prefix {
			out[rule.Name]++
		}
	}
	return out
}

func refusedDeletions(r *request) ([]klammapi.Change, error) {
	all, err := r.changes(r.part, klammapi.ChangeQuery{Last: rowsShown, Refused: true})
	all = slices.DeleteFunc(all, func(c klammapi.Change) bool { return !strings.HasPrefix(c.What, "delete topic") })
	return all[:min(len(all), refusedShown)], err
}

func (p *deletionsPage) sentence(waiting int, now time.Time) string {
	var out string
	switch n := len(p.Deletions); {
	case p.Problem != "":
		return "The controller has not reported the deletions and the trash."
	case waiting > 0:
		out = klammapi.Plural(waiting, "deletion") + " waiting. The reasons are below."
	case n > 0:
		out = klammapi.Plural(n, "topic") + " being deleted."
	default:
		out = "Nothing is being deleted."
	}
	if n := len(p.Ways) + p.More; n > 0 {
		out += " " + klammapi.Plural(n, "change") + " can be undone."
	}
	if len(p.Kept) == 0 {
		return out + " The trash is empty."
	}
	next := slices.MinFunc(p.Kept, func(a, b klammapi.DeletedTopic) int { return a.Until.Compare(b.Until) })
	return out + " The trash has " + klammapi.Plural(len(p.Kept), "topic") + "; " + next.Topic +
		" will be purged next, in " + klammapi.Duration(max(next.Until.Sub(now), 0).Truncate(time.Minute)) + "."
}

func progressOf(d klammapi.Deletion, now time.Time) deletionRow {
	row := deletionRow{Deletion: d}
	if d.IsStuck(now) {
		row.Reason, row.Ends = d.Reasons[0].Sentences()
		row.Without = d.Absent()
	}
	at := map[int32]int{}
	for _, replica := range d.Replicas {
		i, ok := at[replica.Broker]
		if !ok {
			i = len(row.Brokers)
			at[replica.Broker] = i
			row.Brokers = append(row.Brokers, brokerProgress{Broker: replica.Broker})
		}
		if replica.WaitsFor == nil {
			row.Gone++
			row.Brokers[i].Gone++
		} else {
			row.Brokers[i].Left++
			row.Brokers[i].Waits = replica.WaitsFor.WaitsFor
		}
	}
	slices.SortFunc(row.Brokers, func(a, b brokerProgress) int { return cmp.Compare(a.Broker, b.Broker) })
	return row
}

type movesPage struct {
	Moves       []ops.Reassignment
	Unled       int            // partitions with a leader that is not the preferred one
	Throttle    klammapi.Bytes // a second, of each broker; 0 for none
	Bytes, Left klammapi.Bytes
	Pace        klammapi.Bytes // a second; 0 if unknown
	End         time.Time      // at this pace; zero if unknown
	ops.Unfinished
}

// Done returns the copied share.
func (p movesPage) Done() float64 {
	if p.Bytes <= 0 {
		return 0
	}
	return 1 - float64(p.Left)/float64(p.Bytes)
}

// movePace measures how fast the running moves copy, while somebody looks at them.
type movePace struct {
	mu    sync.Mutex
	at    time.Time      // of the first measurement
	first klammapi.Bytes // left then
	last  klammapi.Bytes
}

// measure returns the pace since the first measurement. New moves start it again.
func (m *movePace) measure(left klammapi.Bytes, now time.Time) klammapi.Bytes {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() || left > m.last || left == 0 {
		m.at, m.first = now, left
	}
	m.last = left
	if passed := now.Sub(m.at).Seconds(); passed > 1 {
		return klammapi.Bytes(float64(m.first-left) / passed)
	}
	return 0
}

func moves(r *request) builder {
	running := begin(r, "moves", func() (movesPage, error) { return runningMoves(r) })
	brokers, _ := r.beginBrokers() // only for the throttle
	return func() (any, error) {
		counts, err := r.counts.get()
		if err := cmp.Or(running.failure(), err); err != nil {
			return nil, err
		}
		p := running.value()
		p.Unled, p.Throttle = counts.ToElect, klammapi.ThrottleOf(brokers.list())
		return p, nil
	}
}

// runningMoves returns the moves with their progress.
func runningMoves(r *request) (p movesPage, err error) {
	if p.Moves, err = r.client.Reassignments(r); err != nil {
		return p, err
	}
	if len(p.Moves) == 0 {
		p.Unfinished = r.client.Unfinished(r)
	}
	for _, m := range p.Moves {
		p.Bytes, p.Left = p.Bytes+max(m.Bytes, 0), p.Left+max(m.Left, 0)
	}
	now := r.o.Now()
	if p.Pace = r.session.pace.measure(p.Left, now); p.Pace > 0 {
		p.End = now.Add(time.Duration(float64(p.Left) / float64(p.Pace) * float64(time.Second)))
	}
	return p, nil
}

// The numbers of rows on the page of the audit.
const firstChanges, mostChanges = 30, 1000

type auditPage struct {
	auditlog.Log
	More    string // the address of a longer list, or ""
	Filter  string
	Refused bool   // only refused changes
	Missing string // why entries may be missing, or ""
}

func audit(r *request) builder {
	filter, refused := r.query("filter"), r.query("refused")
	shown, _ := strconv.Atoi(r.query("last")) // the default for any other text
	shown = min(max(shown, firstChanges), mostChanges)
	changes := begin(r, "changes", func() (auditlog.Log, error) {
		q, reader := klammapi.ChangeQuery{Last: shown + 1, Refused: refused != "", Text: filter}, auditlog.NewReader(r.client)
		log, err := reader.Read(r, q)
		if filter != "" {
			return log, err
		}
		if all := log.Changes; len(all) == q.Last && len(auditlog.FoldThrottles(all)) < q.Last { // they hide others
			q.Last = mostChanges + 1
			log, err = reader.Read(r, q)
		}
		log.Changes = auditlog.FoldThrottles(log.Changes)
		return log, err
	})
	return func() (any, error) {
		log := changes.value()
		all := log.Changes
		log.Changes = all[:min(len(all), shown)]
		p := auditPage{Log: log, Filter: filter, Refused: refused != "", Missing: reason(log.Unread)}
		if len(all) > shown && shown < mostChanges {
			p.More = "/audit?" + queryOf(map[string]string{"filter": filter, "refused": refused, "last": strconv.Itoa(4 * shown)})
		}
		return p, changes.failure()
	}
}

func (r *request) beginChanges(ctx context.Context, q klammapi.ChangeQuery) *part[[]klammapi.Change] {
	return begin(r, "changes", func() ([]klammapi.Change, error) { return r.changes(ctx, q) })
}

// topicAddress returns the page of a topic. /topics/new is the form for a new one.
func topicAddress(name string) string {
	if name == "new" {
		return "/topics/new/"
	}
	return "/topics/" + url.PathEscape(name)
}

// topicPath returns the address below which a topic has the forms of its changes.
func topicPath(topic string) string { return "/topics/" + url.PathEscape(topic) }

// deletionAddress returns the preview of a topic's deletion.
func deletionAddress(topic string) string { return topicPath(topic) + "/delete" }

// groupAddress returns the page of a group, whose name may have any characters.
func groupAddress(name string) string { return "/groups/" + url.PathEscape(name) }
