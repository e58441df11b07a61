"""Replaces what differs from run to run by the marks that outputs/README.md explains."""

import re
from dataclasses import dataclass
from fnmatch import fnmatchcase

from harness.clients.protobuf_wire import varint

from ..server import HOST, cluster_id, member_id

RECORDED_CLIENT_PORT, RECORDED_PEER_PORT = 32379, 32380
ETCD_VERSION = "3.7.5"
DEFAULT_TOKEN = "etcd-cluster"  # what etcdutl uses when it restores a snapshot

DURATION = r"[\d.]+(?:µs|ms|s)"
BIG_LEASE_ID = r"[89]\d{18}"  # decimal: see recordable_peer_port


@dataclass(frozen=True)
class Rule:
    """A regular expression and its replacement, for some cases, formats and streams."""

    pattern: str
    replacement: str
    case: str = "*"
    format: str = "*"
    stream: str = "*"

    def applies(self, case, output_format, stream):
        return (
            any(fnmatchcase(case, glob) for glob in self.case.split(","))
            and fnmatchcase(output_format, self.format)
            and fnmatchcase(stream, self.stream)
        )


HELP_CASES = "snapshot-status-etcdctl,snapshot-restore-etcdctl"
USAGE_CASES = "err-unknown-flag,err-bad-duration,lock-exec-flag,utl-defrag-nodir,utl-migrate-nodir"
HASH_CASES = "endpoint-hashkv-cluster,hashkv-after-compaction,utl-hashkv,utl-hashkv-rev"
TTL_CASES = "*timetolive*"
STATUS_CASES = "*endpoint-status*"
FILE_STATUS_CASES = "utl-snapshot-status*"

# Before the ids are replaced: logs, stack traces, whole texts that are left out.
FIRST_RULES = [
    Rule(r'"stacktrace":"(?:[^"\\]|\\.)*"', '"stacktrace":"<STACK>"'),
    Rule(r'"ts":"[^"]*"', '"ts":"<TIME>"'),
    Rule(r'"caller":"[^"]*"', '"caller":"<CALLER>"'),
    Rule(r"0x[0-9a-f]{8,}", "<PTR>"),
    Rule(rf"LocalAddr: '{re.escape(HOST)}:\d+'", "LocalAddr: '<ADDR>'"),
    Rule(
        r"(?m)^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:Z|[+-]\d{4})\t(\w+)\t((?:bbolt\t)?)\S+\.\w+:\d+\t",
        r"<TIME>\t\1\t\2<CALLER>\t",
    ),
    Rule(r"(?m)(?:^[\w./*()\[\]-]+(?:\.[\w*().-]+)+\n\t/\S+:\d+\n)+", "<STACK>\n"),
    Rule(r"(?m)^goroutine \d+ \[.*?\]:\n(?:.*\n)*", "<STACK>\n"),
    Rule(r"(?ms)\A(Error: [^\n]*\n).*?(?=^Error: |\Z)", r"\1<USAGE>\n", USAGE_CASES, stream="stderr"),
    Rule(r"(?s)\A.+\Z", "<HELP>\n", HELP_CASES, stream="stdout"),
]

