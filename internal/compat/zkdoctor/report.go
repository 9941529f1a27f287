package zkdoctor

import (
	"fmt"
	"io"
	"strings"
	"time"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/shell"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

// Report is an examination and its result.
type Report struct {
	Version    int               `json:"version"` // of this layout: 1
	Source     string            `json:"source"`
	TakenAt    time.Time         `json:"takenAt"`
	Nodes      int               `json:"nodes"`
	Topics     int               `json:"topics"`
	Brokers    []int32           `json:"brokers"`
	Controller string            `json:"controller"`
	Asked      bool              `json:"brokersAsked"`
	Volumes    []klammapi.Volume `json:"volumes,omitempty"`
	Findings   []finding.Finding `json:"-"`                    // see Document
	ClientGaps []string          `json:"clientGaps,omitempty"` // why problems of clients may be missing
}

// NewReport analyses an observation.
func NewReport(source string, o Observation) Report {
	last := o.First
	if o.Second != nil {
		last = o.Second
	}
	v := newView(last)
	r := Report{
		Version: 1, Source: source, TakenAt: last.Taken.UTC(), Nodes: len(last.Nodes), Asked: o.Brokers != nil,
		Brokers: []int32{}, Findings: Analyse(o), Topics: len(v.names[coord.TopicsPath]), Controller: "none",
	}
	if r.Findings == nil {
		r.Findings = []finding.Finding{}
	}
	for _, id := range v.live {
		r.Brokers = append(r.Brokers, int32(id))
	}
	if id := v.controllerID(); id != cluster.NoBroker {
		r.Controller = brokerName(id)
	}
	if e, err := epochOf(v); err == nil {
		r.Controller += fmt.Sprintf(", epoch %d", e)
	}
	return r
}

// Document is the layout of a report in JSON and YAML.
type Document struct {
	Report
	Findings []Entry `json:"findings"`
}

// Entry is a finding in a Document. It has the effect and the end in one field.
type Entry struct {
	Code     string             `json:"code"`
	Severity finding.Severity   `json:"severity"`
	Subject  string             `json:"subject"`
	What     string             `json:"what"`
	Evidence []finding.Evidence `json:"evidence,omitempty"`
	Why      string             `json:"why"`
	Next     string             `json:"next"`
	Runbook  string             `json:"runbook"`
	Repair   []finding.Repair   `json:"repair,omitempty"`
}

// Document returns the report for programs.
func (r Report) Document() Document {
	d := Document{r, []Entry{}}
	for _, f := range r.Findings {
		d.Findings = append(d.Findings,
			Entry{f.Code, f.Severity, f.Subject, f.What, f.Evidence, f.Why(), f.Next, f.Runbook(), f.Repair})
	}
	return d
}

const (
	valueWidthMax = 160 // in the text; the JSON output has all
	evidenceMax   = 6
	sameKindMax   = 5
)

// WriteText writes the report for people. columns is the width of the terminal, or 0 for a pipe.
func (r Report) WriteText(w io.Writer, columns int) error {
	p := &page{columns: columns}
	p.line("", fmt.Sprintf("%s: %s, %s registered, controller: %s", r.Source, count(r.Topics, "topic"), count(len(r.Brokers), "broker"), r.Controller))
	for _, v := range r.Volumes {
		p.line(fmt.Sprintf("  broker %d: ", v.Broker), fmt.Sprintf("%s is %s. %s", v.Name(), v.Use(), v.Content()))
	}
	counts, kinds := map[finding.Severity]int{}, map[string]int{}
	for i, f := range r.Findings {
		counts[f.Severity]++
		if kinds[f.Code]++; kinds[f.Code] <= sameKindMax {
			writeFinding(p, f, i > 0 && r.Findings[i-1].Code == f.Code && r.Findings[i-1].Why() == f.Why())
		}
		if last := i+1 == len(r.Findings) || r.Findings[i+1].Code != f.Code; last && kinds[f.Code] > sameKindMax {
			p.heading(f.Severity, fmt.Sprintf("%s: %d more; -o json lists all", f.Code, kinds[f.Code]-sameKindMax))
		}
	}
	if len(r.Findings) == 0 {
		p.WriteString("\nNothing found.\n")
	} else {
		fmt.Fprintf(p, "\n%s, %s, %d for information\n", count(counts[finding.Error], "error"), count(counts[finding.Warning], "warning"), counts[finding.Info])
	}
	if len(r.ClientGaps) > 0 {
		p.paragraph("", "Problems of clients may be missing. "+strings.Join(r.ClientGaps, " "))
	}
	_, err := io.WriteString(w, p.String())
	return err
}

// writeFinding writes a finding. It leaves out the reason and the runbook if the previous finding has the same.
func writeFinding(p *page, f finding.Finding, sameWhy bool) {
	p.heading(f.Severity, fmt.Sprintf("%s [%s]", f.Code, f.Subject))
	p.paragraph(indent, f.What)
	for i, e := range f.Evidence {
		if i == evidenceMax && len(f.Evidence) > evidenceMax+1 {
			p.line(indent+"  ", fmt.Sprintf("... and %d more; -o json lists all", len(f.Evidence)-i))
			break
		}
		p.line(indent+"| ", e.Where+": "+loglevel.Clip(shell.Clean(e.Value), valueWidthMax))
	}
	if !sameWhy {
		p.paragraph(indent+"why:  ", f.Why())
	}
	if strings.HasPrefix(f.Next, "klamm ") || strings.HasPrefix(f.Next, "curl ") {
		p.command(indent+"next: ", f.Next)
	} else {
		p.paragraph(indent+"next: ", f.Next)
	}
	if !sameWhy {
		p.command(indent+"see:  ", f.Runbook())
	}
}

// WritePlan writes repairs in readable form, each with the old content.
func WritePlan(w io.Writer, plan []finding.Repair) {
	for i, r := range plan {
		fmt.Fprintf(w, "%3d. %s\n", i+1, shell.Clean(r.What))
		if was := shell.Clean(string(r.Was)); was != "" {
			fmt.Fprintf(w, "     was  %s\n", was)
		}
		if r.Data != nil {
			fmt.Fprintf(w, "     now  %s\n", shell.Clean(string(r.Data)))
		}
		if r.Absent != "" {
			fmt.Fprintf(w, "     only while %s is absent\n", shell.Clean(r.Absent))
		}
	}
}
