"""Pages of a file that a process has mapped leave memory: first the process's, then the kernel's. Needs root."""

import ctypes
import os

PAGEOUT, SYS_PIDFD_OPEN, SYS_PROCESS_MADVISE = 21, 434, 440


class Piece(ctypes.Structure):
    _fields_ = [("base", ctypes.c_void_p), ("len", ctypes.c_size_t)]


def page_out(pid, path):
    """Every mapping of the file in this process. OSError where the kernel doesn't let us."""
    libc = ctypes.CDLL(None, use_errno=True)
    process = libc.syscall(SYS_PIDFD_OPEN, pid, 0)  # a Python that was built for old kernels has no os.pidfd_open
    if process < 0:
        raise OSError(ctypes.get_errno(), "pidfd_open")
    try:
        with open(f"/proc/{pid}/maps") as maps:
            for line in maps:
                if line.rstrip().endswith(path):
                    begin, end = (int(x, 16) for x in line.split()[0].split("-"))
                    end = min(end, begin + (os.path.getsize(path) + 4095) // 4096 * 4096)
                    for at in range(begin, end, 1 << 30):
                        piece = Piece(at, min(end - at, 1 << 30))
                        if libc.syscall(SYS_PROCESS_MADVISE, process, ctypes.byref(piece), ctypes.c_size_t(1), PAGEOUT, 0) < 0:
                            raise OSError(ctypes.get_errno(), "process_madvise")
    finally:
        os.close(process)


def cool(pid, path):
    with open(path, "rb") as f:
        os.fsync(f.fileno())
        page_out(pid, path)
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def faults(pid):
    """Pages that the process's first thread had to wait for the disk for."""
    with open(f"/proc/{pid}/task/{pid}/stat") as f:
        return int(f.read().rsplit(")", 1)[1].split()[9])
