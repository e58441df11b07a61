/* The commands, flags and help texts of kedgectl: those of etcdctl 3.7.1 (see etcdctl.tsv), and kedge's own. */
#include "cmd/snapshot/commands.h"
#include "cmd/common/kubernetes/keys.h"
#include "cmd/files/identity.h"
#include "cmd/files/restore_point.h"
#include "cmd/kedgectl/verbs.h"

#define KV "Key-value commands"
#define MAINTENANCE "Cluster maintenance commands"
#define CONCURRENCY "Concurrency commands"
#define AUTHENTICATION "Authentication commands"
#define UTILITY "Utility commands"

#define END                                                                                                            \
    {                                                                                                                  \
        0                                                                                                              \
    }
#define BOOL(name, help)                                                                                               \
    {                                                                                                                  \
        name, 0, CLI_BOOL, "false", NULL, false, help                                                                  \
    }
#define NUMBER(name, help)                                                                                             \
    {                                                                                                                  \
        name, 0, CLI_INT64, "0", NULL, false, help                                                                     \
    }
#define TIME(name, preset, help)                                                                                       \
    {                                                                                                                  \
        name, 0, CLI_DURATION, preset, NULL, false, help                                                               \
    }

/* clang-format off */
static const struct cli_flag globals[] = {
    {"endpoints", 0, CLI_STRINGS, "127.0.0.1:2379", NULL, false, "comma-separated list of server endpoints"},
    TIME("dial-timeout", "2s", "timeout for each connection attempt; attempts repeat until the command times out"),
    TIME("command-timeout", "5s", "timeout for the command; backups and defrag have no timeout by default"),
    TIME("keepalive-time", "2s", "idle time before a keepalive ping is sent; values below 10s are raised to 10s"),
    TIME("keepalive-timeout", "6s", "time to wait for a reply to a keepalive ping before closing the connection"),
    {"write-out", 'w', CLI_STRING, "simple", "fields|json|protobuf|simple|table", false,
     "output format; get and watch also accept kubernetes"},
    BOOL("hex", "print keys, values and IDs in hexadecimal"),
    BOOL("debug", "print the effective settings to standard error"),
    {"max-request-bytes", 0, CLI_INT, "0", NULL, false, "maximum request size in bytes; 0 = 2 MiB"},
    {"max-recv-bytes", 0, CLI_INT, "0", NULL, false, "maximum response size in bytes; 0 = 2 GiB"},
    {"insecure-transport", 0, CLI_BOOL, "true", NULL, false, "connect without TLS to endpoints that have no scheme"},
    BOOL("insecure-skip-tls-verify", "skip verification of the server's certificate"),
    {"insecure-discovery", 0, CLI_BOOL, "true", NULL, false, "accept endpoints without TLS from SRV records"},
    {"cert", 0, CLI_STRING, "", NULL, false, "client certificate file"},
    {"key", 0, CLI_STRING, "", NULL, false, "client private key file"},
    {"cacert", 0, CLI_STRING, "", NULL, false, "CA bundle for verifying servers; defaults to the system's CAs"},
    {"user", 0, CLI_STRING, "", NULL, false, "user name, or name:password; prompts for the password if none is given"},
    {"password", 0, CLI_STRING, "", NULL, false,
     "password for --user; if set, all of --user is treated as the user name"},
    {"auth-jwt-token", 0, CLI_STRING, "", NULL, false, "JWT to authenticate with, instead of a user name and password"},
    {"discovery-srv", 'd', CLI_STRING, "", NULL, false,
     "domain to query for SRV records (_etcd-client-ssl._tcp, _etcd-client._tcp); replaces --endpoints"},
    {"discovery-srv-name", 0, CLI_STRING, "", NULL, false,
     "SRV service name suffix, to select one cluster in a domain: _etcd-client-NAME._tcp"},
    END,
};

static const struct cli_flag get_flags[] = {
    {"consistency", 0, CLI_STRING, "l", "l|s", false, "linearizable (l) or serializable (s)"},
    {"order", 0, CLI_STRING, "", "ASCEND|DESCEND", false, "sort order of the results"},
    {"sort-by", 0, CLI_STRING, "", "CREATE|KEY|MODIFY|VALUE|VERSION", false, "field to sort the results by"},
    NUMBER("limit", "maximum number of keys to return; 0 = no limit"),
    BOOL("prefix", "get all keys that start with <key>"),
    BOOL("from-key", "get all keys greater than or equal to <key>, in byte order"),
    NUMBER("rev", "read the keys as of this revision"),
    BOOL("keys-only", "get only the keys, without values"),
    BOOL("count-only", "get only the number of keys"),
    BOOL("print-value-only", "print only the values; requires --write-out=simple"),
    NUMBER("min-create-rev", "get only keys created at or after this revision"),
    NUMBER("max-create-rev", "get only keys created at or before this revision"),
    NUMBER("min-mod-rev", "get only keys last modified at or after this revision"),
    NUMBER("max-mod-rev", "get only keys last modified at or before this revision"),
    BOOL("stream", "stream the response in chunks (RangeStream)"),
    KUBERNETES_KEYS_FLAG,
    END,
};

