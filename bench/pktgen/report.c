#include "bench/pktgen/report.h"

#include <inttypes.h>

static const struct {
    const char *key, *text;
    double share;
} quantiles[] = {
    {"p50", "p50", 0.5},      {"p90", "p90", 0.9},         {"p99", "p99", 0.99},
    {"p999", "p99.9", 0.999}, {"p9999", "p99.99", 0.9999},
};
#define QUANTILES (sizeof(quantiles) / sizeof(quantiles[0]))

// Of a search's limit.
static const char *const limits[] = {
    [SEARCH_BY_RATE] = "rate",
    [SEARCH_BY_DEVICE] = "device",
    [SEARCH_BY_GENERATOR] = "generator",
};

uint64_t result_lost(const struct result *result)
{
    const struct receiver *receiver = &result->receiver;
    // Duplicates that come very late count as received.
    return receiver->sent > receiver->received ? receiver->sent - receiver->received : 0;
}

void report_format_size(uint16_t size, char *out)
{
    if (size == FRAMES_IMIX)
        snprintf(out, REPORT_SIZE_TEXT, "imix");
    else
        snprintf(out, REPORT_SIZE_TEXT, "%u", size);
}

struct search_trial result_trial(const struct result *result)
{
    return (struct search_trial){.wanted = result->wanted,
                                 .sent = result->receiver.sent,
                                 .received = result->receiver.received,
                                 .missed = result->missed};
}

// Sent less than it was asked for.
static bool fell_short(const struct result *result)
{
    const struct search_trial trial = result_trial(result);
    return search_fell_short(&trial);
}

static double microseconds(const struct report *report, uint64_t cycles)
{
    return (double)cycles * 1e6 / (double)report->hz;
}

static double mean(const struct latency *latency)
{
    return latency->count > 0 ? (double)latency->sum / (double)latency->count : 0;
}

static double rate(const struct result *result, uint64_t packets)
{
    return result->seconds > 0 ? (double)packets / result->seconds : 0;
}

// What went through, packets a second: the throughput, or what one trial brought back.
static double through(const struct report *report)
{
    return report->search ? (double)report->search->passed
                          : rate(report->result, report->result->receiver.received);
}

static double gigabits(const struct report *report)
{
    return through(report) * report->wire_bits / 1e9;
}

static void write_search(FILE *out, const struct report *report)
{
    const struct search *search = report->search;
    fprintf(out,
            "throughput: %" PRIu64
            " packets per second, %.3f Gbit/s on the link, resolution %" PRIu64
            ", loss tolerance %" PRIu32 " per million\n",
            search->passed, gigabits(report), search->resolution, search->loss_tolerated);
    if (search->limit == SEARCH_BY_GENERATOR)
        fputs("the generator was the bottleneck, not the device: it could not send or receive "
              "faster\n",
              out);
}

static void write_latency(FILE *out, const struct report *report)
{
    const struct result *result = report->result;
    const struct latency *latency = &result->receiver.latency;
    fprintf(out, "latency in us: min %.2f, mean %.2f,", microseconds(report, latency->least),
            mean(latency) * 1e6 / (double)report->hz);
    for (size_t i = 0; i < QUANTILES; i++)
        fprintf(out, " %s %.2f,", quantiles[i].text,
                microseconds(report, latency_quantile(latency, quantiles[i].share)));
    fprintf(
        out,
        " max %.2f\n"
        "latency includes up to two iterations of the generator's loop: p99 %.2f, max %.2f each\n",
        microseconds(report, latency->most),
        microseconds(report, latency_quantile(&result->turns, 0.99)),
        microseconds(report, result->turns.most));
}

static void write_pattern(FILE *out, const struct report *report)
{
    const struct receiver *receiver = &report->result->receiver;
    if (pattern_expects_replies(report->pattern))
        fprintf(out, "SYN-ACKs: %" PRIu64 "\n", receiver->syn_acks);
    if (report->pattern == PATTERN_HEAVY_SENDER)
        fprintf(out,
                "heavy sender: received %" PRIu64 " of %" PRIu64
                "; light senders: received %" PRIu64 " of %" PRIu64 "\n",
                receiver->received_even, (receiver->sent + 1) / 2,
                receiver->received - receiver->received_even, receiver->sent / 2);
}

