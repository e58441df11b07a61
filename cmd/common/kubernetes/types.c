/* Expands types.def three times: to number the messages, to list their fields, and to list the kinds. */
#include "cmd/common/kubernetes/types.h"

#define KIND(api_version, kind, message)
#define MESSAGE(name, ...) KUBERNETES_##name,
enum {
    BEFORE_MESSAGES = KUBERNETES_FIRST_MESSAGE - 1,
#include "cmd/common/kubernetes/types.def"
};
#undef MESSAGE

#define FIELD(number, name, shape, type, zero) {name, number, KUBERNETES_##type, KUBERNETES_##shape, KUBERNETES_##zero},
#define MESSAGE(name, ...) [KUBERNETES_##name] = (const struct kubernetes_field[]){__VA_ARGS__{0}},
static const struct kubernetes_field *const messages[] = {
#include "cmd/common/kubernetes/types.def"
};
#undef MESSAGE
#undef KIND

#define KIND(api_version, kind, message) {api_version, kind, KUBERNETES_##message},
#define MESSAGE(name, ...)
static const struct {
    const char *api_version, *kind;
    int message;
} kinds[] = {
#include "cmd/common/kubernetes/types.def"
};

int kubernetes_find_kind(struct bytes api_version, struct bytes kind)
{
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (bytes_equal(kind, bytes_str(kinds[i].kind)) && bytes_equal(api_version, bytes_str(kinds[i].api_version))) {
            return kinds[i].message;
        }
    }
    return -1;
}

const struct kubernetes_field *kubernetes_fields(int message)
{
    return messages[message];
}
