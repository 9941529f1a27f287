package cli

import "cmp"

// A context or a variable chooses the cluster without a trace in the command line. So changes and their questions name
// it. Programs get the output that they were written against.

// target returns the context of this run, and the address of its first broker. The context is "" if none has chosen the
// brokers. Both are "" if the command line shows the address, or if nothing has named a cluster.
func (in *input) target() (context, address string) {
	at, err := in.cluster()
	brokers := brokerList(at.Brokers)
	switch {
	case err != nil, in.client == nil, in.brokers != "", len(brokers) == 0, at.name == "" && at.Brokers == defaultBroker:
		return "", ""
	case in.contextName == "" && in.Getenv("KLAMM_BROKERS") != "": // it replaces the brokers of KLAMM_CONTEXT
		return "", brokers[0]
	}
	return at.name, brokers[0]
}

// announceTarget prints the first line of a change, above its preview, its result or its error.
func (in *input) announceTarget() {
	if !in.Terminal || !in.ForPeople() {
		return
	}
	switch context, address := in.target(); {
	case context != "":
		in.note("In context %s (%s):", context, address)
	case address != "":
		in.note("In the cluster at %s:", address)
	}
}

// withTarget returns a question that begins with its cluster, because a long preview pushes the first line away.
func (in *input) withTarget(question string) string {
	if name := cmp.Or(in.target()); name != "" {
		return "[" + name + "] " + question
	}
	return question
}