static const struct cli_flag put_flags[] = {
    {"lease", 0, CLI_STRING, "0", NULL, false, "ID of the lease to attach the key to, in hexadecimal"},
    BOOL("prev-kv", "print the previous key-value pair"),
    BOOL("ignore-value", "keep the key's current value"),
    BOOL("ignore-lease", "keep the key's current lease"),
    END,
};

static const struct cli_flag del_flags[] = {
    BOOL("prefix", "delete all keys that start with <key>"),
    BOOL("from-key", "delete all keys greater than or equal to <key>, in byte order"),
    BOOL("range", "delete a range without the two-second safety delay"),
    BOOL("prev-kv", "print the deleted key-value pairs"),
    END,
};

static const struct cli_flag txn_flags[] = {
    {"interactive", 'i', CLI_BOOL, "false", NULL, false, "prompt for each part of the transaction"},
    END,
};

static const struct cli_flag watch_flags[] = {
    {"interactive", 'i', CLI_BOOL, "false", NULL, false,
     "read \"watch ...\" and \"progress\" commands from standard input"},
    BOOL("prefix", "watch all keys that start with <key>"),
    NUMBER("rev", "start watching at this revision"),
    BOOL("prev-kv", "print the previous key-value pair with each event"),
    BOOL("progress-notify", "request periodic progress notifications from the server"),
    KUBERNETES_KEYS_FLAG,
    END,
};

static const struct cli_flag compaction_flags[] = {
    BOOL("physical", "wait until the old revisions are physically removed from the database"),
    END,
};

static const struct cli_flag timetolive_flags[] = {BOOL("keys", "print the keys attached to the lease"), END};
static const struct cli_flag keep_alive_flags[] = {BOOL("once", "renew the lease once and exit"), END};
static const struct cli_flag endpoint_flags[] = {BOOL("cluster", "use the endpoints of all cluster members"), END};
static const struct cli_flag hashkv_flags[] = {NUMBER("rev", "hash up to this revision; 0 = the latest"), END};
static const struct cli_flag defrag_flags[] = {BOOL("cluster", "defragment all cluster members"), END};
static const struct cli_flag scrub_flags[] = {BOOL("cluster", "scrub all cluster members, one after another"), END};
static const struct cli_flag lock_flags[] = {
    {"ttl", 0, CLI_INT, "10", NULL, false,
     "session TTL in seconds; the lock is released if its holder is unreachable for this long"},
    END,
};
static const struct cli_flag elect_flags[] = {
    {"listen", 'l', CLI_BOOL, "false", NULL, false,
     "observe the election: print the leader and every change of leader"},
    END,
};
static const struct cli_flag member_list_flags[] = {
    {"consistency", 0, CLI_STRING, "l", "l|s", false, "linearizable (l) or serializable (s)"},
    END,
};

static const struct cli_flag member_add_flags[] = {
    {"peer-urls", 0, CLI_STRING, "", NULL, false, "comma-separated peer URLs of the new member"},
    BOOL("learner", "add the member as a learner, which does not vote until it is promoted"),
    BOOL("auto-promote", "add the member as a learner, wait until it has caught up, and promote it"),
    TIME("timeout", "0s", "with --auto-promote, fail after waiting this long; 0 = no limit"),
    END,
};
static const struct cli_flag member_replace_flags[] = {
    {"peer-urls", 0, CLI_STRING, "", NULL, false,
     "comma-separated peer URLs of the new member; by default those of the old one"},
    BOOL("force", "go on even if the member is healthy, another member is not, or the cluster has a learner"),
    BOOL("no-wait", "exit once the learner is added; run the command again to promote it"),
    TIME("timeout", "0s", "fail after waiting this long; 0 = no limit"),
    END,
};
static const struct cli_flag member_update_flags[] = {
    {"peer-urls", 0, CLI_STRING, "", NULL, false, "comma-separated new peer URLs of the member"},
    END,
};

