//go:build interop

package containers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

const (
	// roleVariable makes the test binary the first process of a container.
	roleVariable = "CONTAINERS_TEST_ROLE"
	gateway      = "198.18.0.1"
	imageUser    = 65532
	imagePath    = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	patience     = testcluster.Patience
)

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) == "container" {
		fmt.Fprintln(os.Stderr, becomeContainer())
		os.Exit(1)
	}
	if err := testcluster.Releases[testcluster.LastRelease].DownloadModules(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	testcluster.MainIsolated(m, func() error {
		return ip(1, "link add br0 address 02:00:00:00:00:01 type bridge", "addr add "+gateway+"/24 dev br0", "link set br0 up")
	})
}

// ip runs commands of ip in the network of a process.
func ip(pid int, commands ...string) error {
	cmd := exec.Command("nsenter", "-t", strconv.Itoa(pid), "-n", "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}

var lastAddress atomic.Int32

func newAddress() string { return fmt.Sprint("198.18.0.", 2+lastAddress.Add(1)%250) }

// instruction returns the list that an instruction of the Dockerfile ends with.
func instruction(name string) (list []string) {
	text, _ := os.ReadFile("../../Dockerfile")
	if m := regexp.MustCompile(`(?m)^` + name + ` .*?(\[.*\])$`).FindSubmatch(text); m == nil || json.Unmarshal(m[1], &list) != nil {
		panic("the Dockerfile has no list for " + name)
	}
	return list
}

// basePrograms stand in for the base system. They are all that the scripts of the image and of the modules call.
var basePrograms = []string{"bash", "sleep", "sed", "hostname", "cut"}

// baseFiles returns the programs of the base system, and their libraries and klamm's, by their paths in the image.
var baseFiles = sync.OnceValues(func() (map[string]string, error) {
	files, programs := map[string]string{}, []string{testcluster.Binary()}
	for _, name := range basePrograms {
		path, err := exec.LookPath(name)
		if err != nil {
			return nil, err
		}
		files["/bin/"+name], programs = path, append(programs, path)
	}
	files["/bin/sh"], files["/dev/null"] = files["/bin/bash"], "/dev/null"
	out, _ := exec.Command("ldd", programs...).Output() // it fails for a static klamm
	for _, m := range regexp.MustCompile(`(/\S+) \(0x`).FindAllStringSubmatch(string(out), -1) {
		files[m[1]] = m[1]
	}
	return files, nil
})

type mount struct {
	From, To string
	ReadOnly bool
}

// spec describes a container.
type spec struct {
	Program           testcluster.Program // the image's klamm; "" for that of this tree
	Hostname, Address string
	Command, Env      []string // Command includes the entry point
	Mounts            []mount
	ReadOnly          bool // the root file system
	Root              string
	User, Group       int // the image's, if User is 0
}

// container is a running container, or one that has ended.
type container struct {
	spec
	cmd   *exec.Cmd
	ended chan struct{}
	mu    sync.Mutex
	log   bytes.Buffer
}

func (c *container) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.Write(p)
}

func (c *container) logs() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.String()
}

