/* Monitors the expiry dates of the certificates that this member uses. */
#include "server/security/cert_expiry.h"

#include "base/text/escape.h"
#include "core/health/vitals.h"
#include <time.h>

#define CHECK_MS 60000
#define DAY_S 86400
#define WARN_DAYS 30

static struct tls_certificate *certificates_of(const struct cert_use *use, struct arena *arena, size_t *count)
{
    *count = 0;
    return use->tls == NULL ? NULL : tls_certificates(use->tls, arena, count);
}

/* Returns the certificate that expires first among `first` and those in use->tls, or NULL if there is none. */
static const struct tls_certificate *earliest(const struct cert_use *use, const struct tls_certificate *first,
                                              struct arena *arena)
{
    size_t count;
    const struct tls_certificate *all = certificates_of(use, arena, &count);
    for (size_t i = 0; i < count; i++) {
        if (!all[i].superseded && (first == NULL || all[i].not_after < first->not_after)) {
            first = &all[i];
        }
    }
    return first;
}

/* --- the log ------------------------------------------------------------------------------------------------------ */

static void warn(struct cert_use *use, const struct tls_certificate *certificate, int64_t now)
{
    int64_t left = certificate->not_after - now;
    if (left >= WARN_DAYS * DAY_S || (use->warned_expiry_s == certificate->not_after && now - use->warned_s < DAY_S)) {
        return;
    }
    use->warned_s = now;
    use->warned_expiry_s = certificate->not_after;
    log_warn(left > 0 ? "a certificate expires soon; replace the file (no restart is needed)"
                      : "a certificate has expired and will fail verification; replace the file (no restart is needed)",
             log_str("cert", certificate->file), log_str("subject", certificate->subject),
             log_int("days-left", left / DAY_S), log_time("expires", certificate->not_after * 1000000));
}

static void due(struct loop_timer *timer)
{
    struct cert_expiry *expiry = container_of(timer, struct cert_expiry, timer);
    struct arena arena = {0};
    for (size_t i = 0; i < CERT_USES; i++) {
        const struct tls_certificate *first = earliest(&expiry->uses[i], NULL, &arena);
        if (first != NULL) {
            warn(&expiry->uses[i], first, time(NULL));
        }
    }
    arena_free(&arena);
    loop_timer_set(expiry->loop, &expiry->timer, loop_now_ms(expiry->loop) + CHECK_MS);
}

/* --- metrics and health stats ------------------------------------------------------------------------------------- */

static void print_days_left(struct buffer *out, const char *label, const struct tls_certificate *first)
{
    if (first != NULL) {
        buffer_printf(out, "kedge_certificate_days_left{for=\"%s\"} %.2f\n", label,
                      (double)(first->not_after - time(NULL)) / DAY_S);
    }
}

static void print(struct metrics_source *source, struct buffer *out)
{
    const struct cert_use *uses = container_of(source, struct cert_expiry, metrics)->uses;
    struct arena arena = {0};
    buffer_printf(out, "# HELP kedge_certificate_days_left Days until this member's certificate, an intermediate or "
                       "a trusted CA expires.\n"
                       "# TYPE kedge_certificate_days_left gauge\n");
    print_days_left(out, "clients", earliest(&uses[CERT_USE_CLIENT], NULL, &arena));
    print_days_left(out, "members",
                    earliest(&uses[CERT_USE_PEER_CLIENT], earliest(&uses[CERT_USE_PEER], NULL, &arena), &arena));
    arena_free(&arena);
}

static Kedgepb__Certificate *message_of(const struct tls_certificate *certificate, size_t use, struct arena *arena)
{
    static const char *const names[CERT_USES] = {"client", "peer", "peer-client"};
    static const Kedgepb__Certificate__Position positions[] = {
        [TLS_LEAF] = KEDGEPB__CERTIFICATE__POSITION__LEAF,
        [TLS_INTERMEDIATE] = KEDGEPB__CERTIFICATE__POSITION__INTERMEDIATE,
        [TLS_CA] = KEDGEPB__CERTIFICATE__POSITION__CA,
    };
    Kedgepb__Certificate *message = vitals_new(arena, Certificate, certificate);
    message->use = (char *)(uintptr_t)names[use];
    message->position = positions[certificate->position];
    message->subject = (char *)(uintptr_t)certificate->subject;
    message->issuer = (char *)(uintptr_t)certificate->issuer;
    message->file = arena_alloc(arena, ESCAPE_NAME);
    escape_text_into(message->file, ESCAPE_NAME, bytes_str(certificate->file)); /* protobuf needs valid UTF-8 */
    message->not_before = certificate->not_before;
    message->not_after = certificate->not_after;
    return message;
}

void cert_expiry_report(struct cert_expiry *expiry, Kedgepb__Vitals *vitals, struct arena *arena)
{
    const struct tls_certificate *lists[CERT_USES];
    size_t counts[CERT_USES], total = 0;
    for (size_t use = 0; use < CERT_USES; use++) {
        lists[use] = certificates_of(&expiry->uses[use], arena, &counts[use]);
        total += counts[use];
    }
    vitals->certificates = arena_alloc(arena, (total + 1) * sizeof *vitals->certificates);
    for (size_t use = 0; use < CERT_USES; use++) {
        for (size_t i = 0; i < counts[use]; i++) {
            vitals->certificates[vitals->n_certificates++] = message_of(&lists[use][i], use, arena);
        }
    }
}

void cert_expiry_start(struct cert_expiry *expiry, struct loop *loop, const struct certificates *certificates,
                       struct tls *to_members, const struct config *config)
{
    /* Without --peer-client-cert-file, connections to peers use the same files as the peer port. */
    bool distinct = *config->peer_tls.client_cert_file != '\0' || certificates->members == NULL;
    *expiry = (struct cert_expiry){.loop = loop, .timer.fire = due, .metrics.print = print};
    expiry->uses[CERT_USE_CLIENT].tls = certificates->clients != NULL ? certificates->clients : certificates->metrics;
    expiry->uses[CERT_USE_PEER].tls = certificates->members;
    expiry->uses[CERT_USE_PEER_CLIENT].tls = distinct ? to_members : NULL;
    due(&expiry->timer);
}
