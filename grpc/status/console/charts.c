/* Line charts of the last minutes, with one line for each member. The lines are an SVG that stretches to any width, and
 * the labels are HTML, so they keep their size on a phone. */
#include "grpc/status/console/page_impl.h"
#include <math.h>

#define POINTS 60
#define WIDTH 590
#define HEIGHT 200
#define STEPS 4   /* divisions of the vertical axis */
#define COLOURS 7 /* number of .series-N classes in console.css */
#define NO_VALUE (-1.0)

enum measure { WRITES, WRITE_LATENCY, SYNC_LATENCY };

struct series {
    double points[POINTS]; /* oldest first; latencies are in microseconds */
    bool has_points;
};

/* Older members report only whole milliseconds. */
static double microseconds(uint32_t us, uint32_t ms)
{
    return us != 0 ? us : 1000.0 * ms;
}

/* The mean of `count` seconds, the last of which ended `back` seconds ago. A second without work has no latency. */
static double mean_of(const Kedgepb__Vitals *vitals, enum measure measure, size_t back, size_t count)
{
    double sum = 0, weights = 0;
    for (size_t i = back; i < back + count && i < vitals->n_seconds; i++) {
        const Kedgepb__Second *s = vitals->seconds[vitals->n_seconds - 1 - i];
        const double sync_us = microseconds(s->sync_us, s->sync_ms);
        const double weight = measure == WRITES          ? 1
                              : measure == WRITE_LATENCY ? s->writes
                                                         : s->applied > 0 || sync_us > 0;
        sum += weight * (measure == WRITES          ? s->writes
                         : measure == WRITE_LATENCY ? microseconds(s->write_us, s->write_ms)
                                                    : sync_us);
        weights += weight;
    }
    return weights > 0 ? sum / weights : NO_VALUE;
}

/* The smallest round step with which the axis reaches the peak. */
static double axis_step(double peak)
{
    static const double round_steps[] = {1, 1.5, 2, 3, 5, 8};
    for (uint64_t scale = 1;; scale *= 10) {
        for (size_t i = 0; i < sizeof round_steps / sizeof round_steps[0]; i++) {
            if (round_steps[i] * (double)scale * STEPS >= peak) {
                return round_steps[i] * (double)scale;
            }
        }
    }
}

static void print_value_axis(struct page *p, enum measure measure, double step)
{
    const double top = step * STEPS;
    const double scale = measure == WRITES ? 1 : top > 1e6 ? 1e6 : top > 1e3 ? 1e3 : 1;
    const char *unit = measure == WRITES ? "/s" : top > 1e6 ? " s" : top > 1e3 ? " ms" : " µs";
    html(p, "<div class=\"y\">");
    for (int i = STEPS; i > 0; i--) {
        html(p, "<span>%s%s</span>", arena_printf(p->arena, "%.10g", step * i / scale), unit);
    }
    html(p, "<span>0</span></div>");
}

/* More than three labels would overlap where three charts share a row. */
static void print_time_axis(struct page *p, size_t window_s)
{
    const size_t steps = 2;
    html(p, "<div class=\"x\">");
    for (size_t i = steps; i > 0; i--) {
        const size_t ago_s = window_s * i / steps;
        html(p, "<span>−%s %s</span>", arena_printf(p->arena, "%g", (double)ago_s / (window_s <= 120 ? 1 : 60)),
             window_s <= 120 ? "s" : "min");
    }
    html(p, "<span>now</span></div>");
}

static bool has_value(const struct series *series, int i)
{
    return i >= 0 && i < POINTS && series->points[i] >= 0;
}

