package zkdoctor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"klamm/internal/coord"
	"klamm/internal/klammapi/finding"
)

// remove plans the removal of a node that is useless while another is absent.
func (v *view) remove(path, absent string) finding.Repair {
	n := v.nodes[path]
	return finding.Repair{Path: path, Version: n.Stat.Version, Czxid: n.Stat.Czxid, Absent: absent, Was: n.Data, What: "remove " + path}
}

// reduce plans the removal of entries from a request, or of the whole request if none remains.
func (v *view) reduce(n *coord.Node, some bool, rest []byte, how string) finding.Repair {
	r := finding.Repair{Path: n.Path, Version: n.Stat.Version, Czxid: n.Stat.Czxid, Was: n.Data, What: "remove " + n.Path}
	if some {
		r.Data, r.What = rest, "rewrite "+n.Path+" "+how
	}
	return r
}

// ErrNotGuarded reports that no repair is possible, because there is no controller epoch to check writes against.
var ErrNotGuarded = errors.New("/controller_epoch is absent, so writes cannot be checked against it")

// Plan collects the repairs of findings.
func Plan(findings []finding.Finding) []finding.Repair {
	var out []finding.Repair
	for _, f := range findings {
		out = append(out, f.Repair...)
	}
	return out
}

// guardTries limits the attempts of a repair when controllers are elected in between. In a crash loop, elections follow
// each other within about 40 ms.
const guardTries = 50

// Apply makes the writes of a plan in order and logs each. It only makes a write if the node is unchanged and no
// controller was elected since it was checked. It skips repairs that no longer apply.
func Apply(ctx context.Context, s coord.Store, plan []finding.Repair, log *slog.Logger) (done int, err error) {
	for _, r := range plan {
		reason, err := apply(ctx, s, r)
		switch {
		case err != nil:
			return done, fmt.Errorf("%s: %w", r.What, err)
		case reason != "":
			log.Warn("skipped a repair", "repair", r.What, "reason", reason)
		default:
			done++
			log.Info("made a repair", "repair", r.What, "was", string(r.Was), "now", string(r.Data), "version", r.Version)
		}
	}
	return done, nil
}

// apply returns the reason why the repair was skipped, or "" if it was made.
func apply(ctx context.Context, s coord.Store, r finding.Repair) (reason string, err error) {
	for range guardTries {
		epoch, err := s.Get(ctx, coord.ControllerEpochPath)
		if errors.Is(err, coord.ErrNoNode) {
			return "", ErrNotGuarded
		}
		if err != nil {
			return "", err
		}
		reason, err := passed(ctx, s, r)
		if err != nil || reason != "" {
			return reason, err
		}
		reason, err = writeRepair(ctx, s, r, coord.Guard{Path: epoch.Path, Version: epoch.Stat.Version})
		if !errors.Is(err, coord.ErrFenced) {
			return reason, err
		}
	}
	return "", fmt.Errorf("a controller was elected before each write, %d times: %w", guardTries, coord.ErrFenced)
}

// passed returns the reason why a repair no longer applies, or "" if it does.
func passed(ctx context.Context, s coord.Store, r finding.Repair) (string, error) {
	if r.Absent != "" {
		_, err := s.Get(ctx, r.Absent)
		switch {
		case err == nil:
			return r.Absent + " exists now", nil
		case !errors.Is(err, coord.ErrNoNode):
			return "", err
		}
	}
	n, err := s.Get(ctx, r.Path)
	switch {
	case errors.Is(err, coord.ErrNoNode):
		return "it is gone already", nil
	case err != nil:
		return "", err
	case n.Stat.Czxid != r.Czxid || n.Stat.Version != r.Version || !bytes.Equal(n.Data, r.Was):
		return "it has changed since it was examined", nil
	}
	return "", nil
}

func writeRepair(ctx context.Context, s coord.Store, r finding.Repair, guard coord.Guard) (string, error) {
	op := coord.Delete(r.Path, r.Version)
	if r.Data != nil {
		op = coord.Set(r.Path, r.Data, r.Version)
	}
	results, err := s.Batch(ctx, &guard, []coord.Op{op})
	if err != nil {
		return "", err
	}
	switch err := results[0].Err; {
	case errors.Is(err, coord.ErrNoNode), errors.Is(err, coord.ErrBadVersion):
		return "it has changed since it was examined", nil
	case errors.Is(err, coord.ErrNotEmpty):
		return "there are nodes below it", nil
	default:
		return "", err
	}
}
