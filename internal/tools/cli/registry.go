package cli

import (
	"cmp"
	"net/url"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

func registryFlag(f *pflag.FlagSet) {
	f.String("registry", "", "URL of another schema registry than the cluster's own (default: KLAMM_REGISTRY)")
}

// registry returns the schema registry that the options or the environment name, or else the cluster's own.
func (in *input) registry() (*ops.Registry, error) {
	address := cmp.Or(in.str("registry"), in.Getenv("KLAMM_REGISTRY"))
	if address == "" {
		return in.client.Registry(schemas.NewCache()), nil
	}
	registry, err := ops.RegistryAt(address, in.outside(), schemas.NewCache())
	return registry, Usage(err)
}

// registryCommand is shell.Command for a command that must go to the same registry as this one.
func (in *input) registryCommand(path string, args ...any) string {
	if registry, err := url.Parse(in.str("registry")); err == nil && in.flags.Changed("registry") {
		args = append(args, shell.Option("--registry", registry.Redacted()))
	}
	return shell.Command(path, args...)
}
