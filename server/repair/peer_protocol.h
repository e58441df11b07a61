/* The requests under /kedge/repair/ on the peer port. docs/internals/peer-repair.md describes them. */
#ifndef SERVER_REPAIR_PEER_PROTOCOL_H
#define SERVER_REPAIR_PEER_PROTOCOL_H

#define REPAIR_STATUS_PATH "/kedge/repair/status"
#define REPAIR_SNAPSHOT_PATH "/kedge/repair/snapshot"
#define REPAIR_REPLACE_PATH "/kedge/repair/replace"

/* Headers of the status request: survey_asker.restored_address and restored_writes. */
#define REPAIR_RESTORED_HEADER "x-kedge-restored"
#define REPAIR_RESTORED_WRITES_HEADER "x-kedge-restored-writes"
/* A HolderNotice in hexadecimal, of at most PEER_DESCRIPTION_BYTES. */
#define REPAIR_HOLDER_HEADER "x-kedge-holder"

/* Response headers of the status request. Numbers are hexadecimal. */
#define REPAIR_MEMBER_HEADER "X-Kedge-Member"
#define REPAIR_APPLIED_HEADER "X-Kedge-Applied"
#define REPAIR_LAST_INDEX_HEADER "X-Kedge-Last-Index"
#define REPAIR_LAST_TERM_HEADER "X-Kedge-Last-Term"
#define REPAIR_REVISION_HEADER "X-Kedge-Revision"
#define REPAIR_START_HEADER "X-Kedge-Lineage-Start"
#define REPAIR_LEADER_HEADER "X-Kedge-Leader"
#define REPAIR_SERVES_HEADER "X-Kedge-Serves-Repairs"
#define REPAIR_HEARD_HEADER "X-Kedge-Sender-Heard"
#define REPAIR_REMOVED_HEADER "X-Kedge-Sender-Removed"
#define REPAIR_REPLACES_VOTER_HEADER "X-Kedge-Sender-Replaces-Voter"

/* The body of a refusal is its reason. 404 is never used, because etcd and older releases respond with it. */
enum {
    REFUSAL_UNKNOWN_SENDER = 403,
    REFUSAL_DECLINED = 409, /* repeating the request cannot help */
    REFUSAL_SENDER_REMOVED = 410,
    REFUSAL_WRONG_RECEIVER = 412,
    REFUSAL_OFF = 501,
    REFUSAL_NOT_NOW = 503,
};

#endif
