/* The table of simple tokens: assignment, lookup and expiry. */
#include "kv/auth/token.h"

#include "base/containers/list.h"
#include <stdlib.h>

#define TIDY_AT_ONCE 16 /* more than the one token that an entry can add */
#define RECENT 256

struct token {
    struct keymap_node by_text;
    struct list by_use;
    uint64_t expires_ms, serial;
    char *user;
    size_t len;
    uint8_t text[];
};

struct tokens {
    struct keymap by_text;
    struct list by_use; /* least recently used first, which is also the order of expiry */
    uint64_t ttl_ms, serial;
    struct token *recent[RECENT]; /* a cache in front of by_text: clients send a token with every call */
};

struct tokens *tokens_new(uint64_t ttl_ms, uint64_t hash_seed)
{
    struct tokens *tokens = mem_zalloc(sizeof *tokens);
    keymap_init(&tokens->by_text, hash_seed);
    list_init(&tokens->by_use);
    tokens->ttl_ms = ttl_ms == 0 ? TOKEN_TTL_MS : ttl_ms;
    return tokens;
}

/* The token's cache slot, chosen by its last bytes, which contain a unique log index. */
static struct token **recent(struct tokens *tokens, struct bytes text)
{
    uint64_t end = 0;
    if (text.len >= sizeof end) {
        memcpy(&end, text.data + text.len - sizeof end, sizeof end);
    }
    return &tokens->recent[(end * 0x9e3779b97f4a7c15) >> 32 & (RECENT - 1)];
}

static struct token *find(struct tokens *tokens, struct bytes text)
{
    struct token **known = recent(tokens, text);
    if (*known == NULL || !bytes_equal(bytes_of((*known)->text, (*known)->len), text)) {
        struct keymap_node *node = keymap_find(&tokens->by_text, text);
        if (node == NULL) {
            return NULL;
        }
        *known = container_of(node, struct token, by_text);
    }
    return *known;
}

static void drop(struct tokens *tokens, struct token *token)
{
    struct token **known = recent(tokens, bytes_of(token->text, token->len));
    *known = *known == token ? NULL : *known;
    keymap_remove(&tokens->by_text, &token->by_text);
    list_remove(&token->by_use);
    free(token->user);
    free(token);
}

void tokens_free(struct tokens *tokens)
{
    if (tokens == NULL) {
        return;
    }
    while (!list_empty(&tokens->by_use)) {
        drop(tokens, list_first(&tokens->by_use, struct token, by_use));
    }
    keymap_free(&tokens->by_text);
    free(tokens);
}

uint64_t tokens_serial(const struct tokens *tokens)
{
    return tokens->serial;
}

void tokens_tidy(struct tokens *tokens, uint64_t now_ms)
{
    for (unsigned i = 0; i < TIDY_AT_ONCE && !list_empty(&tokens->by_use); i++) {
        struct token *oldest = list_first(&tokens->by_use, struct token, by_use);
        if (oldest->expires_ms > now_ms) {
            return;
        }
        drop(tokens, oldest);
    }
}

/* A member that has forwarded a login knows its token before it applies the entry. */
void tokens_assign(struct tokens *tokens, struct bytes text, const char *user, uint64_t now_ms)
{
    struct token *token = find(tokens, text);
    if (token != NULL) {
        drop(tokens, token);
    }
    token = mem_zalloc(sizeof *token + text.len);
    token->expires_ms = now_ms + tokens->ttl_ms;
    token->serial = ++tokens->serial;
    token->user = mem_printf("%s", user);
    token->len = text.len;
    memcpy(token->text, text.data, text.len);
    keymap_insert(&tokens->by_text, &token->by_text, bytes_of(token->text, token->len));
    list_push_back(&tokens->by_use, &token->by_use);
}

bool tokens_have(struct tokens *tokens, struct bytes text)
{
    return find(tokens, text) != NULL;
}

const char *tokens_use(struct tokens *tokens, struct bytes text, uint64_t now_ms, uint64_t *serial)
{
    struct token *token = find(tokens, text);
    if (token == NULL || token->expires_ms <= now_ms) {
        return NULL;
    }
    if (token->expires_ms != now_ms + tokens->ttl_ms) { /* move it at most once per millisecond */
        token->expires_ms = now_ms + tokens->ttl_ms;
        list_remove(&token->by_use);
        list_push_back(&tokens->by_use, &token->by_use);
    }
    *serial = token->serial;
    return token->user;
}