#define LOADS "s|small|m|medium|l|large|xl|xLarge"
static const struct cli_flag check_perf_flags[] = {
    {"load", 0, CLI_STRING, "s", LOADS, false, "workload size"},
    {"prefix", 0, CLI_STRING, "/etcdctl-check-perf/", NULL, false, "prefix for the test keys"},
    BOOL("auto-compact", "compact the history after the test"),
    BOOL("auto-defrag", "defragment the endpoints after the test"),
    END,
};
static const struct cli_flag check_datascale_flags[] = {
    {"load", 0, CLI_STRING, "s", LOADS, false, "workload size, which sets the number of keys"},
    {"prefix", 0, CLI_STRING, "/etcdctl-check-datascale/", NULL, false, "prefix for the test keys"},
    BOOL("auto-compact", "compact the history after the test"),
    BOOL("auto-defrag", "defragment the endpoints after the test"),
    END,
};
static const struct cli_flag check_kubernetes_flags[] = {
    {"nodes", 0, CLI_INT, "500", NULL, false, "number of nodes; with --find-max, the first number to try"},
    TIME("duration", "1m", "how long each run applies the load"),
    BOOL("find-max", "find the largest size that passes (to 10%), and confirm it for 5 times as long"),
    {"dialect", 0, CLI_STRING, "1.37", "1.37|1.38", false, "Kubernetes version whose requests are sent"},
    {"api-servers", 0, CLI_INT, "3", NULL, false, "number of API servers; each has 73 connections to each endpoint"},
    {"pods-per-node", 0, CLI_INT, "30", NULL, false, "pods of 10 KB to create for each node before the load"},
    {"pod-churn", 0, CLI_INT, "20", NULL, false, "pod lifecycles per second for every 1,000 nodes"},
    BOOL("list-storm", "after a third of the run, all API servers list everything at once"),
    BOOL("join-storm", "after half of the run, nodes join for a minute at 2,000 per minute"),
    TIME("compact-interval", "0s", "compact the whole store's history this often (Kubernetes: 5m); 0 = never"),
    {"prefix", 0, CLI_STRING, "/kedgectl-check-kubernetes/", NULL, false, "prefix for the test keys"},
    BOOL("auto-compact", "compact the history after each run"),
    BOOL("auto-defrag", "defragment the endpoints after each run"),
    END,
};

static const struct cli_flag make_mirror_flags[] = {
    {"prefix", 0, CLI_STRING, "", NULL, false, "mirror only keys with this prefix"},
    BOOL("delete", "on startup, delete destination keys that do not exist in the source"),
    NUMBER("rev", "skip the initial copy and mirror changes starting at this revision"),
    {"max-txn-ops", 0, CLI_UINT, "128", NULL, false, "maximum number of operations per transaction in the destination"},
    {"dest-prefix", 0, CLI_STRING, "", NULL, false, "prefix that replaces --prefix in the destination"},
    BOOL("no-dest-prefix", "strip --prefix from keys in the destination"),
    {"dest-cert", 0, CLI_STRING, "", NULL, false, "client certificate file for the destination"},
    {"dest-key", 0, CLI_STRING, "", NULL, false, "client private key file for the destination"},
    {"dest-cacert", 0, CLI_STRING, "", NULL, false, "CA bundle for verifying the destination"},
    {"dest-insecure-transport", 0, CLI_BOOL, "true", NULL, false,
     "connect without TLS if the destination has no scheme"},
    {"dest-user", 0, CLI_STRING, "", NULL, false, "user name, or name:password, for the destination"},
    {"dest-password", 0, CLI_STRING, "", NULL, false, "password for --dest-user"},
    END,
};

