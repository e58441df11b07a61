"""A file that takes the space of a file system, of which a test has one of its own."""

import errno
import os


def room(folder):
    status = os.statvfs(folder)
    return status.f_bfree * status.f_frsize


def leave(folder, size):
    """Takes all but so many bytes: folder/filler, which is the caller's to remove."""
    with open(os.path.join(folder, "filler"), "wb", buffering=0) as f:
        while (excess := room(folder) - size) > 0:
            try:
                f.write(bytes(min(1 << 20, excess)))
            except OSError as error:
                # A running member may have taken the last bytes since they were counted.
                if error.errno != errno.ENOSPC or room(folder) > size + (1 << 20):
                    raise
                break
        os.fsync(f.fileno())
