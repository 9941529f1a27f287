package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// addThrottle adds the field for a replication throttle.
func (f *form) addThrottle() *field {
	return f.add(field{Name: "throttle", Label: "Replication throttle of each broker", Placeholder: "20MB",
		Hint: "In bytes a second. Empty: no limit."})
}

// rate returns the value of a throttle in bytes a second, or 0 for none.
func (x *field) rate() (int64, error) { return ops.ParseRate(cmp.Or(x.text(), "off")) }

func reassignForm(r *request, f *form) planner {
	f.Title, f.Back, f.IsOpen = "Plan a reassignment", "/moves", true
	f.Links = []button{{"Write the plan yourself", "/moves/plan/manual"}}
	choices := []option{{"", "None: spread the replicas evenly"}}
	brokers, _ := r.client.BrokerList(r.part) // the plan reports the error
	for _, b := range brokers {
		choices = append(choices, option{fmt.Sprint(b.ID), fmt.Sprint("Broker ", b.ID)})
	}
	drained := f.add(field{Name: "without", Label: "Broker to drain", Kind: choiceField, Options: choices})
	replicas := f.add(field{Name: "copies", Label: "Replication factor", Placeholder: "as now"})
	throttle := f.addThrottle()
	return func(r *request) (_ *change.Plan, err error) {
		var target ops.Target
		if target.Copies, err = replicas.number("a replication factor"); err != nil {
			return nil, err
		}
		if drained.text() != "" {
			id, err := strconv.ParseInt(drained.text(), 10, 32)
			if err != nil {
				return nil, badInput("The Brokers page lists them.", "%q is not a broker id", drained.text())
			}
			target.Without = []int32{int32(id)}
		}
		plan, err := r.client.MakePlan(r, target)
		if err != nil {
			return nil, err
		}
		return r.planReassignment(f, plan, throttle)
	}
}

func manualPlanForm(_ *request, f *form) planner {
	f.Title, f.Back, f.IsOpen = "Manual reassignment", "/moves", true
	f.Links = []button{{"Generate a plan", "/moves/plan"}}
	topic := f.add(field{Name: "topic", Label: "Start from the current replicas of", Placeholder: "orders",
		Hint: "Name a topic, and Preview fills in the plan."})
	text := f.add(field{Name: "plan", Label: "Plan, as kafka-reassign-partitions.sh reads and writes it",
		Kind: textField, Rows: 10,
		Placeholder: `{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2]}]}`,
		Hint:        "The first replica of a partition is its preferred leader."})
	throttle := f.addThrottle()
	return func(r *request) (*change.Plan, error) {
		switch {
		case text.text() == "" && topic.text() == "":
			return nil, nil
		case text.text() == "":
			now, err := r.client.PresentPlan(r, topic.text())
			if err == nil {
				text.Value = written(now)
				f.remove(topic)
			}
			return nil, err
		case topic.text() == "":
			f.remove(topic)
		}
		plan, err := ops.ParsePlan("", []byte(text.Value))
		if err == nil {
			err = r.client.CheckPlan(r, plan)
		}
		if err != nil {
			return nil, err
		}
		if retired, _ := r.client.OntoRetired(r, plan); len(retired) > 0 { // the plan reports the error
			f.Links = append(f.Links, button{fmt.Sprint("Keep broker ", retired[0]), fmt.Sprintf("/brokers/%d/keep", retired[0])})
			return nil, badInput("Choose other brokers, or cancel the decommission first.",
				"the plan puts replicas on the decommissioned %s", retired.Named())
		}
		return r.planReassignment(f, plan, throttle)
	}
}

// written returns a plan as people edit it, with a line for each partition.
func written(plan *ops.Plan) string {
	lines := make([]string, len(plan.Partitions))
	for i, m := range plan.Partitions {
		text, _ := json.Marshal(m) // strings and numbers have no errors
		lines[i] = "  " + string(text)
	}
	return "{\"version\": 1, \"partitions\": [\n" + strings.Join(lines, ",\n") + "\n]}"
}

// plannedBroker is a broker with its number of replicas before and after a reassignment.
type plannedBroker struct {
	ID        int32
	Now, Then int
}

func (r *request) planReassignment(f *form, plan *ops.Plan, throttle *field) (*change.Plan, error) {
	rate, err := throttle.rate()
	if err != nil {
		return nil, err
	}
	gain := map[int32]int{}
	for _, m := range plan.Partitions {
		for _, id := range m.From {
			gain[id]--
		}
		for _, id := range m.Replicas {
			gain[id]++
		}
	}
	brokers, err := r.client.BrokerList(r)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers {
		f.Brokers = append(f.Brokers, plannedBroker{b.ID, b.Copies, b.Copies + gain[b.ID]})
	}
	return change.Reassign(r, r.client, plan, rate)
}

func throttleForm(_ *request, f *form) planner {
	f.Title, f.Back = "Replication throttle", "/moves"
	throttle := f.addThrottle()
	return func(r *request) (*change.Plan, error) {
		rate, err := throttle.rate()
		if err != nil {
			return nil, err
		}
		return change.Throttle(r, r.client, rate)
	}
}

func electionForm(_ *request, f *form) planner {
	f.Title, f.Back = "Elect the preferred leaders", "/moves"
	return func(r *request) (*change.Plan, error) { return change.ElectLeaders(r, r.client) }
}

func cancelMovesForm(_ *request, f *form) planner {
	topic := f.hidden("topic")
	f.Title, f.Back = "Cancel the reassignments", "/moves"
	return func(r *request) (*change.Plan, error) { return change.CancelReassignments(r, r.client, topic) }
}

