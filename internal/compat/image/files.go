package image

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"klamm/internal/compat/kafkatool"
)

const (
	// user runs the containers of the image.
	user = 65532

	program  = "/klamm"
	dataDir  = "/data"
	markFile = "/etc/klamm/image"
	usersDir = "/etc/klamm/users" // a file for each user, with the password
	toolsDir = "/opt/kafka/bin"
	binDir   = "/usr/local/bin"

	apache          = "/etc/kafka/docker"
	apacheConfig    = "/opt/kafka/config"
	apacheMounted   = "/mnt/shared/config"
	confluent       = "/etc/confluent/docker"
	bitnami         = "/opt/bitnami/scripts/kafka"
	bitnamiConfig   = "/opt/bitnami/kafka/config"
	bitnamiMounted  = "/bitnami/kafka/config"
	debeziumDataDir = "/kafka/data"
)

// kafkaLogDirs are the default log dirs of the images of Confluent, Apache and Bitnami, where people mount volumes.
var kafkaLogDirs = []string{"/var/lib/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs", "/bitnami/kafka/data"}

// writable are the folders that the user of one of these images may write to. Here every user may, because containers
// run as 1000, as 1001, as a random id, or as this image's own. A new volume takes over the mode of its folder.
var writable = []string{
	dataDir, usersDir, "/home/appuser", "/usr/logs", "/var/lib/kafka", "/var/log/kafka", "/var/log/confluent",
	"/etc/kafka", "/etc/kafka/secrets", apache, confluent, apacheMounted, "/opt/kafka", toolsDir, apacheConfig,
	apacheConfig + "/kraft", "/bitnami", "/bitnami/kafka", "/opt/bitnami/kafka", bitnamiConfig, "/kafka", debeziumDataDir,
}

const launcher = `exec /klamm serve --image "$@"`

// scripts has the lines of each script. Start scripts append to the empty ones, or overwrite them.
var scripts = map[string]string{
	apache + "/run":               "set -e\n. " + apache + "/configure\nexec " + apache + `/launch "$@"`,
	apache + "/launch":            launcher,
	apache + "/bash-config":       "",
	apache + "/configure":         "",
	apache + "/configureDefaults": "",
	"/__cacert_entrypoint.sh":     `exec "$@"`,

	confluent + "/run":         "set -e\n" + confluent + "/configure\n" + confluent + "/ensure\nexec " + confluent + "/launch",
	confluent + "/launch":      launcher,
	confluent + "/bash-config": "",
	confluent + "/configure":   "",
	confluent + "/ensure":      "",
	binDir + "/cub":            `exec /klamm image cub "$@"`,

	bitnami + "/entrypoint.sh": `exec "$@"`,
	bitnami + "/setup.sh":      "",
	bitnami + "/run.sh":        launcher,

	toolsDir + "/kafka-storage.sh":          `exec /klamm image kafka-storage "$@"`,
	toolsDir + "/zookeeper-server-start.sh": `exec /klamm image zookeeper-server-start "$@"`,
	toolsDir + "/kafka-server-start.sh":     `if [ "$1" = -daemon ]; then shift; ` + launcher + " & exit; fi\n" + launcher,
}

// links has the target of each symbolic link.
var links = map[string]string{
	binDir + "/klamm": program, binDir + "/dub": "cub", binDir + "/ub": "cub",
	"/entrypoint.sh": bitnami + "/entrypoint.sh", "/run.sh": bitnami + "/run.sh",
	"/opt/bitnami/kafka/bin": toolsDir, "/kafka/bin": toolsDir,
}

// withoutJava returns the script for one of Kafka's that has no counterpart.
func withoutJava(name string) string {
	return `echo "${0##*/}: klamm's image does not have this program. ` + kafkatool.InsteadOf(name) + `" >&2; exit 1`
}

// exampleSettings are those of the example file in Apache's image, which commands edit and pass to kafka-server-start.
const exampleSettings = `process.roles=broker,controller
node.id=1
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://localhost:9092
log.dirs=/tmp/kraft-combined-logs
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
`

// WriteFiles writes all files of the image below a folder, except the program and the base system. It needs root.
func WriteFiles(root string, tools []string) error {
	w := &fileWriter{root: root}
	w.folder("/tmp", 0o777|fs.ModeSticky, 0)
	for _, name := range writable {
		w.folder(name, 0o777, user)
	}
	for _, name := range kafkaLogDirs {
		w.folder(name, 0o777|fs.ModeSticky, user)
	}
	w.file(markFile, "", 0o444)
	w.file(apacheConfig+"/server.properties", exampleSettings, 0o444)
	w.file(apacheConfig+"/kraft/server.properties", exampleSettings, 0o444)
	for name, target := range links {
		w.link(name, target)
	}
	for name, lines := range scripts {
		w.script(name, lines)
	}
	for _, name := range kafkatool.Missing() {
		if file := toolsDir + "/" + name + ".sh"; scripts[file] == "" {
			w.script(file, withoutJava(name))
		}
	}
	for _, tool := range tools {
		w.link(toolsDir+"/"+tool, program)
		w.putOnPath(tool)
	}
	return errors.Join(w.errs...)
}

// fileWriter writes below a root, and collects the errors.
type fileWriter struct {
	root string
	errs []error
}

// at returns the path of a name, after creating its parents.
func (w *fileWriter) at(name string) string {
	name = filepath.Join(w.root, name)
	w.errs = append(w.errs, os.MkdirAll(filepath.Dir(name), 0o755))
	return name
}

func (w *fileWriter) folder(name string, mode fs.FileMode, owner int) {
	name = w.at(name)
	w.errs = append(w.errs, os.MkdirAll(name, 0o755), os.Chown(name, owner, owner), os.Chmod(name, mode))
}

// file writes a file, which is as writable as its folder.
func (w *fileWriter) file(name, text string, mode fs.FileMode) {
	if slices.Contains(writable, path.Dir(name)) {
		mode |= 0o222
	}
	name = w.at(name)
	w.errs = append(w.errs, os.WriteFile(name, []byte(text), mode), os.Chmod(name, mode))
}

func (w *fileWriter) script(name, lines string) {
	w.file(name, "#!/bin/bash\n"+lines+"\n", 0o555)
	if path.Dir(name) == toolsDir {
		w.putOnPath(path.Base(name))
	}
}

func (w *fileWriter) link(name, target string) {
	name = w.at(name)
	w.errs = append(w.errs, os.Symlink(target, name))
}

// putOnPath also gives a tool the name and the place that it has in Confluent's image.
func (w *fileWriter) putOnPath(tool string) {
	short := strings.TrimSuffix(tool, ".sh")
	for _, name := range []string{binDir + "/" + tool, binDir + "/" + short, "/usr/bin/" + short} {
		w.link(name, toolsDir+"/"+tool)
	}
}
