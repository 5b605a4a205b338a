// One prototype of a scratch space grows to fit every pattern. A thread clones it when it meets a
// pattern that is newer than its last clone.
#include "dataplane/regex/pattern.h"

#include <hs/hs.h>
#include <pthread.h>
#include <stdlib.h>

#include "base/check.h"

struct pattern {
    hs_database_t *database;
    uint64_t generation; // the first generation of the prototype that fits
};

static struct {
    pthread_mutex_t lock;
    hs_scratch_t *scratch;
    uint64_t generation;
    pthread_key_t clone_key; // exists from generation 1
} prototype = {.lock = PTHREAD_MUTEX_INITIALIZER};

static _Thread_local uint64_t clone_generation;

static void free_clone(void *scratch)
{
    hs_free_scratch(scratch);
}

static bool grow_prototype(struct pattern *pattern)
{
    CHECK(pthread_mutex_lock(&prototype.lock) == 0);
    // A failure frees the scratch space, so a copy is grown.
    hs_scratch_t *grown = NULL;
    bool fits = (!prototype.scratch || hs_clone_scratch(prototype.scratch, &grown) == HS_SUCCESS) &&
                hs_alloc_scratch(pattern->database, &grown) == HS_SUCCESS;
    if (fits) {
        if (prototype.generation == 0)
            CHECK(pthread_key_create(&prototype.clone_key, free_clone) == 0);
        hs_free_scratch(prototype.scratch);
        prototype.scratch = grown;
        pattern->generation = ++prototype.generation;
    }
    CHECK(pthread_mutex_unlock(&prototype.lock) == 0);
    return fits;
}

enum error pattern_create(struct span expression, struct pattern **pattern,
                          char errbuf[static ERRBUF_SIZE])
{
    struct pattern *created = calloc(1, sizeof(*created));
    char *text = calloc(1, expression.size + 1);
    if (text && expression.size > 0)
        memcpy(text, expression.data, expression.size);
    hs_compile_error_t *fault = NULL;
    enum error error = ERROR_NONE;
    if (created && text &&
        hs_compile(text, HS_FLAG_SINGLEMATCH | HS_FLAG_ALLOWEMPTY | HS_FLAG_DOTALL, HS_MODE_BLOCK,
                   NULL, &created->database, &fault) != HS_SUCCESS)
        error = error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "invalid regular expression: %s",
                              fault->message);
    else if (!created || !text || !grow_prototype(created))
        error = error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    hs_free_compile_error(fault);
    free(text);
    if (error)
        pattern_destroy(created);
    else
        *pattern = created;
    return error;
}

void pattern_destroy(struct pattern *pattern)
{
    if (pattern)
        hs_free_database(pattern->database);
    free(pattern);
}

size_t pattern_memory_bytes(const struct pattern *pattern)
{
    size_t size;
    CHECK(hs_database_size(pattern->database, &size) == HS_SUCCESS);
    return size;
}

// Returns NULL if memory is exhausted.
static hs_scratch_t *scratch_for(const struct pattern *pattern)
{
    hs_scratch_t *scratch = pthread_getspecific(prototype.clone_key);
    if (scratch && clone_generation >= pattern->generation)
        return scratch;
    hs_free_scratch(scratch);
    CHECK(pthread_mutex_lock(&prototype.lock) == 0);
    if (hs_clone_scratch(prototype.scratch, &scratch) != HS_SUCCESS)
        scratch = NULL;
    clone_generation = prototype.generation;
    CHECK(pthread_mutex_unlock(&prototype.lock) == 0);
    CHECK(pthread_setspecific(prototype.clone_key, scratch) == 0);
    return scratch;
}

static int stop_at_match(unsigned index, unsigned long long from, unsigned long long to,
                         unsigned flags, void *context)
{
    return 1;
}

bool pattern_may_match(const struct pattern *pattern, struct span text)
{
    return hs_scan(pattern->database, text.size ? (const char *)text.data : "", (unsigned)text.size,
                   0, scratch_for(pattern), stop_at_match, NULL) != HS_SUCCESS;
}