// rateOfBalance returns the throttle for the next step of a balance, and chooses the page after it.
func (f *form) rateOfBalance(b *ops.Balance, throttle *field) (int64, error) {
	if b.Moving > 0 {
		f.Links = append(f.Links, button{"See the progress", "/moves"})
	}
	if len(b.Plan.Partitions)+b.Moving == 0 {
		f.remove(throttle)
		return 0, nil
	}
	f.Next = "/moves"
	usual := klammapi.Bytes(ops.DefaultThrottle)
	if b.Moving > 0 && b.Throttle > 0 {
		usual = b.Throttle
	}
	throttle.propose(usual.String())
	return throttle.rate()
}

func balanceForm(_ *request, f *form) planner {
	f.Title, f.Back, f.IsOpen = "Balance the cluster", "/brokers", true
	throttle := f.addThrottle()
	return func(r *request) (*change.Plan, error) {
		b, err := r.client.PlanBalance(r, 0)
		if err != nil {
			f.hideUntyped(throttle)
			return nil, err
		}
		rate, err := f.rateOfBalance(b, throttle)
		if err != nil {
			return nil, err
		}
		p, err := change.Balance(r, r.client, b, 0, rate)
		for _, id := range b.Retired {
			f.Links = append(f.Links, button{fmt.Sprint("Decommission of broker ", id), removalAddress(id)})
			if err == nil {
				p.Facts = append(p.Facts, change.Fact{Label: fmt.Sprint("Broker ", id),
					Text: "is being decommissioned and gets no replicas"})
			}
		}
		return p, err
	}
}

// hideUntyped removes the fields that nobody has filled in. Sent back empty, they would replace their defaults.
func (f *form) hideUntyped(fields ...*field) {
	for _, x := range slices.DeleteFunc(fields, func(x *field) bool { return x.isTyped }) {
		f.remove(x)
	}
}

func removalAddress(id int32) string { return fmt.Sprintf("/brokers/%d/remove", id) }

// successorWait is the part of a change's time that it waits for a new etcd member. The removal of the former one needs
// the rest.
const successorWait = pageTimeout / 4

func (f *form) addSuccessor() *field {
	return f.add(field{Name: "successor", Label: "Broker that takes over its etcd member",
		Placeholder: "5, or 5@host:2380", Hint: "Empty: klamm chooses one.", IsRare: true})
}

func decommissionForm(r *request, f *form) planner {
	id, badID := r.brokerID()
	f.Title, f.Back, f.Next, f.IsOpen = fmt.Sprint("Decommission broker ", id), fmt.Sprint("/brokers/", id), "/brokers", true
	throttle := f.addThrottle()
	successor := f.addSuccessor()
	fewerRacks := f.add(field{Name: "fewer-racks", Label: "Accept that partitions are in fewer racks",
		Kind: tickField, IsRare: true})
	return func(r *request) (*change.Plan, error) {
		o := ops.RetirementOptions{FewerRacks: fewerRacks.IsOn(), Successor: successor.text()}
		var left *ops.Retirement
		err := badID
		if err == nil {
			left, err = r.client.PlanRetirement(r, id, o)
		}
		if err != nil {
			if f.hideUntyped(throttle); strings.Contains(nextOf(err), "--fewer-racks") {
				fewerRacks.IsRare = false
				err = badInput("Add a broker to its rack first, or accept this below.", "%s", withoutNext(err))
			}
			return nil, err
		}
		if left.HasBegun {
			f.Links = []button{{"Keep the broker", fmt.Sprintf("/brokers/%d/keep", id)}}
		} else { // unless partitions have to move, the next step follows at once
			f.Next = removalAddress(id) + "?" + queryOf(map[string]string{"successor": o.Successor})
		}
		rate, err := f.rateOfBalance(&left.Balance, throttle)
		if err != nil {
			return nil, err
		}
		return change.Decommission(r, r.client, left, o, rate, successorWait)
	}
}

func forgetBrokerForm(r *request, f *form) planner {
	id, badID := r.brokerID()
	f.Title, f.Back, f.Next = fmt.Sprint("Remove broker ", id), fmt.Sprint("/brokers/", id), "/brokers"
	successor := f.addSuccessor()
	return func(r *request) (*change.Plan, error) {
		if badID != nil {
			return nil, badID
		}
		removal, err := r.client.PlanBrokerRemoval(r, id, successor.text())
		if ops.NotFound.Is(err) && r.client.HasLeft(r, id) {
			f.Back, f.Fields = "/brokers", nil
			return &change.Plan{Question: fmt.Sprintf("Broker %d is removed.", id), Effect: "Nothing is left to do."}, nil
		}
		if err != nil {
			return nil, err
		}
		if removal.Replicas > 0 {
			f.Next = "/moves"
		}
		return change.Forget(r, r.client, removal, successorWait)
	}
}

func keepBrokerForm(r *request, f *form) planner {
	id, err := r.brokerID()
	f.Title, f.Back, f.Next = fmt.Sprint("Keep broker ", id), removalAddress(id), "/moves/balance"
	return func(r *request) (*change.Plan, error) {
		if err != nil {
			return nil, err
		}
		return change.KeepBroker(r, r.client, id)
	}
}

func controllerForm(_ *request, f *form) planner {
	f.Title, f.Back = "Elect another controller", "/controller"
	return func(r *request) (*change.Plan, error) { return change.MoveController(r, r.client) }
}