static void write_pattern_json(FILE *out, const struct report *report)
{
    const struct receiver *receiver = &report->result->receiver;
    if (pattern_expects_replies(report->pattern))
        fprintf(out, ", \"syn_acks\": %" PRIu64, receiver->syn_acks);
    if (report->pattern == PATTERN_HEAVY_SENDER)
        fprintf(out, ", \"heavy_sent\": %" PRIu64 ", \"heavy_received\": %" PRIu64,
                (receiver->sent + 1) / 2, receiver->received_even);
}

static void write_damage(FILE *out, const struct damage *damage)
{
    if (damage)
        fprintf(out, "checked %" PRIu64 " frames, damaged %" PRIu64 "%s%s\n", damage->checked,
                damage->damaged, damage->first ? ", the first in its " : "",
                damage->first ? damage->first : "");
    if (damage && damage->first)
        fprintf(out, "first damaged frame: %s\n", damage->first_frame);
}

static const char *icmp_error_name(const struct icmp_errors *errors)
{
    const bool v4 = ip_is_v4(&errors->sender);
    if (v4 ? errors->type == 3 && errors->code == 4 : errors->type == 2)
        return "packet too big";
    if (errors->type == (v4 ? 3 : 1))
        return errors->code == (v4 ? 3 : 4) ? "port unreachable" : "destination unreachable";
    return errors->type == (v4 ? 11 : 3) ? "time exceeded" : "parameter problem";
}

static void write_first_icmp_error(FILE *out, const struct icmp_errors *errors)
{
    char sender[IP_TEXT_SIZE];
    ip_format(&errors->sender, sender);
    fprintf(out, "%s (type %u, code %u) from %s", icmp_error_name(errors), errors->type,
            errors->code, sender);
}

void report_write_icmp(FILE *out, const struct icmp_errors *errors)
{
    if (errors->count == 0)
        return;
    fprintf(out, "ICMP errors: %" PRIu64 ", the first: ", errors->count);
    write_first_icmp_error(out, errors);
    fputc('\n', out);
}

void report_write(FILE *out, const struct report *report)
{
    const struct result *result = report->result;
    const struct receiver *receiver = &result->receiver;
    fprintf(out,
            "%s%.3f s: sent %" PRIu64 " (%.0f/s), received %" PRIu64 " (%.0f/s), lost %" PRIu64
            ", reordered %" PRIu64 ", duplicates %" PRIu64 ", foreign %" PRIu64 "\n",
            report->interrupted ? "interrupted after " : "", result->seconds, receiver->sent,
            rate(result, receiver->sent), receiver->received, rate(result, receiver->received),
            result_lost(result), receiver->reordered, receiver->duplicates, receiver->foreign);
    write_pattern(out, report);
    report_write_icmp(out, &receiver->icmp);
    write_damage(out, report->damage);
    if (result->missed > 0)
        fprintf(out,
                "receive queue overflow: the generator itself dropped %" PRIu64
                " of the lost packets\n",
                result->missed);
    if (fell_short(result))
        fprintf(out, "sent only %.1f %% of --rate: the generator or its device is the bottleneck\n",
                100.0 * (double)receiver->sent / (double)result->wanted);
    if (receiver->received > 0)
        write_latency(out, report);
    else if (receiver->sent > 0)
        fputs("no packets received: check --to and --port, check that --answer is a server of the "
              "device under test and "
              "is reached through --rx, and check its drop counters (weirctl show drops)\n",
              out);
    if (report->search)
        write_search(out, report);
}

// Latencies of the table's columns.
static const double columns[] = {0.5, 0.99, 0.999, 1};
#define COLUMNS (sizeof(columns) / sizeof(columns[0]))

static const char *limit_of(const struct report *report)
{
    if (report->search)
        return limits[report->search->limit];
    return fell_short(report->result) ? limits[SEARCH_BY_GENERATOR] : "-";
}

