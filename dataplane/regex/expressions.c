#include "dataplane/regex/expressions.h"

#include <hs/hs.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "base/check.h"
#include "base/containers/intern.h"
#include "base/memory.h"
#include "base/os/scheduling.h"
#include "base/os/shortage.h"

#define KNOWN_SETS 64U

struct expressions {
    struct intern_entry entry; // first
    char *key;                 // owned: a byte for the kind of set, then the terminated texts
    const char **texts;        // owned; they point into `key`
    STAILQ_ENTRY(expressions) in_waiting;
    _Atomic enum expressions_state state; // publishes the fields below
    hs_database_t *database;
    uint64_t serial;
    uint32_t count, compiled;
    unsigned indexes[]; // those that are compiled come first
};

struct expressions_scratch {
    hs_scratch_t *space;
    uint64_t known[KNOWN_SETS]; // the serials of sets for which `space` is large enough
};

static struct intern_table live_sets = {.lock = PTHREAD_MUTEX_INITIALIZER};

// Guards the next two variables, and each change from or to EXPRESSIONS_IDLE.
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static STAILQ_HEAD(, expressions) waiting = STAILQ_HEAD_INITIALIZER(waiting); // one reference each
static bool has_compiler;

// Returns the position of the expression that failed, or a negative number.
static int try_compile(struct expressions *set, bool are_phrases)
{
    const char **chosen = (const char **)memory_need(set->compiled * sizeof(*chosen));
    unsigned *flags = memory_need(set->compiled * sizeof(*flags));
    size_t *sizes = memory_need(set->compiled * sizeof(*sizes));
    for (uint32_t i = 0; i < set->compiled; i++) {
        chosen[i] = set->texts[set->indexes[i]];
        sizes[i] = strlen(chosen[i]);
        flags[i] = HS_FLAG_SINGLEMATCH | (are_phrases ? HS_FLAG_CASELESS
                                                      : HS_FLAG_DOTALL | HS_FLAG_MULTILINE |
                                                            HS_FLAG_PREFILTER | HS_FLAG_ALLOWEMPTY);
    }
    hs_compile_error_t *error = NULL;
    hs_error_t result =
        are_phrases ? hs_compile_lit_multi(chosen, flags, set->indexes, sizes, set->compiled,
                                           HS_MODE_BLOCK, NULL, &set->database, &error)
                    : hs_compile_multi(chosen, flags, set->indexes, set->compiled, HS_MODE_BLOCK,
                                       NULL, &set->database, &error);
    int failed = result != HS_SUCCESS && error && !are_phrases ? error->expression : -1;
    hs_free_compile_error(error);
    free((void *)chosen);
    free(flags);
    free(sizes);
    return failed;
}

static void compile(struct expressions *set, bool are_phrases)
{
    for (int failed; set->compiled > 0 && (failed = try_compile(set, are_phrases)) >= 0;) {
        unsigned index = set->indexes[failed];
        set->indexes[failed] = set->indexes[--set->compiled];
        set->indexes[set->compiled] = index;
    }
    set->state = set->database ? EXPRESSIONS_READY : EXPRESSIONS_FAILED;
}

static void destroy(struct expressions *set)
{
    hs_free_database(set->database);
    free((void *)set->texts);
    free(set->key);
    free(set);
}

static struct expressions *create(const char *const *texts, uint32_t count, bool are_phrases)
{
    static _Atomic uint64_t serial;
    size_t size = 1;
    for (uint32_t i = 0; i < count; i++)
        size += strlen(texts[i]) + 1;
    struct expressions *set = memory_need(sizeof(*set) + (count * sizeof(set->indexes[0])));
    *set = (struct expressions){.serial = ++serial, .count = count, .compiled = count};
    set->texts = (const char **)memory_need((count + 1) * sizeof(*set->texts));
    char *end = set->key = memory_need(size);
    *end = (char)are_phrases;
    for (uint32_t i = 0; i < count; i++) {
        set->indexes[i] = i;
        set->texts[i] = end + 1;
        end = stpcpy(end + 1, texts[i]);
    }
    struct intern_entry *known = intern_find(&live_sets, span_of(set->key, size));
    if (!known && are_phrases)
        compile(set, true);
    if (known || set->state == EXPRESSIONS_FAILED) {
        destroy(set);
        return (struct expressions *)known;
    }
    intern_add(&live_sets, &set->entry, span_of(set->key, size));
    return set;
}

