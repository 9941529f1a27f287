package console

import (
	"cmp"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func resetForm(r *request, f *form) planner {
	group := r.path("group")
	f.Title, f.Back, f.IsOpen = "Reset the offsets of "+group, groupAddress(group), true
	position := f.add(field{Name: "to", Label: "New position", Value: "earliest", IsRequired: true,
		Hint: "latest, earliest, a time in UTC (2026-12-17 14:30), an offset, a number of records back (-1000) or " +
			"ahead (+1), group:OTHER, or the text of a file from --save"})
	topics := f.add(field{Name: "topic", Label: "Only these topics or partitions", Placeholder: "orders, or orders:0,3",
		IsRare: true})
	for _, to := range []string{"latest", "earliest"} {
		query := queryOf(map[string]string{"to": to, "topic": topics.text()})
		f.Links = append(f.Links, button{"To " + to, f.Back + "/seek?" + query})
	}
	return func(r *request) (*change.Plan, error) {
		var scope []string
		if topics.text() != "" {
			scope = []string{topics.text()}
		}
		to, err := ops.ParsePosition(position.text(), r.o.Now().UTC(), nil)
		partitions, badScope := ops.ParseScope(scope, nil)
		if err := cmp.Or(err, badScope); err != nil {
			return nil, err
		}
		to.Partitions = partitions
		p, err := change.ResetAnyGroup(r, r.client, group, to)
		if strings.Contains(nextOf(err), "--topic") {
			topics.IsRare = false
			err = badInput("Name a topic below.", "%s", withoutNext(err))
		}
		return p, err
	}
}

func deleteGroupForm(r *request, f *form) planner {
	group := r.path("group")
	f.Title, f.Back, f.Next = "Delete group "+group, groupAddress(group), "/groups"
	f.NextAfterUndo = f.Back
	return func(r *request) (*change.Plan, error) {
		switch g, err := r.client.Group(r, group); {
		case err != nil:
			return nil, err
		case g.Members > 0:
			return &change.Plan{Question: "Group " + group + " cannot be deleted while it runs.",
				Effect: "It has " + klammapi.Plural(g.Members, "member") + ". Stop its consumers first."}, nil
		}
		return change.DeleteGroup(r, r.client, group, nil)
	}
}
