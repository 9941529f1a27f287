package ops

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// RestartOptions are the choices of the operator for a rolling restart.
type RestartOptions struct {
	Brokers []int32 // none for all
	// Run restarts a broker. Check, which may be "", runs for each broker before the first restart. Both are lines for
	// a shell, with the placeholders {host} and {id}.
	Run, Check        string
	AcceptUnavoidable bool // see CanStop
}

// Restart is a rolling restart, with its brokers in their order.
type Restart struct {
	Brokers []RestartStep `json:"brokers"`
	// Outages are the unavoidable obstacles that the operator has accepted.
	Outages []string `json:"outages"`
}

// RestartStep is the restart of one broker.
type RestartStep struct {
	Broker     int32  `json:"broker"`
	Host       string `json:"host"` // "" if it is not known
	Command    string `json:"command"`
	Check      string `json:"check,omitempty"`
	Controller bool   `json:"controller"`
	// Fault is a reason why the cluster is not healthy before this broker restarts; "" for none.
	Fault     string `json:"fault,omitempty"`
	Restarted bool   `json:"restarted"`
}

// Left returns the brokers that have not restarted yet, in their order.
func (r *Restart) Left() (ids klammapi.Brokers) {
	for _, s := range r.Brokers {
		if !s.Restarted {
			ids = append(ids, s.Broker)
		}
	}
	return ids
}

// PlanRestart returns the steps of a rolling restart, and changes nothing. It refuses one that would stop half way.
func (c *Client) PlanRestart(ctx context.Context, o RestartOptions) (*Restart, error) {
	brokers, err := c.BrokerList(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range o.Brokers {
		if slices.ContainsFunc(brokers, func(b klammapi.Broker) bool { return b.ID == id }) {
			continue
		}
		if !c.isAwaited(ctx, id) {
			return nil, noBroker(id, brokers)
		}
		brokers = append(brokers, klammapi.Broker{ID: id, Address: klammapi.AwayAddress})
	}
	for i, b := range brokers {
		if b.Away() {
			brokers[i].LastAddress = c.LastAddress(ctx, b.ID)
		}
	}
	r, err := restartOf(brokers, o)
	if err != nil {
		return nil, err
	}
	for _, s := range r.Brokers {
		check, err := c.CanRestart(ctx, s.Broker, true)
		if err != nil {
			return nil, err
		}
		for _, obstacle := range check.Obstacles {
			if obstacle.Unavoidable {
				r.Outages = append(r.Outages, fmt.Sprintf("While broker %d restarts, %s", s.Broker, obstacle.Reason))
			}
		}
	}
	if len(r.Outages) > 0 && !o.AcceptUnavoidable {
		return nil, &Error{Kind: Failed, Text: strings.TrimSuffix("w"+r.Outages[0][1:], "."),
			Next: "No broker has restarted. Waiting will not help. To restart anyway, add --accept-unavoidable."}
	}
	return r, nil
}

// CanRestart is CanStop, but also for a broker that is down and has neither a replica nor an etcd member.
func (c *Client) CanRestart(ctx context.Context, id int32, accept bool) (*StopCheck, error) {
	check, err := c.CanStop(ctx, id, accept)
	if NotFound.Is(err) && c.notRunning(ctx, id) != nil {
		return &StopCheck{Broker: id, CanStop: true}, nil
	}
	return check, err
}

// restartOf orders the brokers. Those with a fault are first, because the others have to wait for them. The controller
// is last, so that it moves only once.
func restartOf(brokers []klammapi.Broker, o RestartOptions) (*Restart, error) {
	r := &Restart{Outages: []string{}}
	for _, b := range brokers {
		s := RestartStep{Broker: b.ID, Host: hostOf(b), Controller: b.Controller, Fault: faultOf(b)}
		isNamed := slices.Contains(o.Brokers, b.ID)
		switch {
		case b.Denied:
			return nil, NotPermitted(fmt.Sprintf("read when broker %d has started", b.ID),
				&klammapi.Rule{Operation: "describe", Kind: "cluster", Name: "kafka-cluster"}, nil)
		case !isNamed && (b.Away() || b.Silent):
			return nil, &Error{Kind: Failed, Text: fmt.Sprintf("broker %d %s", b.ID, s.Fault), Next: fmt.Sprintf(
				"No broker has restarted. Start it, or name it among the brokers to restart. If it will not return: "+
					"klamm broker describe %d", b.ID)}
		case !isNamed && len(o.Brokers) > 0:
			continue
		}
		if err := s.fillIn(o); err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(r.Brokers, func(other RestartStep) bool { return other.Command == s.Command }); i >= 0 {
			return nil, &Error{Kind: Usage, Next: "Tell them apart with {id}, or with {host} if their hosts differ.",
				Text: fmt.Sprintf("--run is the same command for brokers %d and %d", r.Brokers[i].Broker, b.ID)}
		}
		r.Brokers = append(r.Brokers, s)
	}
	slices.SortStableFunc(r.Brokers, func(a, b RestartStep) int { return cmp.Compare(a.turn(), b.turn()) })
	return r, nil
}

func (s RestartStep) turn() int {
	switch {
	case s.Fault != "":
		return 0
	case s.Controller:
		return 2
	}
	return 1
}

func faultOf(b klammapi.Broker) string {
	switch {
	case b.Away():
		return "is down"
	case b.Silent:
		return "does not answer"
	case b.Dirs != "":
		return "has a failed log dir"
	}
	return ""
}

// hostOf returns the host that a broker advertises to this client, or has last advertised.
func hostOf(b klammapi.Broker) string {
	address := b.Address
	if b.Away() {
		address = b.LastAddress
	}
	host, _, _ := strings.CutLast(address, ":")
	return strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
}

var hostName = lazy.Regexp(`^\w[\w.-]*$`)

// fillIn makes the commands of a step. A broker chooses its own host name, and quotes alone would not make that safe: a
// leading dash is an option, and ssh passes its arguments to another shell.
func (s *RestartStep) fillIn(o RestartOptions) error {
	fill := func(line, host string) string { // ${id} is a variable of the shell
		return strings.NewReplacer("${id}", "${id}", "${host}", "${host}",
			"{id}", shell.Word(fmt.Sprint(s.Broker)), "{host}", shell.Word(host)).Replace(line)
	}
	s.Command, s.Check = fill(o.Run, s.Host), fill(o.Check, s.Host)
	needsHost := fill(o.Run+o.Check, "a") != fill(o.Run+o.Check, "b")
	switch ip, err := netip.ParseAddr(s.Host); {
	case !needsHost, hostName().MatchString(s.Host), err == nil && ip.Zone() == "":
		return nil
	case s.Host == "":
		return &Error{Kind: Failed, Text: fmt.Sprintf("broker %d is down, and its host is not known", s.Broker),
			Next: "No broker has restarted. Start it, or use only {id} in the command."}
	}
	return &Error{Kind: Failed, Text: fmt.Sprintf("broker %d advertises %q, which is not a host name", s.Broker, s.Host),
		Next: "No broker has restarted. Correct its advertised.listeners, or use only {id} in the command."}
}

// ViaAllBrokers returns another client that starts from all running brokers, besides the named ones. So it keeps
// working while any of them restarts.
func (c *Client) ViaAllBrokers(ctx context.Context) (*Client, error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	seeds := slices.Clone(c.Conn.brokers)
	for _, address := range cluster.Addresses() {
		if !slices.Contains(seeds, address) {
			seeds = append(seeds, address)
		}
	}
	other, err := c.Again(kgo.SeedBrokers(seeds...))
	if err == nil {
		other.Conn.brokers = seeds
	}
	return other, err
}