# After the ids.
LAST_RULES = [
    # leases that the scenario has not looked up: zero grants, lock, elect
    Rule(r"(?<![0-9a-f])7[0-9a-f]{15}(?![0-9a-f])", "<LEASE_ID_HEX>"),
    Rule(rf'("ID" ?: ?|"Lease" : |"lease":){BIG_LEASE_ID}(?!\d)', r"\1<LEASE_ID>"),
    Rule(r'("key":")[A-Za-z0-9+/=]+(")', r"\1<B64_LEASE_KEY>\2", "lock-hold,elect-hold", "json"),
    # durations
    Rule(rf"(took = ){DURATION}", r"\1<TIME>"),
    Rule(rf"(?m)(took ){DURATION}(?=$|\.)", r"\1<TIME>"),
    Rule(rf'("Took" : ){DURATION}', r"\1<TIME>"),
    Rule(rf'("took": ?"){DURATION}(")', r"\1<TIME>\2"),
    Rule(rf"(│ *(?:true|false) │ *){DURATION}( │)", r"\1<TIME>\2", "*endpoint-health*", "table"),
    Rule(r"remaining\(\d+s\)", "remaining(<TTL_LEFT>s)", TTL_CASES),
    Rule(r'("TTL" : |"ttl":)(?:49\d|500)', r"\1<TTL_LEFT>", TTL_CASES),
    # sizes
    Rule(r'("dbSize(?:InUse)?":)\d+', r"\1<SIZE>"),
    Rule(r'("DBSize(?:InUse)?" : )\d+', r"\1<SIZE>"),
    Rule(r'("current-db-size(?:-in-use)?-bytes(?:-diff)?": ?)-?\d+', r"\1<SIZE>"),
    Rule(r'("current-db-size(?:-in-use)?": ?")[^"]*(")', r"\1<HSIZE>\2"),
    Rule(r'("size": ?")[\d.]+ [kMG]?B(")', r"\1<HSIZE>\2"),
    # endpoint status: sizes and raft indexes
    Rule(
        r"(, 3\.7\.5, 3\.\d\.0, )[\d.]+ [kM]?B, [\d.]+ [kM]?B, \d+%, ",
        r"\1<HSIZE>, <HSIZE>, <PERCENT>%, ", STATUS_CASES, "simple", "stdout",
    ),
    Rule(
        r"(?m), (\d+), \d+, \d+, (?=[^,]*, [^,]*, (?:true|false)$)",
        r", \1, <RAFT_INDEX>, <RAFT_INDEX>, ", STATUS_CASES, "simple", "stdout",
    ),
    Rule(
        r"(│ +3\.7\.5 │ +3\.\d\.0 │ +)[\d.]+ [kM]?B( │ +)[\d.]+ [kM]?B( │ +)\d+%",
        r"\1<HSIZE>\2<HSIZE>\3<PERCENT>%", STATUS_CASES, "table", "stdout",
    ),
    Rule(
        r"(│ +(?:true|false) │ +(?:true|false) │ +\d+ │ +)\d+( │ +)\d+",
        r"\1<RAFT_INDEX>\2<RAFT_INDEX>", STATUS_CASES, "table", "stdout",
    ),
    Rule(r'("raft(?:Applied)?Index":)\d+', r"\1<RAFT_INDEX>", STATUS_CASES, stream="stdout"),
    Rule(r'("Raft(?:Applied)?Index" : )\d+', r"\1<RAFT_INDEX>", STATUS_CASES, stream="stdout"),
    # etcdutl snapshot status: hash and size of a file that has lease ids in it
    Rule(r"\A[0-9a-f]+, (\d+), (\d+), [\d.]+ [kM]?B", r"<HASH_HEX>, \1, \2, <HSIZE>", FILE_STATUS_CASES, "simple"),
    Rule(r'("Hash" : )\d+', r"\1<HASH>", FILE_STATUS_CASES, "fields"),
    Rule(r'("Size" : )\d+', r"\1<SIZE>", FILE_STATUS_CASES, "fields"),
    Rule(r'("hash":)\d+', r"\1<HASH>", FILE_STATUS_CASES, "json"),
    Rule(r'("totalSize":)\d+', r"\1<SIZE>", FILE_STATUS_CASES, "json"),
    Rule(
        r"(│ ) *[0-9a-f]{6,8}( │ +\d+ │ +\d+ │ +)[\d.]+ [kM]?B",
        r"\1<HASH_HEX>\2<HSIZE>", FILE_STATUS_CASES, "table",
    ),
    # hashes over data that has lease ids or password hashes in it
    Rule(r"\A([^,\n]*, |)\d{6,10}(, \d+)", r"\1<HASH>\2", HASH_CASES, "simple", "stdout"),
    Rule(r'("Hash" : )\d+', r"\1<HASH>", HASH_CASES, "fields", "stdout"),
    Rule(r'("hash":)\d+', r"\1<HASH>", HASH_CASES, "json", "stdout"),
    Rule(r"(│ +)\d{6,10}( │)", r"\1<HASH>\2", HASH_CASES, "table", "stdout"),
    Rule(r"expected sha256 \[[\d ]+\], got \[[\d ]+\]", "expected sha256 [<BYTES>], got [<BYTES>]"),
    # load checks
    Rule(r"(?s)\A.*p/s\s*\Z", "<PROGRESS>", "check-*", stream="stderr"),
    Rule(r"(memory used : )-?[\d.]+", r"\1<NUM>", "check-*"),
    Rule(r"(Throughput is )\d+", r"\1<NUM>", "check-*"),
    Rule(r"(Stddev is )[\d.]+s", r"\1<NUM>s", "check-*"),
    Rule(r"(with revision )\d+", r"\1<REV>", "check-*"),
    # addresses and our version
    Rule(re.escape(f"{HOST}:{RECORDED_CLIENT_PORT}"), "<EP>"),
    Rule(re.escape(f"{HOST}:{RECORDED_PEER_PORT}"), "<PEER>"),
    Rule(re.escape(ETCD_VERSION), "<VERSION>"),
    # attached keys come in any order
    Rule(r"\[lk2 lk1\]", "[lk1 lk2]", TTL_CASES),
    Rule(r'\["bGsy","bGsx"\]', '["bGsx","bGsy"]', TTL_CASES),
    Rule(r'"Key" : "lk2"\n"Key" : "lk1"', '"Key" : "lk1"\n"Key" : "lk2"', TTL_CASES),
    # table columns are as wide as their values
    Rule(r"─+", "─", format="table"),
    Rule(r"(?m) +(?=.*│)|(?<=│) +", " ", format="table"),
]  # fmt: skip


