//go:build interop

package interop

import (
	"fmt"
	"slices"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func TestAChangedPasswordReplacesTheOldOneForEachMechanism(t *testing.T) {
	t.Parallel()
	secured := testport.Address(t)
	b := startBroker(t, "listeners=PLAINTEXT://"+testport.Address(t)+",SASL_PLAINTEXT://"+secured,
		"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512", "connection.failed.authentication.delay.ms=0")
	// accepting returns the mechanisms that accept a password.
	accepting := func(user, password string) (names []string) {
		auth := scram.Auth{User: user, Pass: password}
		for _, m := range []sasl.Mechanism{auth.AsSha256Mechanism(), auth.AsSha512Mechanism()} {
			cl, err := kgo.NewClient(kgo.SeedBrokers(secured), kgo.SASL(m))
			if err != nil {
				t.Fatal(err)
			}
			if cl.Ping(t.Context()) == nil {
				names = append(names, m.Name())
			}
			cl.Close()
		}
		return names
	}
	for user, mechanisms := range map[string][]string{
		"both": {"SCRAM-SHA-256", "SCRAM-SHA-512"}, "short": {"SCRAM-SHA-256"}, "long": {"SCRAM-SHA-512"},
	} {
		awaitOnly := func(password, not string) {
			testcluster.Await(t, fmt.Sprintf("%s only has the %s password", user, password), func() (bool, string) {
				got, others := accepting(user, password), accepting(user, not)
				return slices.Equal(got, mechanisms) && len(others) == 0, fmt.Sprintln(password, got, not, others)
			})
		}
		for _, m := range mechanisms {
			b.klamm("kafka-configs.sh", "--bootstrap-server", b.Addr, "--alter", "--user", user,
				"--add-config", m+"=[password=old]").ok(t)
		}
		awaitOnly("old", "new")
		commandInput(t, "new\n", testcluster.Binary(), "user", "password", user, "-b", b.Addr).ok(t)
		awaitOnly("new", "old")
	}
}
