// The last hour of the sums that the status page charts.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "controlplane/web/web.h"

void web_history_add(struct web_history *history, const json_t *sample)
{
    free(history->samples[history->oldest]);
    history->samples[history->oldest] =
        sample ? json_dumps(sample, JSON_COMPACT | JSON_REAL_PRECISION(15)) : NULL;
    history->oldest = (history->oldest + 1) % WEB_HISTORY_SAMPLES;
}

char *web_history_text(const struct web_history *history, uint64_t now_ms, size_t *size)
{
    char *text = NULL;
    FILE *out = open_memstream(&text, size);
    if (!out)
        return NULL;
    fprintf(out, "{\"now_ms\":%" PRIu64 ",\"samples\":[", now_ms);
    const char *separator = "";
    for (size_t i = 0; i < WEB_HISTORY_SAMPLES; i++) {
        const char *sample = history->samples[(history->oldest + i) % WEB_HISTORY_SAMPLES];
        if (!sample)
            continue;
        fprintf(out, "%s%s", separator, sample);
        separator = ",";
    }
    fputs("]}\n", out);
    if (fclose(out) == 0)
        return text;
    free(text);
    return NULL;
}

void web_history_fini(struct web_history *history)
{
    for (size_t i = 0; i < WEB_HISTORY_SAMPLES; i++)
        free(history->samples[i]);
}
