//go:build interop

package production

import (
	"bufio"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"klamm/internal/testkit/testcluster"
)

// java returns a program with Kafka's client. Its last argument is the file with the settings of app.
func (c *cluster) java(program ...string) *exec.Cmd {
	options := append(testcluster.JavaOptions(testcluster.Jars(c, testcluster.Kafka4)),
		"-XX:-UsePerfData",         // its file is named by the process id, which repeats across the tests' namespaces
		"-Dsun.net.inetaddr.ttl=0") // the name server caches already
	return exec.Command("java", slices.Concat(options, program, []string{c.ClientConfig(app)})...)
}

// librdkafka returns a Python program. Its last arguments are the settings of app.
func (c *cluster) librdkafka(program ...string) *exec.Cmd {
	return exec.Command(testcluster.Installed(c, "INTEROP_PYTHON"), append(program,
		"bootstrap.servers="+strings.Join(c.Addrs(), ","), "security.protocol=SASL_SSL", "ssl.ca.location="+c.CA.CertFile,
		"sasl.mechanism=SCRAM-SHA-512", "sasl.username="+app, "sasl.password="+testcluster.Password)...)
}

// startProgram starts a program, and passes on the lines of its output until stop is called or the test ends.
func (c *cluster) startProgram(name string, cmd *exec.Cmd, take func(line string)) (stop func()) {
	var log strings.Builder
	cmd.Env, cmd.Stderr = testcluster.Env(), &log
	out, err := cmd.StdoutPipe()
	c.must(err)
	c.must(cmd.Start())
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			take(lines.Text())
		}
	})
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		reading.Wait()
		_ = cmd.Wait()
		testcluster.KeepLog(c, name, log.String())
	})
	c.Cleanup(stop)
	return stop
}
