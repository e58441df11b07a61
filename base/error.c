/* Looks up the gRPC code and the text of an error. */
#include "base/error.h"
#include "base/check.h"

#include <stddef.h>
#include <string.h>

static const struct {
    const char *name;
    const char *text;
    enum grpc_code code;
} errors[] = {{"OK", "", GRPC_OK},
#define X(name, code, text) {#name, text, code},
              ERROR_LIST(X)
#undef X
};

static size_t ordinal(int error)
{
    CHECK(error <= 0 && (size_t)-error < sizeof errors / sizeof errors[0], "error %d is not in the list", error);
    return (size_t)-error;
}

enum grpc_code error_code(int error)
{
    return errors[ordinal(error)].code;
}

const char *grpc_code_name(enum grpc_code code)
{
    static const char *const names[] = {
        "OK",       "Canceled",        "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",   "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",      "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated",
    };
    return (size_t)code < sizeof names / sizeof names[0] ? names[code] : "Unknown";
}

const char *error_text(int error)
{
    return errors[ordinal(error)].text;
}

const char *error_name(int error)
{
    return errors[ordinal(error)].name;
}

bool error_is_refusal(int error)
{
    return error == ERR_MEMBER_FULL || error == ERR_MEMBER_STALLED || error == ERR_MEMBER_FILES_MISSING;
}

bool error_text_is_refusal(const char *text)
{
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        if (error_is_refusal(-(int)i) && strcmp(text, errors[i].text) == 0) {
            return true;
        }
    }
    return false;
}
