/* Records which client wrote each recent revision. */
#include "grpc/service/observe/write_attribution.h"

#include "base/containers/keymap.h"
#include <stdlib.h>

#define REVISIONS ((size_t)1 << 18)
#define AUTHORS 4096
#define NAME_BYTES 128
#define DOUBTS 1024
#define RECENT 512 /* connections whose author is found without a search */

struct note {
    int64_t revision;
    uint32_t author; /* its number */
};

/* Of a request whose client has left, or was told that nobody knows. */
struct doubt {
    uint64_t request_id;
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
    struct note *notes; /* a ring, ascending by revision; it grows as it is needed, then the oldest is overwritten */
    size_t capacity;
    uint64_t count;              /* ever */
    struct doubt doubts[DOUBTS]; /* a ring */
    uint64_t doubt_count;
    struct keymap by_key;
    struct known *known[AUTHORS]; /* by number: the oldest goes */
    struct recent recent[RECENT]; /* by call_client_slot */
    struct buffer key;            /* of who is looked for */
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
    if (a->capacity == 0 || (a->count == a->capacity && a->capacity < REVISIONS)) {
        a->capacity = a->capacity == 0 ? 1024 : a->capacity * 2;
        a->notes = mem_realloc(a->notes, a->capacity * sizeof *a->notes);
    }
    a->notes[a->count++ % a->capacity] = note;
}

/* NULL: nobody has noted it, or it was overwritten. */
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

static const char *keep(char **at, struct bytes text)
{
    char *begin = *at;
    if (text.len > 0) {
        memcpy(begin, text.data, text.len);
    }
    begin[text.len] = '\0';
    *at = begin + text.len + 1;
    return begin;
}

static struct known *learn(struct write_attribution *a, const struct call *call)
{
    struct bytes agent = call_agent(call), peer = bytes_str(call->peer), key = buffer_bytes(&a->key);
    struct bytes user = bytes_str(call->user == NULL ? "" : call->user), name = call->common_name;
    name.len = name.len < NAME_BYTES ? name.len : NAME_BYTES;
    struct known **slot = &a->known[a->numbers % AUTHORS];
    if (*slot != NULL) {
        keymap_remove(&a->by_key, &(*slot)->by_key);
        memset(a->recent, 0, sizeof a->recent);
        free(*slot);
    }
    struct known *k = mem_alloc(sizeof *k + key.len + user.len + name.len + peer.len + agent.len + 5);
    char *at = k->texts;
    const char *kept = keep(&at, key);
    k->author = (struct author){keep(&at, user), keep(&at, name), keep(&at, peer), keep(&at, agent)};
    k->number = a->numbers++;
    keymap_insert(&a->by_key, &k->by_key, bytes_of(kept, key.len));
    *slot = k;
    return k;
}

static uint32_t author_of(struct write_attribution *a, const struct call *call)
{
    struct recent *recent = &a->recent[call_client_slot(call, RECENT)];
    if (!call_same_client(call, &recent->mark)) {
        call_client_key(call, &a->key);
        struct keymap_node *node = keymap_find(&a->by_key, buffer_bytes(&a->key));
        recent->author = (node != NULL ? container_of(node, struct known, by_key) : learn(a, call))->number;
    }
    return recent->author;
}

void write_attribution_note(struct write_attribution *a, int64_t revision, const struct call *call)
{
    if (a->count == 0 || at(a, a->count - 1)->revision < revision) {
        add(a, (struct note){revision, author_of(a, call)});
    }
}

void write_attribution_doubt(struct write_attribution *a, uint64_t request_id, const struct call *call)
{
    a->doubts[a->doubt_count++ % DOUBTS] = (struct doubt){request_id, author_of(a, call)};
}

void write_attribution_late(struct write_attribution *a, uint64_t request_id, int64_t revision)
{
    for (size_t i = 0; i < DOUBTS; i++) {
        if (a->doubts[i].request_id == request_id && (a->count == 0 || at(a, a->count - 1)->revision < revision)) {
            add(a, (struct note){revision, a->doubts[i].author});
            return;
        }
    }
}

const struct author *write_attribution_find(const struct write_attribution *a, int64_t revision)
{
    const struct note *note = find(a, revision);
    const struct known *known = note == NULL ? NULL : a->known[note->author % AUTHORS];
    return known == NULL || known->number != note->author ? NULL : &known->author;
}
