package image

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/config"
)

// storage stands in for Kafka's tool that formats log dirs. klamm needs no format, so it only notes the users of
// --add-scram for the launcher.
func storage(args []string, usersDir string, stdout io.Writer) error {
	switch {
	case slices.Equal(args, []string{"random-uuid"}):
		fmt.Fprintln(stdout, randomUUID())
		return nil
	case len(args) == 0 || args[0] != "format":
		return errors.New("kafka-storage only has the commands format and random-uuid in this image")
	}
	for i, arg := range args {
		option, value, joined := strings.Cut(arg, "=")
		if option != "--add-scram" && option != "-S" {
			continue
		}
		if !joined && i+1 < len(args) {
			value = args[i+1]
		}
		name, password, err := parseScram(value)
		if err == nil {
			err = os.WriteFile(filepath.Join(usersDir, name), []byte(password), 0o600)
		}
		if err != nil {
			return fmt.Errorf("kafka-storage --add-scram: %w", err)
		}
	}
	fmt.Fprintln(stdout, "klamm needs no format: the broker prepares its log dirs when it starts.")
	return nil
}

// randomUUID returns an id in Kafka's form. None begins with a dash, which would look like an option.
func randomUUID() string {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // never fails
	id[0] &= 0x7f
	return base64.RawURLEncoding.EncodeToString(id)
}

// parseScram reads SCRAM-SHA-512=[name=alice,password=secret].
func parseScram(text string) (name, password string, err error) {
	_, list, _ := strings.Cut(text, "=[")
	fields := map[string]string{}
	for field := range strings.SplitSeq(strings.TrimSuffix(list, "]"), ",") {
		key, value, _ := strings.Cut(field, "=")
		if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
			value = value[1 : len(value)-1]
		}
		fields[strings.TrimSpace(key)] = value
	}
	switch name, password = fields["name"], fields["password"]; {
	case name == "" || password == "":
		return "", "", errors.New("write SCRAM-SHA-512=[name=NAME,password=PASSWORD]; saltedpassword is not supported")
	case name[0] == '.' || strings.Contains(name, "/"):
		return "", "", fmt.Errorf("the name %q begins with a dot or has a slash: create this user with klamm user create", name)
	}
	return name, password, nil
}

// standInForZooKeeper lets the launcher know that the ZooKeeper of its settings would only be this container's. It
// also opens ZooKeeper's port, because some modules wait for that.
func standInForZooKeeper(ctx context.Context, file string, stdout io.Writer) error {
	props, _, err := config.ReadProperties(file)
	if err != nil {
		return err
	}
	port := cmp.Or(strings.TrimSpace(props["clientPort"]), "2181")
	mark, err := offer(zooKeeperMark, func() string { return port })
	if err != nil {
		return err
	}
	defer mark.Close()
	l, err := net.Listen("tcp", ":"+port)
	if err != nil {
		return err
	}
	defer l.Close()
	go answer(l, func() string { return "" })
	fmt.Fprintln(stdout, "This image has no ZooKeeper. A broker in this container uses its embedded etcd instead; other programs cannot use port", port)
	<-ctx.Done()
	return nil
}

func isStandIn(addr string) bool {
	_, port, _ := net.SplitHostPort(addr)
	own, err := ask(zooKeeperMark)
	return err == nil && own == port && isLoopback(addr)
}

// standInDelay limits the wait for a stand-in that a script has started in the background.
const standInDelay = 30 * time.Second

// awaitStandIn reports whether the stand-in runs in place of a ZooKeeper. A broker must never leave a real one.
func awaitStandIn(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, standInDelay)
	defer cancel()
	for {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err == nil {
			_ = conn.Close() // it was only a check
			return isStandIn(addr)
		}
		if !wait.Sleep(ctx, 20*time.Millisecond) {
			return false
		}
	}
}

// ToolArguments lets one of Kafka's tools ask the broker of this container where a script names the stand-in for
// ZooKeeper.
func ToolArguments(args []string) []string {
	at := slices.Index(args, "--zookeeper")
	if at < 0 || at+1 == len(args) || !isStandIn(args[at+1]) {
		return args
	}
	if s, err := askBroker(); err == nil && s.Plaintext != "" {
		return slices.Replace(slices.Clone(args), at, at+2, "--bootstrap-server", s.Plaintext)
	}
	return args
}
