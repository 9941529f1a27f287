// Package testcluster runs the servers of tests: klamm of any release, Kafka and ZooKeeper, each as a [Node] with its
// own directory and log. It has their certificates and networks, and the one way to wait for them, [Await].
// Production is its profile with host names, TLS and small disks.
package testcluster

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/base/panics"
)

const binaryVariable = "KLAMM_INTEROP_BINARY"

// Binary returns the path of this tree's klamm, which Main has built.
func Binary() string { return os.Getenv(binaryVariable) }

// Main builds klamm, unless KLAMM_INTEROP_BINARY names a binary, and runs the tests of a package. They fail if a broker
// has recovered a panic, even if no test has noticed. Main does not return.
func Main(m *testing.M) {
	withBinary(func(dir string) (int, error) {
		if err := os.Setenv(panics.ReportsVariable, dir); err != nil {
			return 0, err
		}
		code := m.Run()
		reports, err := filepath.Glob(filepath.Join(dir, "*"))
		for _, file := range reports {
			text, _ := os.ReadFile(file)
			fmt.Fprintf(os.Stderr, "FAIL: a broker has panicked:\n%s\n", text)
			code = 1
		}
		return code, err
	})
}

// withBinary builds klamm if that is needed, calls run with an empty directory, and exits with its code.
func withBinary(run func(dir string) (int, error)) {
	code, err := func() (int, error) {
		dir, err := os.MkdirTemp("", "klamm-interop")
		if err != nil {
			return 0, err
		}
		defer os.RemoveAll(dir)
		if Binary() == "" {
			if err := build(filepath.Join(dir, "klamm")); err != nil {
				return 0, err
			}
		}
		empty := filepath.Join(dir, "run")
		if err := os.Mkdir(empty, 0o700); err != nil {
			return 0, err
		}
		return run(empty)
	}()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func build(binary string) error {
	out, err := exec.Command("go", "build", "-ldflags=-w", "-o", binary, "klamm/cmd/klamm").CombinedOutput()
	if err != nil {
		return fmt.Errorf("build klamm: %w\n%s", err, out)
	}
	return os.Setenv(binaryVariable, binary)
}

// brokersPerCore is the number of brokers that share a core. They mostly wait for timers. With many more, their starts
// starve each other until sessions expire.
const brokersPerCore = 9

// Budget lets as many parallel tests run at once as the cores can bear. brokers is the number that a usual test of the
// package runs; a JVM counts as three. TestMain calls it, and the flag -parallel overrides it.
func Budget(brokers int) {
	_ = flag.Set("test.parallel", strconv.Itoa(max(1, runtime.GOMAXPROCS(0)*brokersPerCore/brokers)))
}

// Env returns the environment without the variables that configure a broker.
func Env() []string {
	return slices.DeleteFunc(os.Environ(), func(kv string) bool {
		return strings.HasPrefix(kv, "KAFKA_") || strings.HasPrefix(kv, "KLAMM_") || strings.HasPrefix(kv, "CLUSTER_ID=")
	})
}

// Installed returns a variable that interop/setup.sh has printed.
func Installed(t testing.TB, variable string) string {
	t.Helper()
	value := os.Getenv(variable)
	if value == "" {
		t.Fatalf("%s is not set: run the tests by `make interop`, or eval the output of interop/setup.sh", variable)
	}
	return value
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
