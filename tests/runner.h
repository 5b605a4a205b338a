// Lets several test files share one program, which is faster to link than a program for each.
// With runner_dep, `int main(...)` defines a static function and registers it with runner.c.
#pragma once

struct runner_file {
    const char *path; // ends with NAME_test.c or NAME_fuzz.c
    int (*run)(int argc, char **argv);
    struct runner_file *next;
};

// Keeps the pointer. Called before main().
void runner_register(struct runner_file *file);

#ifdef TEST_RUNNER
// The first line completes the `int` that precedes the macro.
#define main(...)                                                                      \
    runner_unused(void);                                                               \
    static int test_main(int argc, char **argv);                                       \
    __attribute__((constructor)) static void register_test_main(void)                  \
    {                                                                                  \
        static struct runner_file runner_entry = {.path = __FILE__, .run = test_main}; \
        runner_register(&runner_entry);                                                \
    }                                                                                  \
    static int test_main(int argc, char **argv)
#endif
