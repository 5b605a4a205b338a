#include "controlplane/daemon/node/refusal.h"

#include <stdio.h>
#include <string.h>

#include "base/hash/siphash.h"
#include "base/ipc/json_get.h"

static uint64_t mix(uint64_t hash, const json_t *object, const char *key)
{
    const char *text = get_text_or(object, key, "");
    return siphash24((struct siphash_key){hash, 0}, text, strlen(text));
}

// A data plane before 0.5.0 sends no codes, so its messages stand for them.
uint64_t refusal_cause(const json_t *error)
{
    const json_t *details = json_object_get(error, "details");
    const json_t *problems = json_object_get(details, "problems");
    const json_t *causes = problems ? problems : json_object_get(details, "causes");
    uint64_t hash = mix(0, error, causes ? "code" : "message");
    JSON_FOR_EACH (cause, causes) {
        hash = mix(hash, cause, get_text(cause, "code") ? "code" : "message");
        hash = mix(mix(hash, cause, "key"), cause, "path");
    }
    return hash;
}

// The form is that of config_problems_print(), which config_mask_problems() relies on.
void refusal_describe(const json_t *error, char text[static COMMIT_REASON_MAX])
{
    const json_t *problem =
        json_array_get(json_object_get(json_object_get(error, "details"), "problems"), 0);
    const char *key = get_text_or(problem, "key", "");
    const char *words = get_text_or(problem, "words", "");
    if (!problem)
        (void)snprintf(text, COMMIT_REASON_MAX, "%s",
                       get_text_or(error, "message", "no reason given"));
    else
        (void)snprintf(text, COMMIT_REASON_MAX, "%s:%lld: %s%s%s%s%s%s\n  %s",
                       get_text_or(problem, "file", ""), get_integer(problem, "line"), key,
                       *key ? ": " : "", get_text_or(problem, "message", ""), *words ? ": `" : "",
                       words, *words ? "`" : "", get_text_or(problem, "remedy", ""));
}
