package klammapi

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
)

// Connect is what status topics and groups show of Kafka Connect. All texts in it come from the writers of the topics.
type Connect struct {
	Clusters []ConnectCluster `json:"clusters"`
	// Unknown has whole sentences about the connectors that may be missing, each with a next step.
	Unknown []string `json:"unknown,omitempty"`
}

// ConnectCluster is the workers that share a status topic.
type ConnectCluster struct {
	StatusTopic string `json:"statusTopic"`
	Group       string `json:"group,omitempty"` // of the workers; "" if it is not known
	// MirrorMaker is set for MirrorMaker's own workers, which have no REST API.
	MirrorMaker bool            `json:"mirrorMaker,omitempty"`
	Workers     []ConnectWorker `json:"workers"`
	Connectors  []Connector     `json:"connectors"`
}

// ConnectWorker is a worker that is in the group, or that a status names.
type ConnectWorker struct {
	ID    string      `json:"id"` // the advertised host and port
	State WorkerState `json:"state"`
	Tasks int         `json:"tasks"`
	URL   string      `json:"url,omitempty"` // only while it is up
}

// WorkerState is whether a worker is a member of its group. A worker that dies leaves RUNNING in the status topic.
type WorkerState string

// The states of workers.
const (
	WorkerUp      WorkerState = "up"
	WorkerGone    WorkerState = "gone"
	WorkerUnknown WorkerState = "unknown"
)

// Connector is a connector with its tasks.
type Connector struct {
	Name string `json:"name"`
	ConnectStatus
	Tasks  []ConnectTask `json:"tasks"`
	Topics []string      `json:"topics"` // that it has read or written
	// Group is the consumer group of a sink, and Behind and Age its lag. Behind is -1 if no group or no lag is known.
	Group  string `json:"group,omitempty"`
	Behind Count  `json:"behind"`
	Age    Age    `json:"ageMs,omitempty"`
	// Restart is the command that restarts what has failed; "" if nothing has, or if there is no such request.
	Restart string `json:"restart,omitempty"`
}

// ConnectTask is a task of a connector.
type ConnectTask struct {
	ID int `json:"id"`
	ConnectStatus
}

// ConnectStatus is the last report of a worker about a connector or a task.
type ConnectStatus struct {
	State       string      `json:"state"` // Connect's: RUNNING, FAILED, PAUSED, STOPPED, RESTARTING or UNASSIGNED
	Worker      string      `json:"worker"`
	WorkerState WorkerState `json:"workerState"`
	Reported    time.Time   `json:"reported"`
	Cause       string      `json:"cause,omitempty"` // the innermost exception of Trace
	Trace       string      `json:"trace,omitempty"`
}

// Failed reports whether Connect has given it up.
func (s ConnectStatus) Failed() bool { return s.State == "FAILED" }

// Orphaned reports whether the state is that of a worker that has gone.
func (s ConnectStatus) Orphaned() bool {
	return s.WorkerState == WorkerGone && (s.State == "RUNNING" || s.State == "RESTARTING")
}

// Shown returns the state for people.
func (s ConnectStatus) Shown() string {
	if s.Orphaned() {
		return "worker gone"
	}
	return strings.ToLower(s.State)
}

// TaskStates counts the tasks by state, as in "2 running, 1 failed".
func (c Connector) TaskStates() string {
	var states []string
	counts := map[string]int{}
	for _, t := range c.Tasks {
		state := t.Shown()
		if t.Orphaned() {
			state = "without a worker"
		}
		if counts[state]++; counts[state] == 1 {
			states = append(states, state)
		}
	}
	for i, state := range states {
		states[i] = fmt.Sprint(counts[state], " ", state)
	}
	return cmp.Or(strings.Join(states, ", "), "none")
}

// FailedTasks returns the tasks that have failed.
func (c Connector) FailedTasks() []ConnectTask {
	return slices.DeleteFunc(slices.Clone(c.Tasks), func(t ConnectTask) bool { return !t.Failed() })
}

// Failure returns the status of the connector if it has failed, or else that of its first failed task, or nil.
func (c Connector) Failure() *ConnectStatus {
	if c.Failed() {
		return &c.ConnectStatus
	}
	if failed := c.FailedTasks(); len(failed) > 0 {
		return &failed[0].ConnectStatus
	}
	return nil
}

