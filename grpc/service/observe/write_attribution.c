/* Records which client wrote each recent revision. */
#include "grpc/service/observe/write_attribution.h"

#include "base/containers/keymap.h"
#include "base/rings.h"
#include "base/text/escape.h"
#include <stdlib.h>

#define REVISIONS RING_SIZE((size_t)1 << 18, 256)
#define AUTHORS 4096
#define USED_AUTHORS RING_SIZE(AUTHORS, 8)
#define KEY_BYTES 2048 /* far more than is shown of a client */
#define DOUBTS 65536
#define CLUSTER UINT32_MAX /* the number of AUTHOR_CLUSTER */
#define RECENT 512         /* cache slots that map a connection to its author */

const struct author AUTHOR_CLUSTER = {.user = "", .name = "", .address = "cluster", .agent = ""};

struct note {
    int64_t revision;
    uint32_t author; /* the author's number */
};

/* A request that was canceled or timed out, and may still be applied. */
struct doubt {
    uint64_t request_id;
    const char *method;
    uint32_t author;
};

struct known {
    struct keymap_node by_key;
    uint32_t number;
    struct author author;
    char texts[];
};

struct recent {
    uint64_t mark; /* call_same_client */
    uint32_t author;
};

struct write_attribution {
    struct note *notes; /* a ring in revision order; grows to REVISIONS, then overwrites the oldest */
    size_t capacity;
    uint64_t count;              /* total number ever added */
    struct doubt doubts[DOUBTS]; /* indexed by request ID modulo DOUBTS; IDs increase */
    struct keymap by_key;
    struct known *known[AUTHORS]; /* indexed by number modulo AUTHORS, which evicts the oldest */
    struct recent recent[RECENT]; /* by call_client_slot */
    struct buffer key;            /* of the client being looked up */
    uint32_t numbers;
};

struct write_attribution *write_attribution_new(uint64_t seed)
{
    struct write_attribution *a = mem_zalloc(sizeof *a);
    keymap_init(&a->by_key, seed);
    return a;
}

void write_attribution_free(struct write_attribution *a)
{
    if (a == NULL) {
        return;
    }
    for (size_t i = 0; i < AUTHORS; i++) {
        free(a->known[i]);
    }
    keymap_free(&a->by_key);
    buffer_free(&a->key);
    free(a->notes);
    free(a);
}

/* --- the ring ----------------------------------------------------------------------------------------------------- */

static const struct note *at(const struct write_attribution *a, uint64_t i)
{
    return &a->notes[i % a->capacity];
}

static void add(struct write_attribution *a, struct note note)
{
    if (a->count > 0 && at(a, a->count - 1)->revision >= note.revision) {
        return;
    }
    if (a->capacity == 0 || (a->count == a->capacity && a->capacity < REVISIONS)) {
        a->capacity = a->capacity == 0 ? RING_SIZE(1024, 256) : a->capacity * 2;
        a->notes = mem_realloc(a->notes, a->capacity * sizeof *a->notes);
    }
    RING_WRAPS_IF("the authors of revisions", a->count >= REVISIONS);
    a->notes[a->count++ % a->capacity] = note;
}

/* NULL if the revision was not noted, or was overwritten. */
static const struct note *find(const struct write_attribution *a, int64_t revision)
{
    uint64_t low = a->count > a->capacity ? a->count - a->capacity : 0, high = a->count;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (at(a, middle)->revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low == a->count || at(a, low)->revision != revision ? NULL : at(a, low);
}

/* --- authors ------------------------------------------------------------------------------------------------------ */

/* Appends the text and a NUL. Returns its offset. */
static size_t keep(struct buffer *texts, struct bytes text)
{
    size_t offset = texts->len;
    escape_text(texts, text, ESCAPE_NAME);
    buffer_append(texts, "", 1);
    return offset;
}

static struct known *learn(struct write_attribution *a, const struct call *call)
{
    struct known **slot = &a->known[a->numbers % USED_AUTHORS];
    if (*slot != NULL) {
        RING_WRAPS_IF("clients", true);
        keymap_remove(&a->by_key, &(*slot)->by_key);
        memset(a->recent, 0, sizeof a->recent);
        free(*slot);
    }
    struct buffer *texts = &a->key;
    size_t key_len = texts->len;
    size_t user = keep(texts, bytes_str(call->user == NULL ? "" : call->user));
    size_t name = keep(texts, call->common_name);
    size_t address = keep(texts, bytes_str(call->peer));
    size_t agent = keep(texts, call_agent(call));
    struct known *k = mem_alloc(sizeof *k + texts->len);
    memcpy(k->texts, texts->data, texts->len);
    k->author = (struct author){k->texts + user, k->texts + name, k->texts + address, k->texts + agent};
    k->number = a->numbers++;
    keymap_insert(&a->by_key, &k->by_key, bytes_of(k->texts, key_len));
    *slot = k;
    return k;
}

void author_key(const struct call *call, struct buffer *out)
{
    call_client_key(call, out);
    out->len = out->len < KEY_BYTES ? out->len : KEY_BYTES;
}

static uint32_t author_of(struct write_attribution *a, const struct call *call)
{
    struct recent *recent = &a->recent[call_client_slot(call, RECENT)];
    if (!call_same_client(call, &recent->mark)) {
        author_key(call, &a->key);
        struct keymap_node *node = keymap_find(&a->by_key, buffer_bytes(&a->key));
        recent->author = (node != NULL ? container_of(node, struct known, by_key) : learn(a, call))->number;
    }
    return recent->author;
}

static const struct author *author_by_number(const struct write_attribution *a, uint32_t number)
{
    if (number == CLUSTER) {
        return &AUTHOR_CLUSTER;
    }
    const struct known *known = a->known[number % USED_AUTHORS];
    return known == NULL || known->number != number ? NULL : &known->author;
}

void write_attribution_note(struct write_attribution *a, int64_t revision, const struct call *call)
{
    add(a, (struct note){revision, author_of(a, call)});
}

void write_attribution_expiry(struct write_attribution *a, int64_t revision)
{
    add(a, (struct note){revision, CLUSTER});
}

void write_attribution_doubt(struct write_attribution *a, uint64_t request_id, const struct call *call,
                             const char *method)
{
    struct doubt *doubt = &a->doubts[request_id % DOUBTS];
    if (doubt->request_id < request_id) {
        *doubt = (struct doubt){request_id, method, author_of(a, call)};
    }
}

struct late_write write_attribution_late(struct write_attribution *a, uint64_t request_id, int64_t revision)
{
    const struct doubt *doubt = &a->doubts[request_id % DOUBTS];
    if (doubt->request_id != request_id) {
        return (struct late_write){.forgotten = doubt->request_id > request_id};
    }
    add(a, (struct note){revision, doubt->author});
    return (struct late_write){.method = doubt->method, .author = author_by_number(a, doubt->author)};
}

const struct author *write_attribution_find(const struct write_attribution *a, int64_t revision)
{
    const struct note *note = find(a, revision);
    return note == NULL ? NULL : author_by_number(a, note->author);
}