static const struct cli_flag top_flags[] = {
    {"by", 0, CLI_STRING, "bytes", "bytes|clients|events|keys|reads|watchers|writes", false,
     "view to show, and its sort order"},
    {"depth", 0, CLI_INT64, "0", NULL, false,
     "group keys by this many path segments after the prefix; 0 = by resource type"},
    TIME("interval", "2s", "refresh interval"),
    BOOL("once", "print once and exit, even on a terminal"),
    {"cluster", 0, CLI_BOOL, "true", NULL, false, "query all members, not only --endpoints"},
    END,
};
static const struct cli_flag history_flags[] = {
    BOOL("prefix", "show all keys that start with <key>"),
    {"limit", 0, CLI_INT64, "50", NULL, false, "maximum number of changes to show, newest first"},
    {"since", 0, CLI_DURATION, "0s", NULL, false, "show only changes newer than this duration, such as 1h; 0 = all"},
    {"cluster", 0, CLI_BOOL, "true", NULL, false,
     "query all members; each member knows only the clients that it served"},
    END,
};
static const struct cli_flag undelete_flags[] = {
    BOOL("prefix", "all keys that start with <key>"),
    {"namespace", 0, CLI_STRING, "", NULL, false, "print this Kubernetes namespace and its objects, and write nothing"},
    {"resource", 0, CLI_STRING, "", NULL, false, "print the deleted Kubernetes objects of this TYPE or TYPE/NAME, with what they owned"},
    BOOL("script", "print Kubernetes objects as a shell script that also restores volume bindings and owners"),
    {"from", 0, CLI_STRING, "", NULL, false,
     "read the keys from a snapshot file, a backup directory or s3://BUCKET/PREFIX"},
    RESTORE_POINT_FLAGS,
    IDENTITY_FLAG,
    KUBERNETES_KEYS_FLAG,
    BOOL("dry-run", "print what would be restored, and write nothing"),
    BOOL("force", "allow keys under /registry/, which belong to Kubernetes"),
    END,
};
static const struct cli_flag quota_set_flags[] = {
    {"keys", 0, CLI_STRING, "", NULL, false, "maximum number of keys under the prefix"},
    {"bytes", 0, CLI_STRING, "", NULL, false, "maximum total size of the keys under the prefix, such as 1GiB"},
    END,
};

static const char scrub_about[] =
    "Reads the database and the WAL from disk and verifies them. The member repairs what it finds, unless it runs\n"
    "with --self-heal=off. The exit status is 0 if nothing was found, 6 if a member is corrupt, and 1 if a member\n"
    "could not be scrubbed.";

static const char history_about[] =
    "Lists each change since the last compaction, with its revision, its time and its author: the user or\n"
    "certificate name, the client program and the client address. Each member remembers the clients that it has\n"
    "served since it started, for up to 250,000 changes. Times are kept for a week. A key that was deleted with its\n"
    "lease has no author.";

static const char undelete_about[] =
    "Restores the keys of the latest deletion in the range, byte for byte. With --revision or --at, it restores every key\n"
    "that existed then and is missing now. It never overwrites a key, so it is safe to run again after an interruption.\n"
    "A key gets its lease back if the lease still exists. Otherwise it is restored without one, and reported.\n"
    "\n"
    "The values come from the server's history. After a compaction, use --from to read them from a backup. The command\n"
    "also works against etcd, where --at needs --from.\n"
    "\n"
    "With --namespace or --resource, it takes no key. It prints deleted Kubernetes objects for kubectl:\n"
    "\n"
    "    kedgectl undelete --namespace shop --script >restore.sh\n"
    "    kedgectl undelete --resource deployment/web --script | sh\n"
    "\n"
    "The output includes Secrets. It leaves out finished work, and what a controller creates again without loss.\n"
    "An object with a field that kedge does not know is printed only with --allow-incomplete, without that field.";

static const char get_about[] =
    "With --write-out=kubernetes, it prints each stored Kubernetes object as one line of JSON. It lists the values\n"
    "that it cannot decode, such as encrypted ones, on standard error, and then exits with 1.";

static const char quota_about[] =
    "A runaway controller can fill the database until all writes fail. A prefix quota prevents this by rejecting new\n"
    "keys under a prefix. Existing keys can still be updated and deleted.\n"
    "\n"
    "A quota is stored as an ordinary key (kedge/quota/PREFIX), so every backup includes it. kedge members enforce\n"
    "it immediately; etcd members ignore it.";

static const char check_perf_about[] =
    "Writes random keys for one minute, then deletes them. Keys are 256 bytes and values are 1024 bytes. The\n"
    "workloads are 150 writes per second over 50 connections (s), 1,000 over 200 (m), 8,000 over 500 (l) and 15,000\n"
    "over 1,000 (xl).\n"
    "\n"
    "The check fails if throughput is below 90% of the target, if any request takes longer than 500 ms, or if the\n"
    "standard deviation of the latency exceeds 100 ms. It does not start if keys with the prefix already exist.";

static const char check_datascale_about[] =
    "Writes 10,000 (s), 100,000 (m), 1,000,000 (l) or 3,000,000 (xl) random key-value pairs of 1024 bytes each, as\n"
    "fast as possible. Compares the memory usage in the first endpoint's /metrics before and after, then deletes the\n"
    "keys. The check does not start if keys with the prefix already exist.";

