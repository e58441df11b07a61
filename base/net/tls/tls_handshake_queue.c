/* Schedules TLS handshakes. After a restart, thousands of clients connect at once. A handshake needs three times the
 * memory of an idle session, so the number in progress is limited and those already started go first. A handshake whose
 * client is slow to respond stops counting against the limit; that timeout shrinks as more handshakes stall. */
#include "base/net/tls/tls_impl.h"

#define UNDER_WAY 64
#define PATIENCE_MS 1000
/* The most steps that a worker takes at once. Batching pays, because waking it and then the loop is costly. */
#define STEPS_AT_ONCE 4

/* A server prefers started handshakes. A client sends all its ClientHellos first, or servers would time some out. */
static struct tls_step *next_due(struct tls *tls)
{
    bool greets =
        tls->options.server ? list_empty(&tls->begun) && tls->under_way < UNDER_WAY : !list_empty(&tls->newcomers);
    struct list *from = greets ? &tls->newcomers : &tls->begun;
    return list_empty(from) ? NULL : list_first(from, struct tls_step, node);
}

static void start(struct tls *tls, struct loop *loop, struct tls_worker *worker)
{
    struct tls_step *step;
    for (int i = 0; i < STEPS_AT_ONCE && (step = next_due(tls)) != NULL; i++) {
        bool counts = !step->begun && tls->options.server;
        list_remove(&step->node);
        list_push_back(&worker->steps, &step->node);
        step->phase = TLS_WORKING;
        step->counted = step->counted || counts;
        step->begun = true;
        tls->under_way += counts;
    }
    if (!list_empty(&worker->steps)) {
        worker->busy = true;
        tls->users++;
        loop_work_start(loop, &worker->work);
    }
}

static void start_all(struct tls *tls, struct loop *loop)
{
    for (size_t i = 0; i < TLS_WORKERS; i++) {
        if (!tls->workers[i].busy) {
            start(tls, loop, &tls->workers[i]);
        }
    }
}

static void run(struct loop_work *work)
{
    struct tls_worker *worker = container_of(work, struct tls_worker, work);
    list_each(node, &worker->steps)
    {
        struct tls_step *step = container_of(node, struct tls_step, node);
        step->run(step);
    }
}

static void done(struct loop_work *work)
{
    struct tls_worker *worker = container_of(work, struct tls_worker, work);
    struct loop *loop = container_of(work->uv.loop, struct loop, uv);
    struct tls *tls = worker->tls;
    struct list steps, *node;
    list_init(&steps);
    list_splice(&steps, &worker->steps);
    worker->busy = false;
    start_all(tls, loop);
    while ((node = list_pop_front(&steps)) != NULL) {
        struct tls_step *step = container_of(node, struct tls_step, node);
        step->phase = TLS_WAITING;
        step->done(step, loop);
    }
    tls_release(tls);
}

void tls_steps_init(struct tls *tls)
{
    list_init(&tls->newcomers);
    list_init(&tls->begun);
    for (size_t i = 0; i < TLS_WORKERS; i++) {
        tls->workers[i].tls = tls;
        tls->workers[i].work.run = run;
        tls->workers[i].work.done = done;
        list_init(&tls->workers[i].steps);
    }
}

void tls_step_due(struct tls *tls, struct loop *loop, struct tls_step *step)
{
    step->phase = TLS_DUE;
    list_push_back(step->begun ? &tls->begun : &tls->newcomers, &step->node);
    start_all(tls, loop);
}

uint64_t tls_step_patience(const struct tls *tls)
{
    return PATIENCE_MS / (1 + tls->stalled);
}

void tls_step_rest(struct tls *tls, struct loop *loop, struct tls_step *step, bool stalls)
{
    if (step->phase == TLS_DUE) {
        list_remove(&step->node);
        step->phase = TLS_WAITING;
    }
    tls->under_way -= step->counted;
    tls->stalled += stalls - step->stalled;
    step->counted = false;
    step->stalled = stalls;
    start_all(tls, loop);
}
