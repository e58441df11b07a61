/* The table of Kubernetes' built-in types: what each protobuf field is in JSON. Its rows are in types.def. */
#ifndef CMD_COMMON_KUBERNETES_TYPES_H
#define CMD_COMMON_KUBERNETES_TYPES_H

#include "base/bytes.h"

enum { KUBERNETES_MAX_FIELDS = 64 }; /* of one message; the generator checks it */

enum kubernetes_type {
    KUBERNETES_BOOL,
    KUBERNETES_INT32,
    KUBERNETES_INT64,
    KUBERNETES_STRING,
    KUBERNETES_BYTES,
    /* Messages that are not objects in JSON. */
    KUBERNETES_TIME,
    KUBERNETES_MICRO_TIME,
    KUBERNETES_QUANTITY,
    KUBERNETES_INT_OR_STRING,
    KUBERNETES_JSON,    /* RawExtension and FieldsV1 */
    KUBERNETES_STRINGS, /* ExtraValue and other named lists */
    /* This and all greater values are messages of the table. */
    KUBERNETES_FIRST_MESSAGE,
};

enum kubernetes_shape {
    KUBERNETES_ONE,
    KUBERNETES_INLINE, /* a message whose fields belong to the enclosing object in JSON */
    KUBERNETES_LIST,
    KUBERNETES_MAP,
};

/* What Go's pointers, omitempty and omitzero come down to. */
enum kubernetes_zero {
    KUBERNETES_KEEP,     /* the JSON has the field if it is stored */
    KUBERNETES_OMIT,     /* unless it has the zero value */
    KUBERNETES_NULLABLE, /* the JSON has null if the field is not stored */
};

struct kubernetes_field {
    const char *name; /* NULL ends a message */
    uint32_t number;
    uint16_t type; /* enum kubernetes_type */
    uint8_t shape; /* enum kubernetes_shape */
    uint8_t zero;  /* enum kubernetes_zero */
};

/* Returns the message of a kind, or -1 if the table does not have it. */
int kubernetes_find_kind(struct bytes api_version, struct bytes kind);
const struct kubernetes_field *kubernetes_fields(int message);

#endif
