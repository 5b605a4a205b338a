// The kernel keeps an identity for each thread. glibc's setresuid() changes those of all its
// threads, and the plain system call changes only the caller's.
#include "base/os/privilege.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/landlock.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/os/shortage.h"

// Debian 12's headers end at version 2 of Landlock.
#define LANDLOCK_ABI_REFER  2
#define LANDLOCK_ABI_SCOPES 6
#define SCOPE_SIGNAL        (1ULL << 1)

struct ruleset {
    uint64_t files, network, scopes;
};

static int parent_death_signal;       // which a change of the user clears
static struct privilege_user current; // written before the process has threads

// LeakSanitizer traces the process at its exit, which an unprivileged process does not allow.
int __lsan_is_turned_off(void); // NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
int __lsan_is_turned_off(void)  // NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
{
    return current.uid != 0;
}

static bool parse_id(const char *text, uint32_t *id)
{
    char *end = NULL;
    unsigned long long number = strtoull(text, &end, 10);
    *id = (uint32_t)number;
    return text[0] >= '0' && text[0] <= '9' && !*end && number < UINT32_MAX;
}

bool privilege_find_group(const char *name, gid_t *gid)
{
    const struct group *entry = getgrnam(name);
    if (entry)
        *gid = entry->gr_gid;
    return entry || parse_id(name, gid);
}

enum error privilege_find_user(const char *name, const char *group, struct privilege_user *user,
                               char *errbuf)
{
    *user = (struct privilege_user){.group_count = 1};
    (void)snprintf(user->name, sizeof(user->name), "%s", name);
    const struct passwd *entry = getpwnam(name);
    bool is_number = !entry && parse_id(name, &user->uid);
    if (is_number)
        entry = getpwuid(user->uid);
    if (!entry && !is_number)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_NOT_FOUND,
                             "the user %s does not exist; create it with: useradd --system %s",
                             name, name);
    user->uid = entry ? entry->pw_uid : user->uid;
    user->gid = entry ? entry->pw_gid : user->uid;
    if (user->uid == 0)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "the user %s is root; name a user without privileges", name);
    if (group && !privilege_find_group(group, &user->gid))
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_NOT_FOUND,
                             "the group %s does not exist; create it with: groupadd --system %s",
                             group, group);
    user->groups[0] = user->gid;
    if (!entry)
        return ERROR_NONE;
    user->group_count = PRIVILEGE_GROUPS_MAX;
    if (getgrouplist(entry->pw_name, user->gid, user->groups, &user->group_count) < 0)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_TOO_LARGE,
                             "the user %s is in more than %d groups; name another user", name,
                             PRIVILEGE_GROUPS_MAX);
    return ERROR_NONE;
}

static long landlock_abi(void)
{
    return syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
}

bool privilege_has_landlock(void)
{
    return landlock_abi() >= LANDLOCK_ABI_REFER;
}

// A reload may name any path, and a domain cannot be widened, so it forbids only what no
// configuration needs. Like every domain, it also keeps the process from the memory of others.
static bool enter_landlock(bool runs_programs)
{
    if (!privilege_has_landlock()) {
        log_warning(PRIVILEGE_NO_LANDLOCK, LOG_STRING("remedy", PRIVILEGE_LANDLOCK_REMEDY));
        return true;
    }
    struct ruleset ruleset = {.files = LANDLOCK_ACCESS_FS_MAKE_CHAR |
                                       LANDLOCK_ACCESS_FS_MAKE_BLOCK | LANDLOCK_ACCESS_FS_REFER};
    if (!runs_programs) {
        ruleset.files |=
            LANDLOCK_ACCESS_FS_EXECUTE | LANDLOCK_ACCESS_FS_MAKE_FIFO | LANDLOCK_ACCESS_FS_MAKE_SYM;
        ruleset.scopes = landlock_abi() >= LANDLOCK_ABI_SCOPES ? SCOPE_SIGNAL : 0;
    }
    const struct landlock_path_beneath_attr renames = {
        .allowed_access = LANDLOCK_ACCESS_FS_REFER,
        .parent_fd = shortage_check("open /", open("/", O_PATH | O_CLOEXEC))};
    int fd = (int)syscall(SYS_landlock_create_ruleset, &ruleset, sizeof(ruleset), 0);
    bool has_entered =
        fd >= 0 &&
        syscall(SYS_landlock_add_rule, fd, LANDLOCK_RULE_PATH_BENEATH, &renames, 0) == 0 &&
        syscall(SYS_landlock_restrict_self, fd, 0) == 0;
    int error = errno;
    close(renames.parent_fd);
    close(fd);
    errno = error;
    return has_entered;
}

// No program gains a capability under no_new_privs, so a failure here is harmless.
static void clear_inherited_capabilities(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    for (int capability = 0; prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0; capability++)
        continue;
    prctl(PR_SET_SECUREBITS, 0, 0, 0, 0);
    if (syscall(SYS_capget, &header, sets) != 0)
        return;
    sets[0].inheritable = sets[1].inheritable = 0; // which also empties the ambient set
    (void)syscall(SYS_capset, &header, sets);
}

enum error privilege_confine(const struct privilege_user *user, bool runs_programs, char *errbuf)
{
    CHECK(user->uid != 0 && current.uid == 0);
    // Root's rings and pinned buffers do not count against this limit.
    setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){RLIM_INFINITY, RLIM_INFINITY});
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || !enter_landlock(runs_programs))
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_SYSTEM,
                             "cannot enter a Landlock domain: %s", strerror(errno));
    clear_inherited_capabilities();
    prctl(PR_GET_PDEATHSIG, &parent_death_signal, 0, 0, 0);
    if (setgroups((size_t)user->group_count, user->groups) != 0 ||
        setresgid(user->gid, user->gid, user->gid) != 0 || setresuid(user->uid, user->uid, 0) != 0)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_PERMISSION,
                             "cannot become the user %s: %s; Weir needs CAP_SETUID and CAP_SETGID, "
                             "so restart it with the supplied unit",
                             user->name, strerror(errno));
    current = *user;
    return ERROR_NONE;
}

void privilege_raise(void)
{
    if (current.uid != 0)
        CHECK(syscall(SYS_setresuid, 0, 0, 0) == 0);
}

void privilege_lower(void)
{
    if (current.uid != 0)
        CHECK(syscall(SYS_setresuid, current.uid, current.uid, 0) == 0);
}

void privilege_drop(void)
{
    if (current.uid == 0)
        return;
    CHECK(setresuid(current.uid, current.uid, current.uid) == 0);
    CHECK(syscall(SYS_setresuid, 0, 0, 0) != 0);
    prctl(PR_SET_PDEATHSIG, parent_death_signal, 0, 0, 0);
    prctl(PR_SET_DUMPABLE, 0, 0, 0, 0); // other processes of the user must not read its keys
}

void privilege_drop_thread(uint32_t kept)
{
    if (current.uid == 0)
        return;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {
        {.effective = kept, .permitted = kept}};
    CHECK(prctl(PR_SET_KEEPCAPS, kept != 0, 0, 0, 0) == 0);
    CHECK(syscall(SYS_setresuid, current.uid, current.uid, current.uid) == 0);
    CHECK(syscall(SYS_capset, &header, sets) == 0);
}

const struct privilege_user *privilege_current_user(void)
{
    return current.uid != 0 ? &current : NULL;
}