static const char check_kubernetes_about[] =
    "Sends the requests that the API servers of a Kubernetes cluster send: node leases, node statuses, pods, events,\n"
    "watches, GETs and lists. It works against kedge and etcd. Requests are due at fixed times, and latency counts\n"
    "from then. The check passes if write p99 is below 100 ms, watch lag p99 is below 1 s, no request fails, and each\n"
    "watcher sees each revision once. Progress goes to standard error.\n"
    "\n"
    "With --dialect=1.38, a GET waits until the API server's watch has reached the store's revision. The controller's\n"
    "GETs and lists show that wait for a resource that is read 20 times a second, and never written.\n"
    "\n"
    "The check does not start if keys with the prefix already exist. It stops when the database is 70% full, and it\n"
    "deletes its keys and leases afterwards. Their history takes space until the next compaction. The check compacts\n"
    "only with --compact-interval or --auto-compact, which discard the history of all keys, not only its own.";

static const char completion_about[] =
    "Load the script into the current shell, or save it in the shell's completion directory:\n"
    "\n"
    "    source <(kedgectl completion bash)\n"
    "    source <(kedgectl completion zsh)\n"
    "    kedgectl completion fish | source\n"
    "    kedgectl completion powershell | Out-String | Invoke-Expression\n"
    "\n"
    "make install installs the scripts for bash, zsh and fish.";

static const char make_mirror_about[] =
    "Copies the keys as of one revision, then replicates changes in order until interrupted. Either cluster can be\n"
    "kedge or etcd. Prints the number of keys and changes copied every 30 seconds. Leases are not copied. No other\n"
    "client should write to the mirrored keys in the destination. If either cluster is unavailable, the command\n"
    "waits for it.\n"
    "\n"
    "Keys that were deleted from the source while the mirror was not running remain in the destination. The command\n"
    "reports their number on startup, and --delete deletes them. This covers every key under the destination prefix\n"
    "that is not in the source. Without a destination prefix, it covers the entire destination keyspace.\n"
    "\n"
    "When the mirror stops, it prints the --rev to resume from. Resuming replicates all changes, including\n"
    "deletions, as long as the source has not compacted that revision. With --rev, keys keep their --prefix; etcdctl\n"
    "3.7 strips it.";

static const char member_add_about[] =
    "Adds a member and prints the settings to start it with. Start the new member after running this command.\n"
    "\n"
    "With --auto-promote, the command keeps running while you start the member. If it is interrupted, run it again.";

static const char member_replace_about[] =
    "Replaces a member that has lost its machine, disk or data. Checks that the other members are healthy and keep\n"
    "their quorum, removes the member, and adds a learner with the same peer URLs. Then prints how to start the new\n"
    "member, waits until it has caught up, and promotes it. The command also works against etcd.\n"
    "\n"
    "If the command is interrupted, run it again, in the form that it prints before it changes anything. If the name\n"
    "or ID is a learner's, the command only waits for that learner and promotes it.";

static const struct cli_flag user_add_flags[] = {
    {"interactive", 0, CLI_BOOL, "true", NULL, false, "prompt for the password; if false, read it from standard input"},
    {"new-user-password", 0, CLI_STRING, "", NULL, false, "password for the new user"},
    BOOL("no-password", "create a user without a password, who authenticates only by certificate common name (CN)"),
    END,
};
static const struct cli_flag user_passwd_flags[] = {
    {"interactive", 0, CLI_BOOL, "true", NULL, false, "prompt for the password; if false, read it from standard input"},
    END,
};
static const struct cli_flag user_get_flags[] = {BOOL("detail", "also print the permissions of the user's roles"), END};
static const struct cli_flag role_flags[] = {
    BOOL("prefix", "apply to all keys that start with <key>"),
    BOOL("from-key", "apply to all keys greater than or equal to <key>, in byte order"),
    END,
};

static const char auth_enable_about[] =
    "Enables authentication. The root user must already exist; it is granted the root role if necessary. Afterwards,\n"
    "every request must identify a user, either with --user or with a client certificate whose common name (CN) is a\n"
    "user name.";

static const char user_add_about[] =
    "Adds a user. Prompts for the password, unless it is given as name:password, with --new-user-password, or on\n"
    "standard input with --interactive=false.";

static const char role_grant_about[] =
    "Grants a permission to a role. <type> is read, write or readwrite. An existing permission for the same key and\n"
    "[endkey] is replaced. To cover all keys, use --prefix with an empty <key>.";

static const char role_revoke_about[] =
    "Revokes only the permission that was granted with the same <key>, [endkey] and flags.";

