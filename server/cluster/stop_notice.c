/* Announces a clean stop to the connected peers. */
#include "server/cluster/stop_notice.h"

#include <stdlib.h>

#define TIMEOUT_MS 1000

static void finish_one(struct stop_notice *notice)
{
    if (--notice->pending == 0) {
        free(notice->calls);
        notice->calls = NULL;
        notice->done(notice->owner);
    }
}

static void call_done(struct peer_call *call, int error)
{
    (void)error;
    loop_again(call->loop);
    finish_one(call->owner);
}

void stop_notice_send(struct stop_notice *notice, struct peers *peers, void (*done)(void *owner), void *owner)
{
    *notice = (struct stop_notice){.calls = mem_zalloc((peers->known_count + 1) * sizeof *notice->calls),
                                   .pending = 1,
                                   .done = done,
                                   .owner = owner};
    for (size_t i = 0; i < peers->known_count && !peers->removal_logged; i++) {
        if (peer_active_since_ms(peers->transport, peers->known[i]) != 0) {
            notice->calls[i] = (struct peer_call){.to = peers->known[i],
                                                  .loop = peers->member->loop,
                                                  .method = "POST",
                                                  .path = PEER_STOPPING_PATH,
                                                  .timeout_ms = TIMEOUT_MS,
                                                  .done = call_done,
                                                  .owner = notice};
            notice->pending++;
            peer_call_start(peers->transport, &notice->calls[i]);
        }
    }
    finish_one(notice);
}