// WhatFailed names the parts that have failed, in a sentence. It returns "" if none has.
func (c Connector) WhatFailed() string {
	switch failed := c.FailedTasks(); {
	case c.Failed():
		return fmt.Sprintf("Connector %s has failed.", c.Name)
	case len(failed) == 1:
		return fmt.Sprintf("Task %d of connector %s has failed.", failed[0].ID, c.Name)
	case len(failed) > 1:
		return fmt.Sprintf("%d of the %d tasks of connector %s have failed.", len(failed), len(c.Tasks), c.Name)
	}
	return ""
}

// FailureTrace is a stack trace with the parts of a connector that have reported it.
type FailureTrace struct{ Of, Trace string }

// Traces returns each stack trace once. The tasks of a connector mostly fail in the same way.
func (c Connector) Traces() (all []FailureTrace) {
	at := map[string]int{}
	add := func(of, trace string) {
		if i, seen := at[trace]; seen {
			all[i].Of += ", " + of
		} else if trace != "" {
			at[trace], all = len(all), append(all, FailureTrace{"The stack trace of " + of, trace})
		}
	}
	add("the connector", c.Trace)
	for _, t := range c.Tasks {
		add(fmt.Sprint("task ", t.ID), t.Trace)
	}
	return all
}

// Summary names the status topic and the workers, in whole sentences.
func (c ConnectCluster) Summary() string {
	if len(c.Connectors) == 0 {
		return fmt.Sprintf("Status topic %s has no connectors.", c.StatusTopic)
	}
	text := "Status topic " + c.StatusTopic
	if c.MirrorMaker {
		text += " of MirrorMaker"
	}
	if c.Group != "" {
		text += ", group " + c.Group
	}
	text += "."
	byState := map[WorkerState][]string{}
	for _, w := range c.Workers {
		byState[w.State] = append(byState[w.State], w.ID)
	}
	add := func(state WorkerState, label string) {
		if ids := byState[state]; ids != nil {
			text += " " + label + ": " + strings.Join(ids, ", ") + "."
		}
	}
	add(WorkerUp, "Workers")
	add(WorkerGone, "Workers that are gone")
	add(WorkerUnknown, "Workers that may be gone (they are in no group that you can see)")
	return text
}

// Deserted reports whether all workers are known to be gone.
func (c ConnectCluster) Deserted() bool {
	return len(c.Workers) > 0 && !slices.ContainsFunc(c.Workers, func(w ConnectWorker) bool { return w.State != WorkerGone })
}

// RestartCommand returns the request that restarts what has failed of a connector, or "" if no worker would take it.
// Any worker passes the request on.
func (c ConnectCluster) RestartCommand(of Connector) string {
	failure := of.Failure()
	if failure == nil || c.MirrorMaker || c.Deserted() {
		return ""
	}
	worker := url.URL{Scheme: "http", Host: failure.Worker}
	for _, w := range c.Workers {
		if at, err := url.Parse(w.URL); err == nil && w.State == WorkerUp && at.Host != "" {
			if worker.Host = at.Host; at.Scheme == "https" {
				worker.Scheme = at.Scheme
			}
			if w.ID == failure.Worker {
				break
			}
		}
	}
	if !isHostAndPort(worker.Host) {
		return ""
	}
	request := worker.String() + "/connectors/" + url.PathEscape(of.Name) + "/restart?includeTasks=true&onlyFailed=true"
	return shell.Command("curl -X POST", request)
}

// isHostAndPort reports whether a text cannot change the path or the user of a URL.
func isHostAndPort(text string) bool {
	at, err := url.Parse("http://" + text)
	return err == nil && at.Host == text && at.Port() != ""
}

// RestartAdvice says how to restart what has failed if there is no command for it.
func (c ConnectCluster) RestartAdvice() string {
	switch {
	case c.MirrorMaker:
		return "Restart MirrorMaker."
	case c.Deserted():
		return "Start a worker, which also starts the failed tasks."
	}
	return "Send POST /connectors/NAME/restart?includeTasks=true&onlyFailed=true to a worker."
}
