package console

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// planPage is the preview of a reassignment.
type planPage struct {
	Hand    bool   // a person enters the plan
	Draft   string // of that plan, in JSON
	Topic   string // the draft begins with its present assignment
	Without string // the broker to empty; "" to spread copies evenly
	Copies  string // of each partition; "" for as many as now
	Brokers []plannedBroker
	Moves   []ops.Move
	Count   int
	Bytes   klammapi.Bytes // to copy
	Plan    string         // as JSON, for the button that starts it; "" if it is too large
	Command string
	Problem string
}

// plannedBroker is a broker with its number of copies before and after the moves.
type plannedBroker struct {
	ID        int32
	Chosen    bool
	Now, Then int
}

// movesAtOnce limits the plans that a page can carry.
const movesAtOnce = 2000

func planMoves(r *request) (any, error) {
	if r.url.Query().Has("hand") {
		return planByHand(r)
	}
	p := planPage{Without: r.query("without"), Copies: r.query("copies"), Command: "klamm reassign plan"}
	var target ops.Target
	if p.Without != "" {
		id, err := strconv.ParseInt(p.Without, 10, 32)
		if err != nil {
			return nil, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not a broker id", p.Without), Next: "The Brokers page lists them."}
		}
		target.Without = []int32{int32(id)}
		p.Command += " --without " + strconv.Itoa(int(id))
	}
	if p.Copies != "" {
		n, err := strconv.Atoi(p.Copies)
		if err != nil || n < 1 {
			return nil, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not a replication factor", p.Copies), Next: "Write 1 or more."}
		}
		target.Copies = n
		p.Command += " --replication-factor " + strconv.Itoa(n)
	}
	return p, p.preview(r, func() (*ops.Plan, error) { return r.client.MakePlan(r, target) })
}

// planByHand shows the form for a plan, and the effect of the plan that was entered there.
func planByHand(r *request) (any, error) {
	p := planPage{Hand: true, Topic: r.query("topic"), Command: "klamm reassign start plan.json"}
	key := r.query("hand")
	p.Draft = r.session.drafts.get(key)
	if p.Topic != "" {
		now, err := r.client.PresentPlan(r, p.Topic)
		if err != nil {
			p.Problem = sentence(err)
		} else {
			p.Draft = written(now)
		}
	}
	return p, p.preview(r, func() (*ops.Plan, error) {
		if p.Topic != "" || key == "" {
			return &ops.Plan{}, nil
		}
		if p.Draft == "" {
			return nil, errors.New("this plan is no longer known: enter it again")
		}
		plan, err := ops.ParsePlan("", []byte(p.Draft))
		if err != nil {
			return nil, err
		}
		return plan, r.client.CheckPlan(r, plan)
	})
}

// preview fills in the effect of a plan, or the reason why it is not possible.
func (p *planPage) preview(r *request, make func() (*ops.Plan, error)) error {
	var list []klammapi.Broker
	var plan *ops.Plan
	var listErr, err error
	together(func() { list, listErr = r.client.BrokerList(r) }, func() { plan, err = make() })
	if listErr != nil {
		return listErr
	}
	if err != nil { // another plan may be possible
		p.Problem, plan = sentence(err), &ops.Plan{}
	}
	p.fill(list, plan)
	if p.Count > 0 && (p.Count <= movesAtOnce || p.Hand) {
		text, err := json.Marshal(plan)
		if err != nil {
			return err
		}
		p.Plan = string(text)
	}
	return nil
}

// written returns a plan as people edit it, with a line for each partition.
func written(plan *ops.Plan) string {
	var out strings.Builder
	out.WriteString("{\"version\": 1, \"partitions\": [\n")
	for i, m := range plan.Partitions {
		text, _ := json.Marshal(m) // strings and numbers have no errors
		out.WriteString("  " + string(text))
		if i+1 < len(plan.Partitions) {
			out.WriteByte(',')
		}
		out.WriteByte('\n')
	}
	out.WriteString("]}")
	return out.String()
}

