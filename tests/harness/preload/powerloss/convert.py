"""Power loss while kedge takes over a folder of etcd's: records the start that does it, then starts kedge on what cuts of
the trace leave. Each must serve what etcd had, whether it finds the old store or the new one.
"""
import glob
import gzip
import os
import shutil
import struct

from harness.preload.powerloss.server import Server, cuts
from harness.programs import said
from harness.tally import check

HASH = "2571416858, 167"  # as the etcd that left the folder said
META_HIGH_WATER, PAGE = 56, 4096


def pages_in_use(db):
    """The file without what etcd allocated ahead."""
    return db[: PAGE * max(struct.unpack_from("<Q", db, at + META_HIGH_WATER)[0] for at in (0, PAGE))]


def make_folder(data):
    for folder in ("member/snap", "member/wal"):
        os.makedirs(os.path.join(data, folder))
    with gzip.open("tests/data/etcd/data-dir.db.gz") as packed, open(data + "/member/snap/db", "wb") as db:
        db.write(pages_in_use(packed.read()))
    shutil.copy("tests/data/etcd/data-dir.wal", data + "/member/wal/0000000000000000-0000000000000000.wal")


def check_cut(cut, server, original):
    found = said(server.start(), "endpoint", "hashkv")
    check(HASH in found, f"{cut}: hash {found}")
    kept = glob.glob(server.data + "/member/snap/db.etcd.*")
    check(len(kept) == 1, f"{cut}: kept {kept}")
    with open(kept[0], "rb") as f:
        check(f.read() == original, f"{cut}: the original is not what it was")
    server.kill()


def replay(trace, original):
    """Checks every cut. Returns, for each, whether it had the new store."""
    server, converted = Server(), []
    for cut, whole in cuts(trace, server.data, every=1):
        if whole != 1:  # the folder itself is being told
            continue
        with open(server.data + "/member/snap/db", "rb") as f:
            converted.append(f.read(len(original)) != original)
        check_cut(cut, server, original)
    return converted
