package group

// lastCommit is the only sign of life of consumers that assign their partitions themselves.
type lastCommit struct {
	at Time
	// isNoSign is set for the commit of a member, and for restored offsets. The log does not have that.
	isNoSign bool
	// isOfConsumer is set if it is neither that nor an operator's reset. The log does not have that either.
	isOfConsumer bool
}

// sinceOwnCommit returns the time since a group without members has committed. It returns 0 if the group has members,
// or if the last commit was from one.
func (g *Group) sinceOwnCommit(now Time, members int) Time {
	if members > 0 || g.last.isNoSign || g.offsets.numStored == 0 {
		return 0
	}
	return max(now-g.last.at, g.last.at-now, 1) // a client can choose a time in the future
}
