#include "controlplane/cluster/identity.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/test.h"

static char why[ERRBUF_SIZE];

static void make_folder(char *folder)
{
    strcpy(folder, "/tmp/weir-identity-XXXXXX");
    assert_non_null(mkdtemp(folder));
}

static void remove_folder(const char *folder)
{
    struct identity_paths paths = identity_paths(folder);
    unlink(paths.authority);
    unlink(paths.member);
    assert_int_equal(rmdir(folder), 0);
}

// Returns the inode of the certificate's file, which a replacement changes.
static ino_t sign(const char *folder, const char *name)
{
    struct stat status;
    assert_int_equal(identity_sign(folder, name, why), ERROR_NONE);
    assert_int_equal(stat(identity_paths(folder).member, &status), 0);
    return status.st_ino;
}

static void a_certificate_is_kept_until_the_name_changes(void **state)
{
    char folder[32];
    make_folder(folder);
    assert_int_equal(identity_sign(folder, "a", why), ERROR_NOT_FOUND);
    assert_int_equal(identity_found(folder, false, why), ERROR_NONE);
    assert_int_equal(identity_found(folder, false, why), ERROR_EXISTS);
    ino_t first = sign(folder, "a");
    assert_int_equal(sign(folder, "a"), first);
    assert_int_not_equal(sign(folder, "b"), first);
    struct stat status;
    assert_int_equal(stat(identity_paths(folder).authority, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0600);
    remove_folder(folder);
}

static void starts_are_counted(void **state)
{
    char folder[32], path[64];
    uint64_t first, second;
    make_folder(folder);
    assert_int_equal(identity_count_start(folder, &first, why), ERROR_NONE);
    assert_int_equal(identity_count_start(folder, &second, why), ERROR_NONE);
    assert_int_equal(first, 1);
    assert_int_equal(second, 2);
    snprintf(path, sizeof(path), "%s/member.starts", folder);
    unlink(path);
    remove_folder(folder);
}

static void an_authority_moves_to_who_joins(void **state)
{
    char first[32], second[32], pem[IDENTITY_PEM_SIZE];
    make_folder(first);
    make_folder(second);
    assert_int_equal(identity_found(first, false, why), ERROR_NONE);
    assert_int_equal(identity_give(first, pem, why), ERROR_NONE);
    assert_int_equal(identity_take(second, span_of("nothing", 7), why), ERROR_INVALID);
    assert_int_equal(access(identity_paths(second).authority, F_OK), -1);
    assert_int_equal(identity_take(second, span_of(pem, strlen(pem)), why), ERROR_NONE);
    assert_int_equal(identity_sign(second, "b", why), ERROR_NONE);
    remove_folder(first);
    remove_folder(second);
}

static void a_token_is_read_as_it_was_written(void **state)
{
    char folder[32], token[IDENTITY_TOKEN_SIZE], path[64];
    uint8_t secret[IDENTITY_SECRET_SIZE] = {1, 2, 3}, read[IDENTITY_SECRET_SIZE];
    make_folder(folder);
    snprintf(path, sizeof(path), "%s/token.pem", folder);
    assert_int_equal(identity_found(folder, false, why), ERROR_NONE);
    assert_int_equal(identity_token(folder, secret, token, why), ERROR_NONE);
    assert_int_equal(identity_read_token(token, path, read, why), ERROR_NONE);
    assert_memory_equal(secret, read, sizeof(secret));
    for (size_t size = 0; size < strlen(token); size += 7) { // cut off
        char part[IDENTITY_TOKEN_SIZE] = "";
        memcpy(part, token, size);
        assert_int_equal(identity_read_token(part, path, read, why), ERROR_INVALID);
    }
    unlink(path);
    remove_folder(folder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_certificate_is_kept_until_the_name_changes),
        cmocka_unit_test(starts_are_counted),
        cmocka_unit_test(an_authority_moves_to_who_joins),
        cmocka_unit_test(a_token_is_read_as_it_was_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
