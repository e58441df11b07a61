package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// The functions in this file mount file systems. Call them only in a mount
// namespace of the caller's own.

const diskBytes = 1 << 30

// MountTmpfs gives the member a file system that Fill can fill.
func (n *Node) MountTmpfs() error {
	if err := os.Mkdir(n.Data(), 0o700); err != nil {
		return err
	}
	return unix.Mount("tmpfs", n.Data(), "tmpfs", 0, fmt.Sprintf("size=%d,mode=700", diskBytes))
}

// MountExt4 gives the member a file system for Freeze and FillExt4. Its image is a deleted file next to the data directory.
func (n *Node) MountExt4() error {
	file := filepath.Join(n.home, "disk")
	if err := os.Mkdir(n.Data(), 0o700); err != nil {
		return err
	}
	if err := run("mkfs.ext4", "-q", "-E", "lazy_journal_init=1", file, fmt.Sprintf("%dk", diskBytes>>10)); err != nil {
		return err
	}
	if err := run("mount", "-o", "loop,noinit_itable", file, n.Data()); err != nil {
		return err
	}
	return errors.Join(os.Remove(file), os.Remove(filepath.Join(n.Data(), "lost+found")), os.Chmod(n.Data(), 0o700))
}

// Unmount detaches the member's file system.
func (n *Node) Unmount() { _ = unix.Unmount(n.Data(), unix.MNT_DETACH) }

// Fill shrinks the member's tmpfs to the space that is in use.
func (n *Node) Fill() (heal func() error, err error) {
	resize := func(bytes uint64) error {
		return unix.Mount("", n.Data(), "", unix.MS_REMOUNT, fmt.Sprintf("size=%d", bytes))
	}
	for range 100 { // resizing fails if the member has just allocated more
		var fs unix.Statfs_t
		if err := unix.Statfs(n.Data(), &fs); err != nil {
			return nil, err
		}
		// A size of 0 would remove the limit for good.
		if err = resize(max(fs.Blocks-fs.Bfree, 1) * uint64(fs.Bsize)); err == nil {
			return func() error { return resize(diskBytes) }, nil
		}
	}
	return nil, err
}

// FillExt4 gives all free space to a file without a name. A mounted ext4 cannot shrink.
func (n *Node) FillExt4() (heal func() error, err error) {
	ballast, err := os.OpenFile(n.Data(), os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil {
		return nil, err
	}
	for size, step := int64(0), int64(diskBytes); step >= 1024; {
		switch err := unix.Fallocate(int(ballast.Fd()), 0, size, step); err {
		case nil:
			size += step
		case unix.ENOSPC:
			step /= 2
		case unix.EINTR:
		default:
			return nil, errors.Join(err, ballast.Close())
		}
	}
	return ballast.Close, nil
}

// Freeze blocks all writes to the member's ext4. A helper process thaws it when
// its input closes, so the file system thaws even if this process is killed.
func (n *Node) Freeze() (heal func() error, err error) {
	helper := exec.Command("sh", "-c", `mountpoint -q "$0" && fsfreeze -f "$0" || exit; trap '' PIPE; echo; read -r _; fsfreeze -u "$0"`, n.Data())
	helper.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	helper.Stderr = os.Stderr
	input, err := helper.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := helper.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := helper.Start(); err != nil {
		return nil, err
	}
	heal = func() error { input.Close(); return helper.Wait() }
	if _, err := bufio.NewReader(output).ReadByte(); err != nil {
		return nil, fmt.Errorf("cannot freeze %s: %w", n.Data(), errors.Join(err, heal()))
	}
	return heal, nil
}
