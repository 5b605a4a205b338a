// The files that are made from the schema table and committed, and the samples of configs/.
#include "tests/test.h"

#include <dirent.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/config/config.h"
#include "tests/capture.h"

static void the_reference_page_is_fresh(void **state)
{
    assert_up_to_date("docs/reference/configuration.md", config_print_reference, "config-docs");
}

static void the_json_schema_is_fresh(void **state)
{
    assert_up_to_date("configs/weir.schema.json", config_print_json_schema, "config-docs");
}

static void the_json_schema_is_json_and_resolves(void **state)
{
    char *text = read_source_file("configs/weir.schema.json");
    json_error_t error;
    json_t *schema = json_loads(text, JSON_REJECT_DUPLICATES, &error);
    assert_non_null(schema);
    json_t *definitions = json_object_get(schema, "$defs");
    assert_true(json_object_size(definitions) > 0);
    for (char *at = text; (at = strstr(at, "#/$defs/"));) {
        at += strlen("#/$defs/");
        char name[64];
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(at, "\""), at);
        assert_non_null(json_object_get(definitions, name));
    }
    json_decref(schema);
    free(text);
}

static void the_example_of_the_reference_page_is_read(void **state)
{
    char *page = read_source_file("docs/reference/configuration.md");
    char *heading = strstr(page, "## Example");
    assert_non_null(heading);
    char *start = strstr(heading, "```yaml\n");
    assert_non_null(start);
    start += strlen("```yaml\n");
    char *end = strstr(start, "```");
    assert_non_null(end);
    struct config *config = NULL;
    struct config_problems problems;
    enum error error = config_read_text(span_of(start, (size_t)(end - start)), &config, &problems);
    config_problems_print(&problems, "docs/reference/configuration.md", stderr);
    assert_int_equal(error, ERROR_NONE);
    config_problems_fini(&problems);
    config_destroy(config);
    free(page);
}

static uint32_t samples;

// Nor has the output of `weirctl show config`, which spells out every default.
static void assert_has_no_warning(const struct config *config, const char *path)
{
    config_problems_print(config_warnings(config), path, stderr);
    assert_int_equal(config_warnings(config)->count, 0);
    char *text = CAPTURE(out, config_print(config, out));
    struct config_problems problems;
    assert_int_equal(config_check_text(span_of_string(text), NULL, NULL, &problems), ERROR_NONE);
    config_problems_print(&problems, "printed", stderr);
    assert_int_equal(problems.count, 0);
    config_problems_fini(&problems);
    free(text);
}

// A sample, for one of its nodes.
static void check_sample(void *path, const char *node)
{
    struct config *config = NULL;
    struct config_problems problems;
    enum error error = config_read_file(path, node, &config, &problems);
    config_problems_print(&problems, path, stderr);
    assert_int_equal(error, ERROR_NONE);
    assert_has_no_warning(config, path);
    bool is_starter = strcmp(strrchr(path, '/'), "/starter.yaml") == 0; // it serves nothing yet
    assert_true(is_starter || (config->port_count > 0 && config->vip_count > 0) ||
                (config->stream.core_count > 0 && config->listener_count > 0) || config->log.path);
    config_problems_fini(&problems);
    config_destroy(config);
    samples++;
}

static void every_sample_is_read(void **state)
{
    char folder[4096];
    snprintf(folder, sizeof(folder), "%s/configs", getenv("WEIR_SOURCE_ROOT"));
    DIR *entries = opendir(folder);
    assert_non_null(entries);
    for (struct dirent *entry; (entry = readdir(entries));) {
        size_t length = strlen(entry->d_name);
        if (length < 5 || strcmp(entry->d_name + length - 5, ".yaml") != 0)
            continue;
        char path[8192];
        snprintf(path, sizeof(path), "%s/%s", folder, entry->d_name);
        char *text = read_file(path);
        if (config_nodes(span_of(text, strlen(text)), check_sample, path) == 0)
            check_sample(path, NULL);
        free(text);
    }
    closedir(entries);
    assert_true(samples >= 12);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_reference_page_is_fresh),
        cmocka_unit_test(the_json_schema_is_fresh),
        cmocka_unit_test(the_json_schema_is_json_and_resolves),
        cmocka_unit_test(the_example_of_the_reference_page_is_read),
        cmocka_unit_test(every_sample_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
