/* Chooses the form of a member's own peer URLs. As in etcd, --initial-advertise-peer-urls may have an address where the
 * cluster lists a host name, or the reverse. The start procedure compares URLs as text, so it gets the listed form in
 * start_settings.self. These calls may block on DNS. The URLs are in the arena of the configuration. */
#ifndef SERVER_STARTUP_OWN_URLS_H
#define SERVER_STARTUP_OWN_URLS_H

#include "core/start/settings.h"
#include "core/start/survey.h"
#include "server/config/config.h"

/* The member's name, with the URLs of its entry in --initial-cluster if they resolve to the advertised ones. */
struct start_member own_urls_of_flags(struct config *config);
/* Takes the form that this member list has. Returns false, and changes nothing, if the list lacks the member. */
bool own_urls_take_listed(struct config *config, const struct kv_member *members, size_t count,
                          struct start_member *self);
/* The same for the peers' member lists. Use it if the member's own data has no list. */
void own_urls_take_replied(struct config *config, const struct survey_reply *replies, size_t count,
                           struct start_member *self);

#endif
