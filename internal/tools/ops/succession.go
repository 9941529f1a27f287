package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

var errNoSuccessor = errors.New("no broker can start an etcd member now")

// successorOf returns the broker that takes over the etcd member of another one, or nil if none is needed. wanted is
// empty, the id of a broker, or id@host:port. The same members and brokers give the same result, so a handover that was
// interrupted continues.
func successorOf(leaving int32, members []klammapi.EtcdMember, staying []klammapi.Broker, wanted string) (*klammapi.Succession, error) {
	has, isSpare := klammapi.MemberOf(members, leaving)
	if !has && (wanted == "" || len(members) == 0) {
		return nil, nil
	}
	name := strconv.Itoa(int(leaving))
	others := slices.DeleteFunc(slices.Clone(members), func(m klammapi.EtcdMember) bool { return m.Broker == name || m.Broker == "?" }) // or it has never started
	if i := slices.IndexFunc(others, func(m klammapi.EtcdMember) bool { return !m.Votes() }); i >= 0 && (!isSpare || others[i].Role == "learner") {
		if id, err := strconv.ParseInt(others[i].Broker, 10, 32); err == nil && slices.ContainsFunc(staying, func(b klammapi.Broker) bool { return b.ID == int32(id) }) {
			return &klammapi.Succession{Leaving: leaving, Broker: int32(id), Address: others[i].Address}, nil
		}
		return nil, &Error{Kind: Failed, Text: fmt.Sprintf("the etcd member at %s is not a voter", others[i].Address),
			Cause: errNoSuccessor,
			Next:  "Start its broker and run this again. To see the etcd members: klamm cluster members"}
	}
	if len(others)%2 == 1 {
		return nil, nil
	}
	heirs := slices.DeleteFunc(slices.Clone(staying), func(b klammapi.Broker) bool { has, _ := klammapi.MemberOf(members, b.ID); return has })
	id, address, _ := strings.Cut(wanted, "@")
	if wanted != "" {
		if heirs = slices.DeleteFunc(heirs, func(b klammapi.Broker) bool { return strconv.Itoa(int(b.ID)) != id }); len(heirs) == 0 {
			return nil, &Error{Kind: Usage, Text: fmt.Sprintf("%q cannot be the successor, which must be a running "+
				"broker that stays and has no etcd member yet", id),
				Next: "Write the successor as 4 or as 4@kafka4.example.net:2380."}
		}
	}
	switch {
	case len(heirs) == 0 && isSpare:
		return nil, nil
	case len(heirs) == 0:
		return nil, &Error{Kind: Failed, Text: fmt.Sprintf("no other broker can take over the etcd member of broker %d", leaving), Cause: errNoSuccessor,
			Next: fmt.Sprintf("Add a broker first. Or accept that etcd tolerates no failure: klamm cluster members remove %d --config server.properties", leaving)}
	}
	inRack := map[string]int{}
	for _, b := range staying {
		if has, _ := klammapi.MemberOf(members, b.ID); has {
			inRack[b.Rack]++
		}
	}
	heir := slices.MinFunc(heirs, func(a, b klammapi.Broker) int { return cmp.Or(inRack[a.Rack]-inRack[b.Rack], cmp.Compare(a.ID, b.ID)) })
	return &klammapi.Succession{Leaving: leaving, Broker: heir.ID, Address: address}, nil
}

// memberAddress returns the address of a new member at a host. It has the port of the first member, or the next one
// that no member at this host uses.
func memberAddress(host string, members []klammapi.EtcdMember) string {
	_, text, _ := net.SplitHostPort(members[0].Address) // etcd has checked it
	for port, _ := strconv.Atoi(text); ; port++ {
		address := net.JoinHostPort(host, strconv.Itoa(port))
		if !slices.ContainsFunc(members, func(m klammapi.EtcdMember) bool { return m.Address == address && m.Broker != "?" }) {
			return address
		}
	}
}

// planSuccession completes the result of successorOf. A member is at the host at which the other brokers reach its
// broker, which clients may not know.
func (c *Client) planSuccession(ctx context.Context, leaving int32, members []klammapi.EtcdMember, staying []klammapi.Broker, wanted string) (*klammapi.Succession, error) {
	s, err := successorOf(leaving, members, staying, wanted)
	if s == nil || s.Address != "" {
		return s, err
	}
	var heir klammapi.Joining
	if err := c.Conn.AskBroker(ctx, s.Broker, "/etcd-members/joining", &heir); err != nil {
		return nil, err
	}
	s.Address = memberAddress(heir.Host, members)
	return s, nil
}

// votePause is the pause between two questions whether a new etcd member votes.
const votePause = 200 * time.Millisecond

// ErrStillJoining is the cause of the error of AwaitSuccessor if the new member may yet vote.
var ErrStillJoining = errors.New("the new etcd member is not a voter yet")

// AwaitSuccessor lets a broker start an etcd member, and waits up to patience until it votes. The broker continues
// without the client. It is safe to repeat. command is the one that has planned it, for the next step of an error.
func (c *Client) AwaitSuccessor(ctx context.Context, s *klammapi.Succession, patience time.Duration, command string) error {
	body, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := c.Conn.Send(ctx, s.Broker, &wire.OwnRequest{Path: "/etcd-members/join", Body: body}, &struct{}{}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	state := "it is starting"
	for wait.Sleep(ctx, votePause) {
		votes, waits, failure := c.successorVotes(ctx, s)
		switch {
		case votes:
			return nil
		case failure != "":
			return &Error{Kind: Failed, Text: fmt.Sprintf("broker %d cannot start an etcd member at %s: %s", s.Broker, s.Address, failure),
				Next: "Correct that, or choose another broker or address: " + command + " --successor BROKER@HOST:PORT"}
		case ctx.Err() == nil:
			state = waits
		}
	}
	return &Error{Kind: TimedOut,
		Text:  fmt.Sprintf("the etcd member of broker %d is not a voter yet: %s", s.Broker, state),
		Cause: ErrStillJoining, Next: fmt.Sprintf("Check that the other brokers reach %s. To continue: %s --successor %s",
			s.Address, command, shell.Word(s.String()))}
}

// successorVotes reports whether a new member votes. If it does not, waits is its state, or failure the reason why its
// broker has given up.
func (c *Client) successorVotes(ctx context.Context, s *klammapi.Succession) (votes bool, waits, failure string) {
	var heir klammapi.Joining
	switch err := c.Conn.AskBroker(ctx, s.Broker, "/etcd-members/joining", &heir); {
	case err != nil:
		return false, err.Error(), ""
	case heir.Failure != "":
		return false, "", heir.Failure
	case heir.Runs:
		return false, "it is copying the metadata", ""
	}
	members, err := c.EtcdMembers(ctx)
	if err != nil {
		return false, err.Error(), ""
	}
	i := slices.IndexFunc(members, func(m klammapi.EtcdMember) bool { return m.Broker == strconv.Itoa(int(s.Broker)) })
	if i < 0 {
		return false, "etcd does not list it", ""
	}
	return members[i].Votes(), fmt.Sprintf("it is a %s and %s", members[i].Role, members[i].State), ""
}
