/* The AES keys in kube-apiserver's --encryption-provider-config file, and the decryption of stored values with them.
 *
 * The file's resource names and wildcards are not used. A stored value names its provider and key, and the file may
 * have listed other resources when a backup was taken. */
#ifndef CMD_COMMON_KUBERNETES_KEYS_H
#define CMD_COMMON_KUBERNETES_KEYS_H

#include "base/cli/cli.h"

#define KUBERNETES_KEYS_FLAG_NAME "encryption-provider-config"
#define KUBERNETES_KEYS_FLAG                                                                                           \
    {                                                                                                                  \
        KUBERNETES_KEYS_FLAG_NAME, 0, CLI_STRING, "", NULL, false,                                                     \
            "kube-apiserver's file of keys, for reading objects that are encrypted with aescbc or aesgcm"              \
    }

struct kubernetes_key {
    const struct kubernetes_key *next;
    bool is_gcm;
    struct bytes prefix; /* of its values: "k8s:enc:PROVIDER:v1:NAME:". Several keys can have the same one. */
    struct bytes secret; /* 16, 24 or 32 bytes */
};

struct kubernetes_keys {
    const struct kubernetes_key *first; /* NULL if the file has only other providers */
};

/* Parses YAML or JSON into the arena. Returns NULL or an error, which never quotes the text. */
const char *kubernetes_keys_parse(struct arena *arena, struct bytes text, struct kubernetes_keys *out);
/* Reads the flag's file into the call's arena; *out is NULL without the flag. Returns CLI_OK, or prints an error and
 * returns an exit status. */
int kubernetes_keys_find(struct cli_call *call, const struct kubernetes_keys **out);

/* Decrypts a value that has the key's prefix into the arena. `path` is its key in etcd, which aesgcm authenticates.
 * aescbc authenticates nothing: about one wrong key in 256 succeeds, so the caller must check the result. */
bool kubernetes_key_decrypt(struct arena *arena, const struct kubernetes_key *key, struct bytes path,
                            struct bytes value, struct bytes *out);

#endif
