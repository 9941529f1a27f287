package cli

import (
	"cmp"
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
)

func describeUser(in *input) (*result, error) {
	d, err := in.client.DescribeUser(in, in.args[0])
	if err != nil {
		return nil, err
	}
	password := "no SCRAM password"
	if len(d.Mechanisms) > 0 {
		password = strings.Join(d.Mechanisms, " and ")
	} else if d.Unknown["mechanisms"] != "" {
		password = "passwords not known"
	}
	r := said(d, "%s, %s", d.Principal, password)
	switch {
	case d.IsOpen:
		r.head = append(r.head, "The brokers have no authorizer, so it may do everything.")
	case d.Exemptions != nil && d.Exemptions.SuperUser:
		r.head = append(r.head, "It is in super.users, so it may do everything, whatever the ACLs say.")
	case d.Exemptions != nil && d.Exemptions.WithoutACLs:
		r.head = append(r.head, "With allow.everyone.if.no.acl.found=true, it may also use each resource without ACLs.")
	}
	section := func(title string, rows any, count int) {
		lines := []string{title + ": none"}
		if reason := d.Unknown[strings.ToLower(title)]; reason != "" {
			lines = []string{title + ": not known (" + reason + ")"}
		} else if count > 0 {
			lines = in.lines(rows)
		}
		r.head = append(append(r.head, ""), lines...)
	}
	if !d.IsOpen {
		section("ACLs", accessRows(d.ACLs, d.Principal), len(d.ACLs))
	}
	section("Quotas", d.Quotas, len(d.Quotas))
	var clients []clientRow
	for _, c := range d.Clients {
		clients = append(clients, rowOfClient(c))
	}
	section("Clients", clients, len(clients))
	if r.tail = d.Notes; len(clients) > 0 && len(d.Clients[0].Problems) > 0 {
		r.tail = append(r.tail, "The cause and the next step: "+finding.DescribeClientCommand(d.Clients[0].ClientKey))
	}
	return r, nil
}

// accessRow has the ACLs of a resource that only differ in their operation.
type accessRow struct {
	On         string `col:"RESOURCE"`
	Operations string `col:"OPERATIONS"`
	Host       string `col:"HOST,drop=1"`
	Through    string `col:"THROUGH,drop=2"` // another principal than the user's
}

func accessRows(acls []klammapi.Rule, principal string) (rows []accessRow) {
	for _, acl := range acls {
		row := accessRow{On: acl.On}
		if acl.Host != "*" {
			row.Host = acl.Host
		}
		if acl.Principal != principal {
			row.Through = acl.Principal
		}
		at := slices.IndexFunc(rows, func(r accessRow) bool { r.Operations = ""; return r == row })
		if at < 0 {
			at, rows = len(rows), append(rows, row)
		}
		rows[at].Operations = strings.TrimPrefix(rows[at].Operations+", "+acl.May, ", ")
	}
	slices.SortStableFunc(rows, func(a, b accessRow) int { return cmp.Compare(a.On, b.On) })
	return rows
}