// enterPlan stores a plan that a person has entered. The next page shows its effect or its errors.
func enterPlan(r *request, form url.Values) (string, string, error) {
	text := form.Get("plan")
	if len(text) > draftMax {
		return "", "", errors.New("this plan is too large for a page. Start it with klamm reassign start")
	}
	return "", "/moves/plan?hand=" + r.session.drafts.add(text), nil
}

// The limits of a session for plans and records that wait for their preview.
const (
	draftsKept = 3
	draftMax   = 512 << 10
)

// drafts are the latest plans and records that a person has entered, by key.
type drafts struct {
	mu   sync.Mutex
	list []draft
}

type draft struct{ key, text string }

func (d *drafts) add(text string) (key string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	key = rand.Text()
	d.list = append(d.list, draft{key, strings.Clone(text)}) // text may be a part of a larger form
	d.list = slices.Delete(d.list, 0, max(len(d.list)-draftsKept, 0))
	return key
}

// get returns a draft, or "" if it is not known.
func (d *drafts) get(key string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, one := range d.list {
		if one.key == key {
			return one.text
		}
	}
	return ""
}

// fill adds the moves, and their effect on each broker.
func (p *planPage) fill(list []klammapi.Broker, plan *ops.Plan) {
	change := map[int32]int{}
	for _, m := range plan.Partitions {
		p.Bytes += m.Bytes
		for _, b := range m.From {
			change[b]--
		}
		for _, b := range m.Replicas {
			change[b]++
		}
	}
	for _, b := range list {
		p.Brokers = append(p.Brokers, plannedBroker{b.ID, p.Without == strconv.Itoa(int(b.ID)), b.Copies, b.Copies + change[b.ID]})
	}
	p.Count = len(plan.Partitions)
	p.Moves = plan.Partitions[:min(p.Count, rowsShown)]
}

// startMoves starts exactly the plan that the preview has shown, or the one that reverts it. It can limit the rate at
// which brokers copy.
func startMoves(r *request, form url.Values) (string, string, error) {
	plan, err := ops.ParsePlan("", []byte(form.Get("plan")))
	if err != nil {
		return "", "", err
	}
	said := "Started to reassign " + klammapi.Plural(len(plan.Partitions), "partition") + "."
	if text := strings.TrimSpace(form.Get("throttle")); text != "" {
		rate, err := rateOf(text)
		if err == nil {
			err = r.client.ThrottlePlan(r, plan, rate)
		}
		if err != nil {
			return "", "", err
		}
		said += " The replication throttle is " + klammapi.Bytes(rate).String() + "/s. Remove it when the reassignment has ended."
	}
	back, err := r.client.StartPlan(r, plan)
	if err != nil {
		return "", "", err
	}
	text, err := json.Marshal(back)
	if err != nil {
		return "", "", err
	}
	r.undo = note{Undo: "/moves/start", Fields: map[string]string{"plan": string(text)}}
	return said, "/moves", nil
}

// rateOf reads an amount of data a second, such as "20 MB" or "20MB/s".
func rateOf(text string) (int64, error) {
	rate, err := ops.ParseBytes(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(text), "/s")))
	if err == nil && rate <= 0 {
		err = &ops.Error{Kind: ops.Usage, Text: "a throttle needs a rate above 0", Next: "Write 20MB."}
	}
	return rate, err
}

// throttleMoves changes the throttle of the running moves. Without a rate it removes all throttles.
func throttleMoves(r *request, form url.Values) (string, string, error) {
	before, err := r.client.BrokerList(r)
	if err != nil {
		return "", "", err
	}
	was := klammapi.ThrottleOf(before)
	if was > 0 && r.client.LeftThrottle(r, before) == 0 { // moves are running
		r.undo = note{Undo: "/moves/throttle", Fields: map[string]string{"rate": strconv.FormatInt(int64(was), 10)}}
	}
	text := strings.TrimSpace(form.Get("rate"))
	if text == "" {
		return "Removed the replication throttle.", "/moves", r.client.EndThrottle(r)
	}
	rate, err := rateOf(text)
	if err != nil {
		return "", "", err
	}
	if was == 0 {
		r.undo = note{Undo: "/moves/throttle"}
	}
	return "The replication throttle is " + klammapi.Bytes(rate).String() + "/s now.", "/moves", r.client.ThrottleMoves(r, rate)
}