static const char put_about[] =
    "If <value> starts with a dash, put \"--\" before it so that it is not parsed as a flag. If <value> is omitted,\n"
    "it is read from standard input, unless --ignore-value is set.";

static const char backup_now_about[] =
    "The server that receives the request takes the backup. Without --wait, the command fails while another backup is\n"
    "in progress. There is no timeout unless you set --command-timeout. If you interrupt this command, a backup that\n"
    "has started continues on the server.";

static const char lock_about[] =
    "Waits for the lock, prints its key and holds it until interrupted. If a command is given, runs it while holding\n"
    "the lock and exits with its exit status. The command has ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment.\n"
    "Put \"--\" before a command that has flags.";

static const char elect_about[] =
    "Waits until elected, prints its leader key and remains the leader until interrupted.";

static const char downgrade_about[] =
    "Lowers the cluster version so that members running the target version can join. The target must be one minor\n"
    "version below the cluster version, for example \"3.6\".";

static const char txn_about[] =
    "Reads three lists from standard input: the comparisons, the operations to run if all comparisons succeed, and\n"
    "the operations to run otherwise. An empty line ends each list. End of input also ends the lists of operations.\n"
    "\n"
    "    mod(\"key1\") > \"0\"\n"
    "    value(\"key1\") = \"old\"\n"
    "\n"
    "    put key1 \"new\"\n"
    "\n"
    "    get key1\n"
    "    put key2 \"two words\"\n"
    "\n"
    "You can compare create (c), mod (m), version (ver), value (val) and lease, using =, !=, < or >. The operations\n"
    "are get, put and del, with their usual flags. Quote arguments that contain spaces: an extra argument is an\n"
    "error, and the transaction is not sent. Text in 'single quotes' is literal. In double quotes, write \\\" for a\n"
    "quote, \\n for a newline and \\x00 for a NUL byte.";

static const char watch_about[] =
    "Prints events until interrupted. A command after \"--\" runs for each event, with ETCD_WATCH_REVISION,\n"
    "ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE in its environment. You can set ETCDCTL_WATCH_KEY\n"
    "and ETCDCTL_WATCH_RANGE_END instead of passing the key and the range end as arguments.\n"
    "\n"
    "With --write-out=kubernetes, each event is one line of JSON with a type and an object, as in the Kubernetes API.";

#define VERB(path, args, brief, about, flags, run) {path, NULL, args, brief, about, flags, false, false, run}
#define TOP(path, group, args, brief, about, flags, run) {path, group, args, brief, about, flags, false, false, run}
#define GROUP(path, group, brief) {path, group, "", brief, NULL, NULL, false, false, NULL}
#define HIDDEN(path, run) {path, NULL, "", "", NULL, NULL, false, true, run}

