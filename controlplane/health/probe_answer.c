// What an answer over HTTP must be.
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "controlplane/health/probe_priv.h"

void probe_answer_init(struct probe_answer *answer, const struct config_health *how)
{
    *answer = (struct probe_answer){.status_count = how->status_count};
    for (uint32_t i = 0; i < how->status_count; i++)
        answer->statuses[i] = how->statuses[i];
    snprintf(answer->header, sizeof(answer->header), "%s", how->header ? how->header : "");
    snprintf(answer->body, sizeof(answer->body), "%s", how->body ? how->body : "");
    answer->wanted_size = strlen(answer->body);
    snprintf(answer->md5, sizeof(answer->md5), "%s", how->body_md5 ? how->body_md5 : "");
    MD5Init(&answer->digest);
}

bool probe_answer_take(struct probe_answer *answer, const char *data, size_t size)
{
    size_t wanted = answer->wanted_size;
    answer->body_size += size;
    if (answer->md5[0])
        MD5Update(&answer->digest, (const uint8_t *)data, size);
    if (wanted > 0 && !answer->has_body) {
        char seam[2 * PROBE_TEXT_SIZE]; // the end of what was before, and this one's beginning
        size_t more = size < wanted ? size : wanted;
        memcpy(seam, answer->tail, answer->tail_size);
        memcpy(seam + answer->tail_size, data, more);
        size_t seam_size = answer->tail_size + more;
        answer->has_body = memmem(seam, seam_size, answer->body, wanted) ||
                           memmem(data, size, answer->body, wanted);
        const char *from = size < wanted ? seam : data;
        size_t from_size = size < wanted ? seam_size : size;
        answer->tail_size = from_size < wanted ? from_size : wanted;
        memmove(answer->tail, from + from_size - answer->tail_size, answer->tail_size);
    }
    return answer->body_size <= PROBE_BODY_MAX;
}

// RFC 9112 section 5: white space around a value is none of it.
void probe_answer_take_header(struct probe_answer *answer, const char *line, size_t size)
{
    const char *wanted = answer->header;
    size_t name = strcspn(wanted, ":");
    if (name == 0 || size <= name || line[name] != ':' || strncasecmp(line, wanted, name) != 0)
        return;
    const char *value = wanted + name + (wanted[name] == ':');
    value += strspn(value, " \t");
    const char *from = line + name + 1, *end = line + size;
    while (from < end && strchr(" \t", *from))
        from++;
    while (from < end && strchr(" \t\r\n", end[-1]))
        end--;
    answer->has_header =
        answer->has_header || !*value ||
        ((size_t)(end - from) == strlen(value) && memcmp(from, value, (size_t)(end - from)) == 0);
}

static bool is_expected(const struct probe_answer *answer, long status)
{
    if (answer->status_count == 0)
        return status >= 200 && status <= 299;
    return config_has_status(answer->statuses, answer->status_count, status);
}

static bool has_digest(const struct probe_answer *answer)
{
    MD5_CTX digest = answer->digest;
    char text[MD5_DIGEST_STRING_LENGTH];
    return strcasecmp(MD5End(&digest, text), answer->md5) == 0;
}

// Anyone can read the reason, so it does not quote the expected text, which is a secret.
const char *probe_answer_judge(const struct probe_answer *answer, long status, char *why)
{
    if (!is_expected(answer, status))
        snprintf(why, PROBE_WHY_SIZE, "unexpected status %ld", status);
    else if (answer->header[0] && !answer->has_header)
        snprintf(why, PROBE_WHY_SIZE, "response does not match `header`");
    else if (answer->wanted_size > 0 && !answer->has_body)
        snprintf(why, PROBE_WHY_SIZE, "response does not match `body`");
    else if (answer->md5[0] && answer->body_size > PROBE_BODY_MAX)
        snprintf(why, PROBE_WHY_SIZE, "response is too large for `body-md5`");
    else if (answer->md5[0] && !has_digest(answer))
        snprintf(why, PROBE_WHY_SIZE, "response does not match `body-md5`");
    else
        return NULL;
    return why;
}
