/* Monitors the expiry dates of this member's certificates. */
#include "server/security/cert_expiry.h"

#include <time.h>

#define LOOK_MS 60000
#define DAY_S 86400
#define WARN_DAYS 30
#define SIDES 2

static void warn(struct expiry_side *side, int64_t now)
{
    int64_t left = side->ends - now;
    bool told = side->told_ends == side->ends && now - side->told < DAY_S;
    if (side->ends == 0 || left >= WARN_DAYS * DAY_S || told) {
        return;
    }
    side->told = now;
    side->told_ends = side->ends;
    log_warn(left > 0 ? "a certificate expires soon; replace the file (no restart is needed)"
                      : "a certificate has expired and will fail verification; replace the file (no restart is needed)",
             log_str("cert", side->file), log_int("days-left", left / DAY_S),
             log_time("expires", side->ends * 1000000));
}

static void look(struct loop_work *work)
{
    struct cert_expiry *expiry = container_of(work, struct cert_expiry, work);
    for (size_t i = 0; i < SIDES; i++) {
        expiry->sides[i].found = expiry->sides[i].tls == NULL ? 0 : tls_ends(expiry->sides[i].tls);
    }
}

static void looked(struct loop_work *work)
{
    struct cert_expiry *expiry = container_of(work, struct cert_expiry, work);
    for (size_t i = 0; i < SIDES; i++) {
        expiry->sides[i].ends = expiry->sides[i].found;
        warn(&expiry->sides[i], time(NULL));
    }
    loop_timer_set(expiry->loop, &expiry->timer, loop_now_ms(expiry->loop) + LOOK_MS);
}

static void due(struct loop_timer *timer)
{
    struct cert_expiry *expiry = container_of(timer, struct cert_expiry, timer);
    loop_work_start(expiry->loop, &expiry->work);
}

static void print(struct metrics_source *source, struct buffer *out)
{
    const struct cert_expiry *expiry = container_of(source, struct cert_expiry, metrics);
    buffer_printf(out, "# HELP kedge_certificate_days_left Days until this member's own certificate expires.\n"
                       "# TYPE kedge_certificate_days_left gauge\n");
    for (size_t i = 0; i < SIDES; i++) {
        const struct expiry_side *side = &expiry->sides[i];
        if (side->ends != 0) {
            buffer_printf(out, "kedge_certificate_days_left{for=\"%s\"} %.2f\n", side->name,
                          (double)(side->ends - time(NULL)) / DAY_S);
        }
    }
}

void cert_expiry_start(struct cert_expiry *expiry, struct loop *loop, const struct certificates *certificates,
                       const struct config *config)
{
    struct tls *clients = certificates->clients == NULL ? certificates->metrics : certificates->clients;
    *expiry = (struct cert_expiry){
        .loop = loop,
        .timer.fire = due,
        .work = {.run = look, .done = looked},
        .metrics.print = print,
        .sides = {{.name = "clients", .file = config->client_tls.cert_file, .tls = clients},
                  {.name = "members", .file = config->peer_tls.cert_file, .tls = certificates->members}}};
    if (clients != NULL || certificates->members != NULL) {
        loop_work_start(loop, &expiry->work);
    }
}
