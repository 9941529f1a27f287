package cli

import (
	"fmt"
	"strings"
)

// UnknownCommit ends the version of a build that has not recorded its commit.
const UnknownCommit = "(commit unknown)"

// build describes this program.
type build struct {
	Version string `json:"version" col:",name"` // the release
	Build   string `json:"build"`               // the release with the commit and its date
}

func showVersion(in *input) (*result, error) {
	version := in.root.Version
	if strings.HasSuffix(version, UnknownCommit) {
		in.note("This build has not recorded its commit and date. To record them, run make build in a git clone, or build from an archive of git archive.")
	}
	release, _, _ := strings.Cut(version, " ")
	return Text(build{release, version}, fmt.Sprintln("klamm", version)), nil
}