static const struct cli_command commands[] = {
    TOP("get", KV, "<key> [range_end]", "Get a key or a range of keys", get_about, get_flags, verb_get),
    TOP("put", KV, "<key> <value>", "Set the value of a key", put_about, put_flags, verb_put),
    TOP("del", KV, "<key> [range_end]", "Delete a key or a range of keys", NULL, del_flags, verb_del),
    TOP("undelete", KV, "<key>", "Restore deleted keys from the history or from a backup", undelete_about,
        undelete_flags,
        verb_undelete),
    TOP("txn", KV, "", "Run several operations in one conditional transaction", txn_about, txn_flags, verb_txn),
    TOP("watch", KV, "[key] [range_end] [-- command ...]", "Watch a key or a range of keys for changes", watch_about,
        watch_flags, verb_watch),
    TOP("compaction", KV, "<revision>", "Compact the history before a revision", NULL, compaction_flags,
        verb_compaction),
    GROUP("lease", KV, "Manage leases"),
    VERB("lease grant", "<ttl>", "Create a lease with a TTL in seconds", NULL, NULL, verb_lease_grant),
    VERB("lease revoke", "<leaseID>", "Revoke a lease and delete the keys attached to it", NULL, NULL,
         verb_lease_revoke),
    VERB("lease timetolive", "<leaseID>", "Show the remaining TTL of a lease", NULL, timetolive_flags,
         verb_lease_timetolive),
    VERB("lease list", "", "List all leases", NULL, NULL, verb_lease_list),
    VERB("lease keep-alive", "<leaseID>", "Keep a lease alive by renewing it", NULL, keep_alive_flags,
         verb_lease_keep_alive),

    {"endpoint", MAINTENANCE, "", "Inspect individual endpoints", NULL, endpoint_flags, true, false, NULL},
    VERB("endpoint health", "", "Check that each endpoint can serve a linearizable read", NULL, NULL,
         verb_endpoint_health),
    VERB("endpoint status", "", "Show the version, database size, leader and Raft index of each endpoint", NULL, NULL,
         verb_endpoint_status),
    VERB("endpoint hashkv", "", "Print the hash of each endpoint's key-value history", NULL, hashkv_flags,
         verb_endpoint_hashkv),
    GROUP("member", MAINTENANCE, "Manage cluster members"),
    VERB("member list", "", "List all members", NULL, member_list_flags, verb_member_list),
    VERB("member add", "<memberName>", "Add a member", member_add_about, member_add_flags, verb_member_add),
    VERB("member remove", "<memberName|memberID>", "Remove a member", NULL, NULL, verb_member_remove),
    VERB("member replace", "<memberName|memberID>", "Replace a failed member with a new one", member_replace_about,
         member_replace_flags, verb_member_replace),
    VERB("member update", "<memberName|memberID>", "Update a member's peer URLs", NULL, member_update_flags,
         verb_member_update),
    VERB("member promote", "<memberName|memberID>", "Promote a learner to a voting member", NULL, NULL,
         verb_member_promote),
    TOP("status", MAINTENANCE, "", "Summarize cluster health and suggest what to do next", status_about, status_flags,
        verb_status),
    TOP("top", MAINTENANCE, "[prefix]", "Show storage usage, write and read rates, clients and watchers", top_about,
        top_flags, verb_top),
    TOP("console", MAINTENANCE, "", "Serve the status page to your browser, with your credentials", console_about,
        console_flags, verb_console),
    TOP("history", MAINTENANCE, "<key>", "Show how a key changed, when, and who changed it", history_about,
        history_flags,
        verb_history),
    {"quota", MAINTENANCE, "", "Manage prefix quotas", quota_about, NULL, false, false, NULL},
    VERB("quota set", "<prefix>", "Limit the number or total size of the keys under a prefix", NULL, quota_set_flags,
         verb_quota_set),
    VERB("quota list", "", "List all quotas and their usage", NULL, NULL, verb_quota_list),
    VERB("quota rm", "<prefix>", "Remove a quota", NULL, NULL, verb_quota_rm),
    GROUP("alarm", MAINTENANCE, "Manage alarms"),
    VERB("alarm list", "", "List active alarms", NULL, NULL, verb_alarm_list),
    VERB("alarm disarm", "", "Disarm all alarms", NULL, NULL, verb_alarm_disarm),
    TOP("defrag", MAINTENANCE, "", "Defragment the database to return free space to the file system", NULL,
        defrag_flags, verb_defrag),
    TOP("scrub", MAINTENANCE, "", "Check a member's files on disk for corruption", scrub_about, scrub_flags,
        verb_scrub),
    TOP("move-leader", MAINTENANCE, "<memberName|memberID>", "Transfer leadership to another member", NULL, NULL,
        verb_move_leader),
    GROUP("backup", MAINTENANCE, "Manage server-side backups (kedge --backup-dir)"),
    VERB("backup list", "", "List the backups in a server's backup destination", NULL, NULL, verb_backup_list),
    VERB("backup now", "", "Take a backup now", backup_now_about, backup_now_flags, verb_backup_now),
    VERB("backup verify", "[name]", "Verify a backup with a trial restore (default: the latest)", NULL, NULL,
         verb_backup_verify),
    VERB("backup status", "", "Show each server's backup schedule, last backup and last failure", NULL, NULL,
         verb_backup_status),
    GROUP("snapshot", MAINTENANCE, "Save, inspect and restore snapshots"),
    VERB("snapshot restore", "<filename> --data-dir {output dir} [options]",
         "Restore a snapshot to a new data directory (same as kedgeutl)", commands_restore_about,
         commands_restore_flags,
         verb_snapshot_restore),
    VERB("snapshot save", "<filename>", "Save a snapshot to a file or to S3", snapshot_save_about,
         snapshot_save_flags, verb_snapshot_save),
    VERB("snapshot status", "<filename>", "Show the status of a snapshot file (same as kedgeutl)", NULL,
         commands_status_flags,
         verb_snapshot_status),
    GROUP("downgrade", MAINTENANCE, "Downgrade the cluster to an earlier version"),
    VERB("downgrade validate", "<version>", "Check that the cluster can be downgraded", NULL, NULL,
         verb_downgrade_validate),
    VERB("downgrade enable", "<version>", "Start a downgrade", downgrade_about, NULL, verb_downgrade_enable),
    VERB("downgrade cancel", "", "Cancel a downgrade", NULL, NULL, verb_downgrade_cancel),
    GROUP("migrate", MAINTENANCE, "Migrate a cluster from etcd to kedge"),
    VERB("migrate check", "", "Check that a running etcd cluster can migrate, and list the steps", migrate_check_about,
         migrate_check_flags, verb_migrate_check),
    VERB("migrate finish", "", "Raise the cluster version and close the way back to etcd 3.5 or 3.6", migrate_finish_about,
         NULL, verb_migrate_finish),

    TOP("lock", CONCURRENCY, "<lockname> [command ...]", "Acquire a named lock", lock_about, lock_flags, verb_lock),
    TOP("elect", CONCURRENCY, "<election> [proposal]", "Campaign in a leader election, or observe it", elect_about,
        elect_flags, verb_elect),

    GROUP("auth", AUTHENTICATION, "Enable or disable authentication"),
    VERB("auth enable", "", "Enable authentication", auth_enable_about, NULL, verb_auth_enable),
    VERB("auth disable", "", "Disable authentication", NULL, NULL, verb_auth_disable),
    VERB("auth status", "", "Show whether authentication is enabled", NULL, NULL, verb_auth_status),
    GROUP("user", AUTHENTICATION, "Manage users"),
    VERB("user add", "<user>", "Add a user", user_add_about, user_add_flags, verb_user_add),
    VERB("user delete", "<user>", "Delete a user", NULL, NULL, verb_user_delete),
    VERB("user get", "<user>", "Show a user's roles", NULL, user_get_flags, verb_user_get),
    VERB("user list", "", "List all users", NULL, NULL, verb_user_list),
    VERB("user passwd", "<user>", "Change a user's password", NULL, user_passwd_flags, verb_user_passwd),
    VERB("user grant-role", "<user> <role>", "Grant a role to a user", NULL, NULL, verb_user_grant_role),
    VERB("user revoke-role", "<user> <role>", "Revoke a role from a user", NULL, NULL, verb_user_revoke_role),
    GROUP("role", AUTHENTICATION, "Manage roles"),
    VERB("role add", "<role>", "Add a role", NULL, NULL, verb_role_add),
    VERB("role delete", "<role>", "Delete a role", NULL, NULL, verb_role_delete),
    VERB("role get", "<role>", "Show a role's permissions", NULL, NULL, verb_role_get),
    VERB("role list", "", "List all roles", NULL, NULL, verb_role_list),
    VERB("role grant-permission", "<role> <type> <key> [endkey]", "Grant a permission to a role", role_grant_about,
         role_flags, verb_role_grant_permission),
    VERB("role revoke-permission", "<role> <key> [endkey]", "Revoke a permission from a role", role_revoke_about,
         role_flags, verb_role_revoke_permission),

    GROUP("check", UTILITY, "Run performance checks against a cluster"),
    VERB("check perf", "", "Check write throughput and latency", check_perf_about, check_perf_flags,
         verb_check_perf),
    VERB("check datascale", "", "Measure the first endpoint's memory usage for a given number of keys",
         check_datascale_about,
         check_datascale_flags, verb_check_datascale),
    VERB("check kubernetes", "", "Check how large a Kubernetes cluster the store can serve", check_kubernetes_about,
         check_kubernetes_flags, verb_check_kubernetes),
    TOP("completion", UTILITY, "[bash|zsh|fish|powershell]", "Generate a shell completion script",
        completion_about, NULL, cli_run_completion),
    TOP("help", UTILITY, "[command]", "Show help for a command", NULL, NULL, cli_run_help),
    TOP("make-mirror", UTILITY, "<destination>", "Continuously mirror keys to another cluster",
        make_mirror_about, make_mirror_flags, verb_make_mirror),
    TOP("options", UTILITY, "", "List the global flags", NULL, NULL, cli_run_options),
    TOP("version", UTILITY, "", "Print the version", NULL, NULL, verb_version),
    HIDDEN("__complete", cli_run_complete),
    HIDDEN("__completeNoDesc", cli_run_complete),
    HIDDEN("__markdown", cli_run_markdown),
};
/* clang-format on */

const struct cli_program kedgectl = {
    .name = "kedgectl",
    .other_name = "etcdctl",
    .brief = "Command line client for kedge and etcd.",
    .variables = "ETCDCTL",
    .globals = globals,
    .commands = commands,
    .unabbreviated = (const char *const[]){"undelete", "member replace", NULL},
    .command_count = sizeof commands / sizeof commands[0],
};
