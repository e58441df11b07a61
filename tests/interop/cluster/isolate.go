package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// Isolate runs this command again in new mount and network namespaces, so that
// no mount, link or name outlives the run or affects the machine. It adds the
// flags -isolated and -folder DIRECTORY, and returns the exit status.
func Isolate(ctx context.Context, name string) int {
	scratch, err := os.MkdirTemp("", "kedge-"+name+"-")
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		return 2
	}
	defer os.Remove(scratch)
	child := exec.CommandContext(ctx, "/proc/self/exe", append(os.Args[1:], "-isolated", "-folder", scratch)...)
	child.Stdout, child.Stderr = os.Stdout, os.Stderr
	child.Env = append(os.Environ(), "NO_PROXY=*", "no_proxy=*")
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS | unix.CLONE_NEWNET, Pdeathsig: unix.SIGTERM}
	child.Cancel = func() error { return child.Process.Signal(unix.SIGTERM) }
	if err := child.Run(); child.ProcessState == nil {
		fmt.Fprintf(os.Stderr, "%s: cannot create namespaces; run it as root: %v\n", name, err)
		return 2
	}
	return child.ProcessState.ExitCode()
}

// PrepareIsolation is the first step of the command that Isolate runs. It brings
// loopback up, and mounts a tmpfs on the directory.
func PrepareIsolation(scratch string) error {
	for _, kind := range []string{"mnt", "net"} {
		ours, _ := os.Readlink("/proc/self/ns/" + kind)
		parent, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/%s", os.Getppid(), kind))
		if ours == parent {
			return errors.New("-isolated is internal; run the command without it")
		}
	}
	if err := ip("link", "set", "lo", "up"); err != nil {
		return err
	}
	return unix.Mount("tmpfs", scratch, "tmpfs", 0, "size=75%")
}
