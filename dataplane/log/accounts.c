#include "dataplane/log/accounts.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/config/config.h"

struct account *account_acquire(struct account *account)
{
    if (account)
        account->refcount++;
    return account;
}

void account_release(struct account *account)
{
    if (account && --account->refcount == 0)
        free(account);
}

static int compare_to_name(const void *name, const void *item)
{
    return strcmp(name, (*(struct account *const *)item)->principal.user->name);
}

static int compare_accounts(const void *left, const void *right)
{
    return compare_to_name((*(struct account *const *)left)->principal.user->name, right);
}

struct account *accounts_find(const struct accounts *accounts, const char *name)
{
    if (accounts->count == 0)
        return NULL;
    struct account **found = bsearch(name, accounts->by_name, accounts->count,
                                     sizeof(struct account *), compare_to_name);
    return found ? *found : NULL;
}

struct account *accounts_find_subject(const struct accounts *accounts, const char *subject)
{
    for (uint32_t i = 0; i < accounts->count; i++) {
        const char *known = accounts->by_name[i]->principal.user->subject;
        if (known && strcmp(known, subject) == 0)
            return accounts->by_name[i];
    }
    return NULL;
}

// Memory must not run out here: the old rights would stay in force.
void accounts_configure(struct accounts *accounts, const struct config *config, uint64_t now_ns)
{
    const struct accounts old = *accounts;
    uint32_t count = config ? config->log.user_count : 0;
    struct account **by_name = count > 0 ? calloc(count, sizeof(struct account *)) : NULL;
    CHECK(by_name || count == 0);
    for (uint32_t i = 0; i < count; i++) {
        struct account *account = accounts_find(&old, config->log.users[i].name);
        if (!account)
            account = calloc(1, sizeof(*account));
        CHECK(account);
        account->principal.refusals = accounts->refusals;
        principal_update(&account->principal, &config->log.users[i], now_ns);
        by_name[i] = account_acquire(account);
    }
    if (count > 0)
        qsort(by_name, count, sizeof(struct account *), compare_accounts);
    accounts->by_name = by_name;
    accounts->count = count;
    accounts->config = config ? config_hold(config) : NULL;
    for (uint32_t i = 0; i < old.count; i++) {
        if (!accounts_find(accounts, old.by_name[i]->principal.user->name))
            principal_update(&old.by_name[i]->principal, NULL, now_ns);
        account_release(old.by_name[i]);
    }
    free(old.by_name);
    config_destroy((struct config *)(uintptr_t)old.config);
}

bool account_verifier(const struct account *account, enum scram_hash hash,
                      struct scram_verifier *verifier)
{
    const struct config_log_user *user = account ? account->principal.user : NULL;
    for (uint32_t i = 0; user && i < user->verifier_count; i++) {
        CHECK(scram_parse(user->verifiers[i], verifier));
        if (hash == SCRAM_HASHES || verifier->hash == hash)
            return true;
    }
    return false;
}