/* A point without a neighbour would be invisible as part of the line, so such points are a second path of dots. */
static void print_path(struct page *p, const struct series *series, size_t member, double top, bool dots)
{
    html(p, "<path class=\"line series-%zu%s\" d=\"", member % COLOURS, dots ? " dots" : "");
    for (int i = 0; i < POINTS; i++) {
        const bool alone = !has_value(series, i - 1) && !has_value(series, i + 1);
        if (has_value(series, i) && alone == dots) {
            html(p, "%s%d %d%s", has_value(series, i - 1) ? "L" : "M", i * WIDTH / (POINTS - 1),
                 HEIGHT - (int)lround(series->points[i] / top * HEIGHT), dots ? "h0" : "");
        }
    }
    html(p, "\"/>");
}

static void print_legend(struct page *p, const struct series *series)
{
    html(p, "<ul class=\"legend\">");
    for (size_t m = 0; m < p->overview->n_members; m++) {
        if (series[m].has_points) {
            html(p,
                 "<li><svg aria-hidden=\"true\" viewBox=\"0 0 18 8\"><path class=\"line series-%zu\" d=\"M1 4h16\"/>"
                 "</svg>%s</li>",
                 m % COLOURS, text_member(p, p->overview->members[m]));
        }
    }
    html(p, "</ul>");
}

static void print_chart(struct page *p, enum measure measure, const char *id, const char *title, size_t window_s)
{
    const Kedgepb__Overview *o = p->overview;
    struct series *series = arena_zalloc(p->arena, (o->n_members + 1) * sizeof *series);
    const size_t each = window_s / POINTS;
    double peak = NO_VALUE;
    for (size_t m = 0; m < o->n_members; m++) {
        const Kedgepb__Vitals *vitals = vitals_of(o->members[m]);
        for (size_t i = 0; i < POINTS && vitals != NULL; i++) {
            const double value = series[m].points[i] = mean_of(vitals, measure, (POINTS - 1 - i) * each, each);
            series[m].has_points |= value >= 0;
            peak = value > peak ? value : peak;
        }
    }
    const char *peak_text =
        measure == WRITES ? arena_printf(p->arena, "%s/s", human_number(p->arena, peak)) : text_latency(p, peak / 1000);
    const char *subtitle = peak < 0 ? "no data" : arena_printf(p->arena, "peak %s", peak_text);
    const double step = axis_step(peak <= 0 && measure != WRITES ? 800 : peak);
    html_panel(p, id, title, subtitle);
    html(p, "<div class=\"chart\">");
    print_value_axis(p, measure, step);
    html(p, "<svg role=\"img\" aria-label=\"%s, %s\" viewBox=\"0 0 %d %d\" preserveAspectRatio=\"none\">", title,
         subtitle, WIDTH, HEIGHT);
    for (int i = 0; i <= STEPS; i++) {
        html(p, "<path class=\"grid\" d=\"M0 %dH%d\"/>", i * HEIGHT / STEPS, WIDTH);
    }
    for (size_t m = 0; m < o->n_members; m++) {
        if (series[m].has_points) {
            print_path(p, &series[m], m, step * STEPS, false);
            print_path(p, &series[m], m, step * STEPS, true);
        }
    }
    html(p, "</svg>");
    print_time_axis(p, window_s);
    html(p, "</div>");
    print_legend(p, series);
    html(p, "</section>");
}

void section_charts(struct page *p)
{
    size_t known_s = 0;
    for (size_t m = 0; m < p->overview->n_members; m++) {
        const Kedgepb__Vitals *vitals = vitals_of(p->overview->members[m]);
        known_s = vitals != NULL && vitals->n_seconds > known_s ? vitals->n_seconds : known_s;
    }
    /* The window grows with the history, so that the lines of a young cluster are not squeezed against the edge. */
    const size_t window_s = known_s < 90 ? 60 : known_s < 200 ? 120 : known_s < 400 ? 300 : 600;
    html(p, "<div class=\"charts\" id=\"charts\">");
    print_chart(p, WRITES, "writes", "Writes received", window_s);
    print_chart(p, WRITE_LATENCY, "write-latency", "Mean write latency", window_s);
    print_chart(p, SYNC_LATENCY, "sync-latency", "Mean disk sync latency", window_s);
    html(p, "</div>\n");
}
