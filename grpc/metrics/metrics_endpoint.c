/* Serves /metrics from the registered sources. */
#include "grpc/metrics/metrics_endpoint.h"

#include "grpc/gzip.h"
#include <stdlib.h>

#define CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8; escaping=underscores"
#define CHUNK_BYTES ((size_t)32 << 10)

void metrics_endpoint_init(struct metrics_endpoint *page)
{
    list_init(&page->sources);
}

void metrics_endpoint_add(struct metrics_endpoint *page, struct metrics_source *source)
{
    list_push_back(&page->sources, &source->node);
}

/* The metrics that Prometheus' Go handler reports about itself. A scrape never fails here. */
static void print_self(const struct metrics_endpoint *page, struct buffer *out)
{
    metrics_gauge(out, "promhttp_metric_handler_requests_in_flight", "Number of scrapes being served.", 1);
    metrics_head(out, "promhttp_metric_handler_requests_total", "counter",
                 "Total number of scrapes, by HTTP status code.");
    metrics_row(out, "promhttp_metric_handler_requests_total", "code=\"200\"", (double)page->served);
    metrics_row(out, "promhttp_metric_handler_requests_total", "code=\"500\"", 0);
    metrics_row(out, "promhttp_metric_handler_requests_total", "code=\"503\"", 0);
}

/* --- one scrape --------------------------------------------------------------------------------------------------- */

/* A scrape in progress. A quarter of a megabyte is too much for one event loop iteration, so each iteration prints one
 * source or sends one chunk. Compression takes longer still, so a worker thread does it. */
struct making {
    struct metrics_endpoint *page;
    struct http1_request *request; /* NULL if the client disconnected during compression */
    bool names_keys, packing;
    struct list *next; /* the next source to print */
    struct buffer text;
    size_t sent;
    struct loop_flush step;
    struct loop_work work;
};

static void making_free(struct making *making)
{
    loop_flush_cancel(&making->step);
    buffer_free(&making->text);
    free(making);
}

static void lost(struct http1_request *request)
{
    struct making *making = request->state;
    making->request = NULL;
    if (!making->packing) {
        making_free(making);
    }
}

static void send_chunk(struct loop_flush *step)
{
    struct making *making = container_of(step, struct making, step);
    struct http1_request *request = making->request;
    struct bytes rest = bytes_skip(buffer_bytes(&making->text), making->sent);
    http1_stream_write(request, bytes_of(rest.data, rest.len < CHUNK_BYTES ? rest.len : CHUNK_BYTES));
    making->sent += CHUNK_BYTES;
    if (rest.len > CHUNK_BYTES) {
        loop_flush_schedule(request->loop, step);
    } else {
        making_free(making);
        http1_stream_end(request);
    }
}

static void send_page(struct making *making)
{
    http1_stream_begin(making->request, 200, CONTENT_TYPE);
    loop_flush_init(&making->step, send_chunk);
    loop_flush_schedule(making->request->loop, &making->step);
}

static void pack(struct loop_work *work)
{
    struct making *making = container_of(work, struct making, work);
    struct buffer plain = making->text;
    making->text = (struct buffer){0};
    gzip_pack(buffer_bytes(&plain), &making->text);
    buffer_free(&plain);
}

static void packed(struct loop_work *work)
{
    struct making *making = container_of(work, struct making, work);
    making->packing = false;
    if (making->request == NULL) {
        making_free(making);
        return;
    }
    http1_set(making->request, "Content-Encoding", "gzip");
    send_page(making);
}

static bool takes_gzip(const struct http1_request *request)
{
    struct bytes codings = http1_header(request, "accept-encoding");
    return codings.len >= 4 && memmem(codings.data, codings.len, "gzip", 4) != NULL;
}

static void printed(struct making *making)
{
    struct metrics_endpoint *page = making->page;
    print_self(page, &making->text);
    page->served++;
    page->longest = making->text.len > page->longest ? making->text.len : page->longest;
    making->packing = takes_gzip(making->request);
    if (making->packing) {
        making->work = (struct loop_work){.run = pack, .done = packed};
        loop_work_start(making->request->loop, &making->work);
    } else {
        send_page(making);
    }
}

static void print_next(struct loop_flush *step)
{
    struct making *making = container_of(step, struct making, step);
    if (making->next == &making->page->sources) {
        printed(making);
        return;
    }
    struct metrics_source *source = container_of(making->next, struct metrics_source, node);
    if (making->names_keys || !source->names_keys) {
        source->print(source, &making->text);
    }
    making->next = making->next->next;
    loop_flush_schedule(making->request->loop, step);
}

void metrics_endpoint(struct metrics_endpoint *page, struct http1_request *request, bool names_keys)
{
    struct making *making = mem_alloc(sizeof *making);
    *making = (struct making){.page = page, .request = request, .names_keys = names_keys, .next = page->sources.next};
    buffer_reserve(&making->text, page->longest + 4096);
    request->state = making;
    request->on_abort = lost;
    request->is_finite = true;
    loop_flush_init(&making->step, print_next);
    loop_flush_schedule(request->loop, &making->step);
}
