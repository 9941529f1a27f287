// Package image makes klamm's container image behave like those of Apache, Confluent and Bitnami. Compose files and the
// modules of Testcontainers call the scripts of these images, and wait for lines in their logs.
//
// The image has scripts of one line at these paths. They run `klamm image VERB`, or the launcher, which is
// `klamm serve --image`.
package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
)

// Inside reports whether this process runs in the image.
func Inside() bool { return exists(markFile) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Main runs a verb of `klamm image` and returns its exit code. klamm runs one of klamm's commands, and tools are the
// names of Kafka's tools.
func Main(ctx context.Context, args, tools []string, klamm func(args []string) int, stdout, stderr io.Writer) int {
	verb := ""
	if len(args) > 0 {
		verb, args = args[0], args[1:]
	}
	var err error
	switch {
	case verb == "enter" && !isProgram(args):
		return klamm(args)
	case verb == "enter":
		err = replaceProcess(args)
	case verb == "files" && len(args) == 1:
		err = WriteFiles(args[0], tools)
	case verb == "health":
		err = checkHealth(ctx, os.Environ(), stdout)
	case verb == "cub":
		err = cub(ctx, args)
	case verb == "kafka-storage":
		err = storage(args, usersDir, stdout)
	case verb == "zookeeper-server-start" && len(args) > 0:
		err = standInForZooKeeper(ctx, args[0], stdout)
	case verb == "node-label" && len(args) == 3:
		err = saveNodeLabel(ctx, args[0], args[1], args[2])
	default:
		err = errors.New("this command is for the scripts of the container image; docs/guide/containers.md describes it")
	}
	if err != nil {
		fmt.Fprintln(stderr, "klamm:", err)
		return 1
	}
	return 0
}

// isProgram reports whether the command of a container is another program, such as sh. Otherwise it is one of klamm's
// commands, such as serve.
func isProgram(args []string) bool {
	if len(args) == 0 || slices.Contains([]string{"groups", "users", "man"}, args[0]) { // both, and klamm had them first
		return false
	}
	_, err := exec.LookPath(args[0])
	return err == nil || args[0] != "" && (args[0][0] == '/' || args[0][0] == '.')
}

func replaceProcess(args []string) error {
	path, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	return fmt.Errorf("run %s: %w", path, syscall.Exec(path, args, os.Environ()))
}