def comparable(text):
    """The text less what even two builds of etcd print differently: spaces inside alarms."""
    return re.sub(r"(memberID:\S+) +(alarm:\w+) *", r"\1 \2 ", text)


class Normaliser:
    """For the output of one case in one run."""

    def __init__(self, case, output_format, server, folder, ids):
        self.case = case
        self.format = output_format
        self.folder = str(folder)
        self.ids = {name: value for name, value in ids.items() if value}
        self.addresses = {server.endpoint: RECORDED_CLIENT_PORT, server.peer: RECORDED_PEER_PORT}
        restored = server.peer_port, DEFAULT_TOKEN
        recorded = RECORDED_PEER_PORT, DEFAULT_TOKEN
        self.restored_ids = {
            f"{member_id(*restored):x}": f"{member_id(*recorded):x}",
            f"{cluster_id(*restored):x}": f"{cluster_id(*recorded):x}",
        }

    def with_recorded_addresses(self, data):
        for address, port in self.addresses.items():
            data = data.replace(address.encode(), f"{HOST}:{port}".encode())
        return data

    def hex_dump(self, data):
        """Protobuf output as hex, ids replaced where their varints stand."""
        dump = self.with_recorded_addresses(data).hex()
        for name, value in self.ids.items():
            dump = dump.replace(varint(value).hex(), f"<{name}>")
        # the length of a Member message depends on the length of its id
        dump = re.sub(r"(12|1a)2[3-6]08<MEMBER2_ID>", r"\1<LEN>08<MEMBER2_ID>", dump)
        return dump + "\n"

    def text(self, data, stream):
        """Text output with everything that varies replaced."""
        text = self.with_recorded_addresses(data).decode("utf-8", "surrogateescape")
        text = text.replace(self.folder, "<DIR>")
        text = self.apply(FIRST_RULES, text, stream)
        text = self.replace_ids(text)
        return self.apply(LAST_RULES, text, stream)

    def replace_ids(self, text):
        for actual, recorded in self.restored_ids.items():
            text = text.replace(actual, recorded)
        for name, value in self.ids.items():
            text = re.sub(rf"(?<!\d){value}(?!\d)", f"<{name}>", text)
            text = text.replace(f"Member {value:16x}", f"Member {value:x}")  # etcdctl pads a short ID with spaces
            text = re.sub(rf"(?<![0-9a-f])0*{value:x}(?![0-9a-f])", f"<{name}_HEX>", text)
        return text

    def apply(self, rules, text, stream):
        for rule in rules:
            if rule.applies(self.case, self.format, stream):
                text = re.sub(rule.pattern, rule.replacement, text)
        return text