// startContainer makes the image's file system in the empty folder s.Root, and runs a command in it.
func startContainer(s spec) (*container, error) {
	base, err := baseFiles()
	if err != nil {
		return nil, err
	}
	klamm := cmp.Or(s.Program, testcluster.Klamm).Binary()
	s.Mounts = append(slices.Clone(s.Mounts), mount{From: klamm, To: "/klamm"})
	if out, err := exec.Command(klamm, "image", "files", s.Root).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("write the image's files: %w: %s", err, out)
	}
	for to, from := range base {
		s.Mounts = append(s.Mounts, mount{From: from, To: to})
	}
	if s.User == 0 {
		s.User, s.Group = imageUser, imageUser
	}
	s.Env = append([]string{"PATH=" + imagePath, "HOME=/", "HOSTNAME=" + s.Hostname}, s.Env...)
	c := &container{spec: s, cmd: exec.Command("/proc/self/exe"), ended: make(chan struct{})}
	err = errors.Join(os.Chmod(s.Root, 0o755), c.copyIn("/.dockerenv", ""), c.copyIn("/etc/nsswitch.conf", "hosts: files\n"),
		c.copyIn("/etc/hosts", "127.0.0.1 localhost\n"+s.Address+" "+s.Hostname+"\n"))
	stdin, errPipe := c.cmd.StdinPipe()
	c.cmd.Env, c.cmd.Stdout, c.cmd.Stderr = []string{roleVariable + "=container"}, c, c
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS}
	if err := errors.Join(err, errPipe); err != nil {
		return nil, err
	}
	if err := c.cmd.Start(); err != nil {
		return nil, err
	}
	go func() { _ = c.cmd.Wait(); close(c.ended) }()
	// An address keeps its link address, so that the neighbours of a restarted container find it at once.
	pid, host := c.cmd.Process.Pid, net.ParseIP(s.Address).To4()[3]
	link := fmt.Sprint("veth", host)
	// The network of an ended container can live on until its last sockets have closed. On the bridge it would take
	// packets of the next container with its address, and reset their connections.
	_ = ip(1, "link del "+link) // mostly it is gone
	err = errors.Join(ip(1, fmt.Sprintf("link add %s type veth peer name eth0 netns %d", link, pid), "link set "+link+" master br0 up"),
		ip(pid, "link set lo up", fmt.Sprintf("link set eth0 address 02:00:00:00:00:%02x up", host), "addr add "+s.Address+"/24 dev eth0"))
	if err := errors.Join(err, json.NewEncoder(stdin).Encode(s), stdin.Close()); err != nil {
		c.stop(syscall.SIGKILL)
		return nil, err
	}
	return c, nil
}

// becomeContainer reads a spec, and replaces this process by its command.
func becomeContainer() error {
	var s spec
	if err := json.NewDecoder(os.Stdin).Decode(&s); err != nil {
		return err
	}
	bind := func(from, to string) error { return syscall.Mount(from, to, "", syscall.MS_BIND, "") }
	protect := func(path string) error {
		return syscall.Mount("", path, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, "")
	}
	errs := []error{syscall.Sethostname([]byte(s.Hostname)), bind(s.Root, s.Root), os.MkdirAll(s.Root+"/proc", 0o755), syscall.Mount("proc", s.Root+"/proc", "proc", 0, ""),
		os.MkdirAll(s.Root+"/dev/shm", 0o755), syscall.Mount("shm", s.Root+"/dev/shm", "tmpfs", 0, "")}
	for _, m := range s.Mounts {
		to := s.Root + m.To
		if info, err := os.Stat(m.From); err == nil && info.IsDir() {
			errs = append(errs, os.MkdirAll(to, 0o755))
		} else {
			errs = append(errs, os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, nil, 0o644))
		}
		if errs = append(errs, bind(m.From, to)); m.ReadOnly {
			errs = append(errs, protect(to))
		}
	}
	if s.ReadOnly {
		errs = append(errs, protect(s.Root))
	}
	errs = append(errs, syscall.Chroot(s.Root), os.Chdir("/data"), syscall.Setgroups(nil), syscall.Setgid(s.Group), syscall.Setuid(s.User), os.Setenv("PATH", imagePath))
	path, err := exec.LookPath(s.Command[0])
	if err := errors.Join(append(errs, err)...); err != nil {
		return err
	}
	return syscall.Exec(path, s.Command, s.Env)
}

// copyIn writes a file of root into the container. It appears at once, because a shell may wait for it.
func (c *container) copyIn(path, text string) error {
	syscall.ForkLock.RLock() // a child that inherits the open file would keep the container from running it
	defer syscall.ForkLock.RUnlock()
	path = c.Root + path
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path+".part", []byte(text), 0o755), os.Rename(path+".part", path))
}

// exec runs a command beside the container's own.
func (c *container) exec(ctx context.Context, command ...string) (string, error) {
	user, group := strconv.Itoa(c.User), strconv.Itoa(c.Group)
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"-t", strconv.Itoa(c.cmd.Process.Pid), "-m", "-n", "-u", "-p", "-r", "-w", "-S", user, "-G", group}, command...)...)
	cmd.Env, cmd.WaitDelay = c.Env, time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c *container) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// stop sends a signal, and returns the exit code.
func (c *container) stop(s syscall.Signal) int {
	_ = c.cmd.Process.Signal(s) // it may have ended
	<-c.ended
	return c.cmd.ProcessState.ExitCode()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func lastLines(text string, n int) string {
	lines := strings.Split(text, "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
