// Tells whether the history of one register, given on standard input, is linearizable.
//
// Each line is `read` or `write`, the value, the time of the call, and the time of the return. A
// return time of 0 means that the outcome is unknown. Exit status: 0 linearizable; 1 not
// linearizable; 2 malformed input, or no verdict.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/controlplane/linear.h"

#define OPERATIONS_MAX 4096

static bool parse_number(char **text, uint64_t *number)
{
    const char *start = *text;
    errno = 0;
    *number = strtoull(start, text, 10);
    return errno == 0 && *text != start;
}

static bool parse_operation(char *line, struct linear_operation *operation)
{
    const char *verb = strsep(&line, " ");
    bool is_write = strcmp(verb, "write") == 0;
    operation->kind = is_write ? LINEAR_WRITE : LINEAR_READ;
    if (!line || (!is_write && strcmp(verb, "read") != 0) ||
        !parse_number(&line, &operation->value) || !parse_number(&line, &operation->called) ||
        !parse_number(&line, &operation->returned))
        return false;
    if (operation->returned == 0)
        operation->returned = LINEAR_NEVER;
    return operation->called <= operation->returned;
}

int main(void)
{
    static struct linear_operation operations[OPERATIONS_MAX];
    size_t count = 0;
    for (char line[128]; fgets(line, sizeof(line), stdin); count++) {
        if (count == OPERATIONS_MAX || !parse_operation(line, &operations[count])) {
            fprintf(stderr, "line %zu: expected at most %d of `read|write VALUE CALLED RETURNED`\n",
                    count + 1, OPERATIONS_MAX);
            return 2;
        }
    }
    uint64_t object;
    enum linear_verdict verdict = linear_check(operations, count, &object);
    if (verdict == LINEAR_UNDECIDED) {
        fprintf(stderr, "no verdict: too many concurrent operations have an unknown outcome\n");
        return 2;
    }
    return verdict == LINEAR_RIGHT ? 0 : 1;
}