struct expressions *expressions_create(const char *const *texts, uint32_t count)
{
    return create(texts, count, false);
}

struct expressions *expressions_create_phrases(const char *const *texts, uint32_t count)
{
    return create(texts, count, true);
}

void expressions_release(struct expressions *set)
{
    if (set && intern_release(&set->entry))
        destroy(set);
}

// Skips the sets that have lost their users. NULL ends the caller's turn as the compiler.
static struct expressions *take_waiting(void)
{
    struct expressions *set;
    pthread_mutex_lock(&lock);
    while ((set = STAILQ_FIRST(&waiting)) != NULL) {
        STAILQ_REMOVE_HEAD(&waiting, in_waiting);
        if (set->entry.refs > 1)
            break;
        set->state = EXPRESSIONS_IDLE;
        expressions_release(set);
    }
    has_compiler = set != NULL;
    pthread_mutex_unlock(&lock);
    return set;
}

static void compile_waiting(void)
{
    for (struct expressions *set; (set = take_waiting()) != NULL; expressions_release(set))
        compile(set, false);
}

static void *run_compiler(void *unused)
{
    pthread_detach(pthread_self());
    scheduling_become_background("weir-hyperscan");
    compile_waiting();
    return NULL;
}

void expressions_compile(struct expressions *set)
{
    bool needs_compiler = false;
    pthread_mutex_lock(&lock);
    if (set->state == EXPRESSIONS_IDLE) {
        intern_acquire(&set->entry);
        set->state = EXPRESSIONS_COMPILING;
        STAILQ_INSERT_TAIL(&waiting, set, in_waiting);
        needs_compiler = !has_compiler;
        has_compiler = true;
    }
    pthread_mutex_unlock(&lock);
    pthread_t thread;
    if (needs_compiler && !thread_start(&thread, run_compiler, NULL))
        compile_waiting();
}

enum expressions_state expressions_state(const struct expressions *set)
{
    return set->state;
}

struct expressions_scratch *expressions_scratch_create(void)
{
    return calloc(1, sizeof(struct expressions_scratch));
}

void expressions_scratch_destroy(struct expressions_scratch *scratch)
{
    if (scratch)
        hs_free_scratch(scratch->space);
    free(scratch);
}

struct scan {
    expressions_found *found;
    void *context;
};

static int report(unsigned index, unsigned long long from, unsigned long long to, unsigned flags,
                  void *context)
{
    const struct scan *scan = context;
    scan->found(scan->context, index, to);
    return 0;
}

bool expressions_scan(const struct expressions *set, struct expressions_scratch *scratch,
                      struct span text, expressions_found *found, void *context)
{
    CHECK(set->state == EXPRESSIONS_READY && text.size <= UINT32_MAX);
    if (scratch->known[set->serial % KNOWN_SETS] != set->serial) {
        if (hs_alloc_scratch(set->database, &scratch->space) != HS_SUCCESS) {
            memset(scratch->known, 0, sizeof(scratch->known));
            return false;
        }
        scratch->known[set->serial % KNOWN_SETS] = set->serial;
    }
    for (uint32_t i = set->compiled; i < set->count; i++)
        found(context, set->indexes[i], text.size);
    struct scan scan = {found, context};
    return hs_scan(set->database, text.size > 0 ? (const char *)text.data : "", (unsigned)text.size,
                   0, scratch->space, report, &scan) == HS_SUCCESS;
}
