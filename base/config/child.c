#include "base/config/child.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/config/problems_priv.h"
#include "base/config/read_priv.h"

#define TEXT_SIZE 8192

// A config_problems in shared memory. The parent relies on no count or terminator in it.
struct shared_list {
    uint32_t is_complete, count, left_out;
    struct shared_problem {
        uint32_t line, column;
        char words[128], message[TEXT_SIZE], remedy[TEXT_SIZE];
    } items[CONFIG_PROBLEMS_MAX];
};

static void store(const struct config_problems *problems, struct shared_list *list)
{
    for (; list->count < problems->count; list->count++) {
        const struct config_problem *from = &problems->items[list->count];
        struct shared_problem *to = &list->items[list->count];
        *to = (struct shared_problem){.line = from->line, .column = from->column};
        (void)snprintf(to->words, sizeof(to->words), "%s", from->words);
        (void)snprintf(to->message, TEXT_SIZE, "%s", from->message);
        (void)snprintf(to->remedy, TEXT_SIZE, "%s", from->remedy);
    }
    list->left_out = problems->left_out;
    list->is_complete = true;
}

static bool load(const struct shared_list *list, struct config_problems *problems)
{
    for (uint32_t i = problems->count; i < list->count && i < CONFIG_PROBLEMS_MAX; i++) {
        const struct shared_problem from = list->items[i];
        problems_add(problems, from.line, from.column, from.words, "%.*s\n%.*s", TEXT_SIZE,
                     from.message, TEXT_SIZE, from.remedy);
    }
    problems->left_out = list->left_out;
    return list->is_complete;
}

bool config_run_in_child(struct reader *reader, void (*run)(void *context), void *context)
{
    struct shared_list *lists =
        mmap(NULL, 2 * sizeof(*lists), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (lists == MAP_FAILED)
        return false;
    pid_t pid = fork();
    if (pid == 0) {
        run(context);
        store(reader->problems, &lists[0]);
        store(reader->warnings, &lists[1]);
        _exit(0);
    }
    if (pid > 0)
        TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
    bool has_finished = load(&lists[0], reader->problems) && load(&lists[1], reader->warnings);
    munmap(lists, 2 * sizeof(*lists));
    return has_finished;
}
