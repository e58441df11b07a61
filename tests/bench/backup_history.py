"""Fills a backup directory with a long history: hourly backups, and a WAL segment every 30 seconds.

Only the manifests have content, so the directory can be listed and pruned, but not verified or restored.
"""

import json
import time
from pathlib import Path

START_S = 1_767_225_600  # 2026-01-01
SEGMENT_S = 30
SEGMENT_ENTRIES = 1000
SEGMENTS_PER_BACKUP = 3600 // SEGMENT_S
CLUSTER = "cdf818194e3a8c32"
LINEAGE = "1b2c3d4e5f607182"


def _crc32c_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc


CRC32C_TABLE = [_crc32c_of_byte(byte) for byte in range(256)]


def crc32c(text: str) -> int:
    crc = 0xFFFFFFFF
    for byte in text.encode():
        crc = crc >> 8 ^ CRC32C_TABLE[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF


def _stamp(time_s: int) -> str:
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time_s))


def _write_backup(directory: Path, index: int, time_s: int) -> Path:
    """Returns the snapshot's file. The format is that of snapshot/backup/backup_manifest.h."""
    snapshot = directory / f"kedge-{_stamp(time_s)}-r{index}.db"
    fields = {"name": snapshot.name, "unixTime": time_s, "revision": index, "index": index, "stateTime": time_s + 1,
              "member": "m1", "clusterID": CLUSTER, "lineage": LINEAGE, "origin": "bootstrap", "lineageStart": START_S}
    text = "{\n" + "".join(f'  "{name}": {json.dumps(value)},\n' for name, value in fields.items())
    snapshot.with_suffix(".json").write_text(f'{text}  "checksum": "{crc32c(text):x}"\n}}\n')
    snapshot.touch()
    return snapshot


def write(directory: str, days: int) -> list[str]:
    """Creates the directory if needed and fills it. Returns the arguments with which kedgeutl lists it."""
    destination = Path(directory)
    destination.mkdir(parents=True, exist_ok=True)
    index, time_s = 1, START_S
    for _ in range(days * 24):
        snapshot = _write_backup(destination, index, time_s)
        for _ in range(SEGMENTS_PER_BACKUP):
            first, index, time_s = index + 1, index + SEGMENT_ENTRIES, time_s + SEGMENT_S
            name = f"kedge-{CLUSTER}-log-{first:016x}-{index:016x}-2-r{index}-{_stamp(time_s)}-l{LINEAGE}{'-00000000' * 3}.wal.zst"
            (destination / name).hardlink_to(snapshot)  # faster than a new file, and needs no inode
    return ["backup", "list", directory]
