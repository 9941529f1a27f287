package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi/devcontrol"
	"klamm/internal/tools/ops"
)

// DevCommands returns the verbs of klamm dev. They must follow that command in the table.
func DevCommands() []Command {
	verb := func(action devcontrol.Action, short, long string) Command {
		path := "dev " + string(action)
		return Command{Path: path, Args: "ID", Min: 1, Max: 1, Short: short, Example: "klamm " + path + " 3", Local: true,
			Long: long + " For a cluster on other ports, pass the address of any of its brokers with -b.",
			Run:  func(in *input) (*result, error) { return controlDevBroker(in, action) }}
	}
	return []Command{
		verb(devcontrol.Stop, "Stop a broker of klamm dev with a controlled shutdown",
			"The broker first hands its leaderships to others, as in a rolling restart."),
		verb(devcontrol.Kill, "Crash a broker of klamm dev",
			"Its connections close at once, and it recovers its logs at its next start."),
		verb(devcontrol.Start, "Start a broker of klamm dev again",
			"The broker keeps its address and its data. The command returns when it is in sync."),
	}
}

func controlDevBroker(in *input, action devcontrol.Action) (*result, error) {
	id, err := brokerID(in.args[0])
	if err != nil {
		return nil, err
	}
	address, before, err := in.findDev()
	if err != nil {
		return nil, err
	}
	if err := devcontrol.CheckID(id, len(before)); err != nil {
		return nil, &ops.Error{Kind: ops.NotFound, Text: err.Error()}
	}
	after, err := devcontrol.Do(in, address, action, id)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, &ops.Error{Kind: ops.TimedOut, Next: "It continues. Repeat the command to wait for it.",
			Text: fmt.Sprintf("the %s of broker %d has not ended within %v", action, id, in.timeout)}
	}
	if err != nil {
		return nil, err
	}
	b := after[id-1]
	var text string
	switch changed := b.Up != before[id-1].Up; {
	case b.Up && changed:
		text = fmt.Sprintf("Started broker %d at %s.", id, b.Address)
	case b.Up:
		text = fmt.Sprintf("Broker %d is already up.", id)
	case !changed:
		text = fmt.Sprintf("Broker %d is already down.", id)
	case action == devcontrol.Kill:
		text = fmt.Sprintf("Killed broker %d.", id)
	default:
		text = fmt.Sprintf("Stopped broker %d.", id)
	}
	up := slices.DeleteFunc(after, func(b devcontrol.Broker) bool { return !b.Up })
	r := said(b, "%s Brokers up: %s.", text, ofAll(len(up), len(before)))
	r.names = []string{fmt.Sprint(id)}
	return r, nil
}

// findDev returns an address and the brokers of the klamm dev that other commands would connect to.
func (in *input) findDev() (address string, brokers []devcontrol.Broker, err error) {
	at, err := in.cluster()
	if err != nil {
		return "", nil, err
	}
	for _, address := range brokerList(at.Brokers) {
		if brokers, err := devcontrol.Brokers(in, address); !errors.Is(err, devcontrol.ErrNoCluster) {
			return address, brokers, err
		}
	}
	return "", nil, &ops.Error{Kind: ops.NotFound, Text: "you run no dev cluster with a broker at " + at.Brokers,
		Next: "Run klamm dev in another terminal, or pass its address with -b. Other brokers are stopped with a signal."}
}

// devAnswerWait limits the wait for a klamm dev that stands still, as in a debugger.
const devAnswerWait = 2 * time.Second

// withDevBrokers returns the addresses of all brokers of a klamm dev if the given ones belong to it, with one that is
// up first. So commands keep working when the broker at the default address is stopped.
func withDevBrokers(ctx context.Context, given []string) []string {
	if len(given) == 0 {
		return given
	}
	ctx, cancel := context.WithTimeout(ctx, devAnswerWait)
	defer cancel()
	brokers, err := devcontrol.Brokers(ctx, given[0])
	if err != nil {
		return given
	}
	var named, up, down []string
	found := 0
	for _, b := range brokers {
		isNamed := slices.Contains(given, b.Address) ||
			slices.Contains(given, strings.Replace(b.Address, "127.0.0.1", "localhost", 1))
		if isNamed {
			found++
		}
		switch {
		case b.Up && isNamed:
			named = append(named, b.Address)
		case b.Up:
			up = append(up, b.Address)
		case accepts(ctx, b.Address):
			return given // another cluster may have taken the port
		default:
			down = append(down, b.Address)
		}
	}
	if found < len(given) || len(down) == len(brokers) {
		return given
	}
	return slices.Concat(named, up, down)
}

func accepts(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close() // it was only a check
	}
	return err == nil
}
