package image

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

const (
	// user runs the containers of the image.
	user = 65532

	program    = "/klamm"
	dataDir    = "/data"
	markFile   = "/etc/klamm/image"
	usersDir   = "/etc/klamm/users" // a file for each user, with the password
	sharedFile = "/mnt/shared/config/server.properties"
	toolsDir   = "/opt/kafka/bin"
	binDir     = "/usr/local/bin"
	confluent  = "/etc/confluent/docker"
)

// kafkaLogDirs are the default log dirs of the images of Confluent, Apache and Bitnami, where people mount volumes.
var kafkaLogDirs = []string{"/var/lib/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs", "/bitnami/kafka/data"}

// scripts has the lines of each script. Start scripts append to those of Confluent that are empty, or overwrite them.
var scripts = map[string]string{
	"/etc/kafka/docker/run":    `exec /klamm serve --image "$@"`,
	confluent + "/launch":      `exec /klamm serve --image "$@"`,
	confluent + "/bash-config": "",
	confluent + "/configure":   "",
	confluent + "/ensure":      "",
	confluent + "/run":         "set -e\n" + confluent + "/configure\n" + confluent + "/ensure\nexec " + confluent + "/launch",

	toolsDir + "/kafka-storage.sh":          `exec /klamm image kafka-storage "$@"`,
	toolsDir + "/zookeeper-server-start.sh": `exec /klamm image zookeeper-server-start "$@"`,
}

// WriteFiles writes all files of the image below a folder, except the program and the base system. It needs root.
func WriteFiles(root string, tools []string) error {
	var errs []error
	at := func(name string) string {
		name = filepath.Join(root, name)
		errs = append(errs, os.MkdirAll(filepath.Dir(name), 0o755))
		return name
	}
	folder := func(name string, mode fs.FileMode, owner int) {
		name = at(name)
		errs = append(errs, os.MkdirAll(name, 0o755), os.Chown(name, owner, owner), os.Chmod(name, mode))
	}
	folder("/tmp", 0o777|fs.ModeSticky, 0)
	folder("/etc/kafka/secrets", 0o755, 0)
	// A new volume takes over the owner of the folder that it is mounted on.
	for _, name := range []string{dataDir, confluent, usersDir, "/var/lib/kafka", "/bitnami", "/bitnami/kafka"} {
		folder(name, 0o755, user)
	}
	for _, name := range kafkaLogDirs {
		folder(name, 0o750, user)
	}
	errs = append(errs, os.WriteFile(at(markFile), nil, 0o644), os.Symlink(program, at(binDir+"/klamm")))
	onPath := func(tool string) {
		errs = append(errs, os.Symlink(toolsDir+"/"+tool, at(binDir+"/"+tool)), os.Symlink(toolsDir+"/"+tool, at(binDir+"/"+strings.TrimSuffix(tool, ".sh"))))
	}
	for name, lines := range scripts {
		errs = append(errs, os.WriteFile(at(name), []byte("#!/bin/bash\n"+lines+"\n"), 0o755))
		switch path.Dir(name) {
		case confluent:
			errs = append(errs, os.Chown(at(name), user, user))
		case toolsDir:
			onPath(path.Base(name))
		}
	}
	for _, tool := range tools {
		if _, standsIn := scripts[toolsDir+"/"+tool]; !standsIn {
			errs = append(errs, os.Symlink(program, at(toolsDir+"/"+tool)))
			onPath(tool)
		}
	}
	return errors.Join(errs...)
}
