/* Reports the effective values of the settings that the flag table marks for comparison. The diagnosis compares them
 * (core/health/rules_settings.c), and so does an alert. Nothing is computed or sent until someone asks.
 *
 * Members of different releases compare the hashes, so the hash of a value must never change.
 *
 * Thread: the event loop. */
#ifndef SERVER_SETTINGS_SHARED_SETTINGS_H
#define SERVER_SETTINGS_SHARED_SETTINGS_H

#include "base/net/tls/tls.h"
#include "core/health/vitals.pb-c.h"
#include "kv/auth/auth.h"
#include "server/config/config.h"

/* What the member runs with. */
struct shared_settings {
    const struct config *config;
    const struct auth_signer *signer;  /* NULL = simple tokens */
    struct tls *client_tls, *peer_tls; /* of the listeners; NULL = none */
    bool auth_enabled;
};

/* Sets vitals->settings, in the arena. */
void shared_settings_report(struct shared_settings settings, Kedgepb__Vitals *vitals, struct arena *arena);
void shared_settings_metrics(struct shared_settings settings, struct buffer *out);

#endif
