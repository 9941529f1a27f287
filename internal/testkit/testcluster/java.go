package testcluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Jars returns the directory with the jars of a Kafka release: the one that interop/setup.sh has printed, or else one
// that interop/jars.sh fills.
func Jars(t testing.TB, release Program) string {
	t.Helper()
	if dir := os.Getenv("KAFKA_JARS_" + strings.ReplaceAll(string(release), ".", "_")); dir != "" {
		return dir
	}
	module, err := exec.Command("go", "env", "GOMOD").Output()
	must(t, err)
	cmd := exec.Command("bash", filepath.Join(filepath.Dir(string(module)), "interop", "jars.sh"), string(release))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("interop/jars.sh cannot fetch the jars of Kafka %s: %v", release, err)
	}
	return strings.TrimSpace(string(out))
}

// JavaOptions returns the class path for a directory of jars, and options for a JVM that runs for seconds. If
// interop/setup.sh has stored a class archive beside the directory, the JVM loads its classes from that.
func JavaOptions(jars string) []string {
	options := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xlog:cds=off", "-Xlog:cds+dynamic=off",
		"-cp", filepath.Join(jars, "*")}
	archive := filepath.Join(filepath.Dir(jars), "classes.jsa")
	if _, err := os.Stat(archive); err == nil {
		options = append(options, "-XX:SharedArchiveFile="+archive)
	}
	return options
}

const log4jSettings = `log4j.rootLogger=INFO,out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=[%d] %p %m (%c)%n
log4j.logger.org=WARN
log4j.logger.kafka.log=WARN`

// ExecJava is like Exec for a JVM with a directory of jars, which logs to the node's log.
func (n *Node) ExecJava(jars string, args ...string) {
	n.t.Helper()
	options := append(JavaOptions(jars), "-Xmx400M", "-XX:+ExitOnOutOfMemoryError", "-Duser.timezone=UTC",
		"-Dlog4j.configuration=file:"+n.Write("log4j.properties", log4jSettings))
	if strings.HasPrefix(filepath.Base(filepath.Dir(jars)), "kafka-4.") { // its jars have no logger
		logger, _ := filepath.Glob(filepath.Join(Jars(n.t, Kafka3), "*reload4j*"))
		options = append(options, "-cp", strings.Join(append(logger, filepath.Join(jars, "*")), ":"))
	}
	n.Exec(slices.Concat([]string{"java"}, options, args)...)
}