void report_write_table(FILE *out, const struct report *reports, uint32_t count)
{
    fprintf(out, "%5s %11s %8s %10s %8s %9s %9s %9s %9s  %s\n", "SIZE", "PACKETS/S", "GBIT/S",
            "LOST", "MISSED", "P50", "P99", "P99.9", "MAX", "LIMIT");
    for (const struct report *report = reports; report < reports + count; report++) {
        char size[REPORT_SIZE_TEXT];
        report_format_size(report->size, size);
        fprintf(out, "%5s %11.0f %8.3f %10" PRIu64 " %8" PRIu64, size, through(report),
                gigabits(report), result_lost(report->result), report->result->missed);
        for (size_t i = 0; i < COLUMNS; i++)
            fprintf(out, " %9.2f",
                    microseconds(report,
                                 latency_quantile(&report->result->receiver.latency, columns[i])));
        fprintf(out, "  %s%s\n", limit_of(report), report->interrupted ? ", interrupted" : "");
        report_write_icmp(out, &report->result->receiver.icmp);
        write_damage(out, report->damage);
    }
    fputs("GBIT/S includes preamble and inter-frame gap. Latencies are upper bounds in us.\n", out);
}

// Pairs of a bucket's upper bound and how many it holds; empty ones are left out.
static void write_histogram(FILE *out, const struct report *report)
{
    const struct latency *latency = &report->result->receiver.latency;
    const char *comma = "";
    fputs(", \"latency_histogram_us\": [", out);
    for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
        if (latency->buckets[i] == 0)
            continue;
        fprintf(out, "%s[%.3f, %" PRIu64 "]", comma, microseconds(report, latency_longest(i)),
                latency->buckets[i]);
        comma = ", ";
    }
    fputs("]", out);
}

void report_write_json(FILE *out, const struct report *report)
{
    const struct result *result = report->result;
    const struct receiver *receiver = &result->receiver;
    const struct latency *latency = &receiver->latency;
    const char *quote = report->size == FRAMES_IMIX ? "\"" : "";
    char size[REPORT_SIZE_TEXT];
    report_format_size(report->size, size);
    fprintf(out,
            "{\"size\": %s%s%s, \"seconds\": %.3f, \"interrupted\": %s, \"wanted\": %" PRIu64
            ", \"sent\": %" PRIu64 ", \"sent_per_second\": %.0f, \"received\": %" PRIu64
            ", \"received_per_second\": %.0f, \"lost\": %" PRIu64 ", \"reordered\": %" PRIu64
            ", \"missed\": %" PRIu64 ", \"duplicates\": %" PRIu64 ", \"foreign\": %" PRIu64
            ", \"gigabits_per_second\": %.3f",
            quote, size, quote, result->seconds, report->interrupted ? "true" : "false",
            result->wanted, receiver->sent, rate(result, receiver->sent), receiver->received,
            rate(result, receiver->received), result_lost(result), receiver->reordered,
            result->missed, receiver->duplicates, receiver->foreign, gigabits(report));
    fprintf(out, ", \"latency_us\": {\"min\": %.3f, \"mean\": %.3f",
            microseconds(report, latency->least), mean(latency) * 1e6 / (double)report->hz);
    for (size_t i = 0; i < QUANTILES; i++)
        fprintf(out, ", \"%s\": %.3f", quantiles[i].key,
                microseconds(report, latency_quantile(latency, quantiles[i].share)));
    fprintf(out, ", \"max\": %.3f}, \"turn_us\": {\"p99\": %.3f, \"max\": %.3f}",
            microseconds(report, latency->most),
            microseconds(report, latency_quantile(&result->turns, 0.99)),
            microseconds(report, result->turns.most));
    write_pattern_json(out, report);
    fprintf(out, ", \"icmp_errors\": %" PRIu64 ", \"first_icmp_error\": \"", receiver->icmp.count);
    if (receiver->icmp.count > 0)
        write_first_icmp_error(out, &receiver->icmp);
    fputc('"', out);
    if (report->damage)
        fprintf(out,
                ", \"checked\": %" PRIu64 ", \"damaged\": %" PRIu64 ", \"first_damage\": \"%s\""
                ", \"first_damaged_frame\": \"%s\"",
                report->damage->checked, report->damage->damaged,
                report->damage->first ? report->damage->first : "", report->damage->first_frame);
    write_histogram(out, report);
    if (report->search)
        fprintf(out,
                ", \"throughput_per_second\": %" PRIu64 ", \"resolution_per_second\": %" PRIu64
                ", \"lost_per_million_tolerated\": %" PRIu32 ", \"limit\": \"%s\"",
                report->search->passed, report->search->resolution, report->search->loss_tolerated,
                limits[report->search->limit]);
    fputs("}\n", out);
}
