/* Rules for the dates of certificates, intermediate CAs and trusted CAs, and for files that cannot be loaded. */
#include "core/health/rules.h"

#include <string.h>

#define EXPIRING_S (30 * DAY_S)
#define CHAIN_MAX 8

/* Returns FINDING_KIND_COUNT if the certificate's dates are fine. */
static enum finding_kind date_problem(const Kedgepb__Certificate *certificate, int64_t now_s)
{
    return now_s > certificate->not_after                ? FINDING_CERTIFICATE_EXPIRED
           : now_s < certificate->not_before             ? FINDING_CERTIFICATE_NOT_YET_VALID
           : now_s > certificate->not_after - EXPIRING_S ? FINDING_CERTIFICATE_EXPIRING
                                                         : FINDING_KIND_COUNT;
}

/* The name of the issuer of the CA with this subject; NULL at a root, or if the member does not have that CA. */
static const char *issuer_of(const Kedgepb__Vitals *vitals, const char *subject)
{
    for (size_t i = 0; i < vitals->n_certificates; i++) {
        const Kedgepb__Certificate *ca = vitals->certificates[i];
        if (strcmp(ca->subject, subject) == 0 && strcmp(ca->issuer, subject) != 0) {
            return ca->issuer;
        }
    }
    return NULL;
}

/* Whether one of the member's own certificates depends on the CA. */
static bool is_in_own_chain(const Kedgepb__Vitals *vitals, const Kedgepb__Certificate *ca)
{
    for (size_t i = 0; i < vitals->n_certificates; i++) {
        const Kedgepb__Certificate *start = vitals->certificates[i];
        const char *issuer = start->position == KEDGEPB__CERTIFICATE__POSITION__CA ? NULL : start->issuer;
        for (int depth = 0; issuer != NULL && depth < CHAIN_MAX; depth++) {
            if (strcmp(issuer, ca->subject) == 0) {
                return true;
            }
            issuer = issuer_of(vitals, issuer);
        }
    }
    return false;
}

/* During a rotation, a bundle holds both the old and the new CA. The dates of the unused one do not matter. */
static bool is_superseded(const Kedgepb__Vitals *vitals, const Kedgepb__Certificate *ca, int64_t now_s)
{
    bool needed = ca->position != KEDGEPB__CERTIFICATE__POSITION__CA || is_in_own_chain(vitals, ca);
    for (size_t i = 0; ca->position != KEDGEPB__CERTIFICATE__POSITION__LEAF && i < vitals->n_certificates; i++) {
        const Kedgepb__Certificate *other = vitals->certificates[i];
        bool same_bundle =
            other->position == ca->position && strcmp(other->use, ca->use) == 0 && strcmp(other->file, ca->file) == 0;
        bool valid = other->not_before <= now_s && now_s <= other->not_after;
        bool better = other->not_after > ca->not_after || now_s < ca->not_before;
        if (same_bundle && valid && better && (!needed || strcmp(other->subject, ca->subject) == 0)) {
            return true;
        }
    }
    return false;
}

static const char *describe(const struct cluster_view *view, const struct member_view *member,
                            const Kedgepb__Certificate *certificate)
{
    const char *use = view_escape(view, certificate->use), *subject = view_escape(view, certificate->subject);
    /* What a member presents to its clients is a server certificate. */
    const char *own = strcmp(use, "client") == 0 ? "server" : use;
    switch (certificate->position) {
    case KEDGEPB__CERTIFICATE__POSITION__INTERMEDIATE:
        return view_printf(view, "The intermediate %s CA certificate of %s (%s)", own, member->name, subject);
    case KEDGEPB__CERTIFICATE__POSITION__CA:
        return view_printf(view, "The trusted %s CA certificate of %s (%s)", use, member->name, subject);
    default:
        return view_printf(view, "The %s certificate of %s", own, member->name);
    }
}

static const char *describe_dates(const struct cluster_view *view, const Kedgepb__Certificate *certificate,
                                  int64_t now_s)
{
    switch (date_problem(certificate, now_s)) {
    case FINDING_CERTIFICATE_EXPIRED:
        return view_printf(view, "expired %s ago", view_duration(view, now_s - certificate->not_after));
    case FINDING_CERTIFICATE_NOT_YET_VALID:
        return view_printf(view, "is not valid for another %s", view_duration(view, certificate->not_before - now_s));
    default:
        return view_printf(view, "expires in %s", view_duration(view, certificate->not_after - now_s));
    }
}

/* Certificates are usually issued together, so one finding names the most urgent one and every affected member. */
static void check_dates(struct report *report, enum finding_kind kind)
{
    const struct cluster_view *view = report->view;
    struct member_set members = view_select(view, NULL);
    const Kedgepb__Certificate *worst = NULL;
    const struct member_view *owner = NULL;
    size_t count = 0;
    view_each(member, view)
    {
        int64_t now_s = member->vitals->wall_ms / 1000;
        for (size_t i = 0; i < member->vitals->n_certificates; i++) {
            const Kedgepb__Certificate *certificate = member->vitals->certificates[i];
            if (date_problem(certificate, now_s) != kind || is_superseded(member->vitals, certificate, now_s)) {
                continue;
            }
            count++;
            member_set_add(&members, member);
            member->has_invalid_peer_certificate |=
                kind != FINDING_CERTIFICATE_EXPIRING && strcmp(certificate->use, "client") != 0;
            if (worst == NULL || certificate->not_after < worst->not_after) {
                worst = certificate;
                owner = member;
            }
        }
    }
    if (worst == NULL) {
        return;
    }
    const char *others =
        count == 1 ? "" : view_printf(view, "; %zu certificates on %s are affected", count, view_names(view, members));
    const char *file = *worst->file == '\0' ? "the certificate" : view_escape(view, worst->file);
    report_finding(
        report, kind, members,
        view_printf(view, "%s %s%s.", describe(view, owner, worst),
                    describe_dates(view, worst, owner->vitals->wall_ms / 1000), others),
        kind == FINDING_CERTIFICATE_NOT_YET_VALID
            ? view_printf(view, "check the clock of %s, and the dates of %s", owner->name, file)
            : view_printf(view, "renew %s on %s; members reload certificates without a restart", file, owner->name));
}

static bool failed_to_reload(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return *member->vitals->certificate_error != '\0';
}

static void check_reloads(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set members = view_select(view, failed_to_reload);
    if (members.count == 0) {
        return;
    }
    const struct member_view *first = members.members[0];
    report_finding(report, FINDING_CERTIFICATE_RELOAD, members,
                   view_printf(view, "The TLS files of %s cannot be loaded, so the previous ones are in use (%s: %s).",
                               view_names(view, members), first->name,
                               view_escape(view, first->vitals->certificate_error)),
                   "correct the files before any restart, because a member does not start with them");
}

void check_certificates(struct report *report)
{
    check_reloads(report);
    check_dates(report, FINDING_CERTIFICATE_EXPIRED);
    check_dates(report, FINDING_CERTIFICATE_NOT_YET_VALID);
    check_dates(report, FINDING_CERTIFICATE_EXPIRING);
}
