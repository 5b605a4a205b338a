// Whether an identity meets a route's `require`. Pure.
#include "base/bytes/span_text.h"
#include "dataplane/stream/filter/auth/method.h"

// RFC 6749 section 3.3: spaces separate scopes.
static bool has_word(struct span words, struct span word)
{
    while (words.size > 0) {
        if (span_equal(span_cut(&words, ' '), word))
            return true;
    }
    return false;
}

// `wanted` is NULL for any value.
static bool has_claim(const struct identity *identity, const char *name, const char *wanted,
                      bool (*matches)(struct span value, struct span wanted))
{
    struct span value;
    for (uint32_t at = 0; identity_claim(identity, span_of_string(name), &at, &value);) {
        if (!wanted || matches(value, span_of_string(wanted)))
            return true;
    }
    return false;
}

static bool has_role(const struct identity *identity, const char *role)
{
    return has_claim(identity, "roles", role, span_equal) ||
           has_claim(identity, "groups", role, span_equal) ||
           has_claim(identity, "realm_access.roles", role, span_equal);
}

bool auth_meets(const struct identity *identity, const struct config_require *require)
{
    bool is_user = require->user_count == 0, in_role = require->role_count == 0;
    for (uint32_t i = 0; !is_user && i < require->user_count; i++)
        is_user = span_equal(identity_user(identity), span_of_string(require->users[i]));
    for (uint32_t i = 0; !in_role && i < require->role_count; i++)
        in_role = has_role(identity, require->roles[i]);
    bool meets = is_user && in_role;
    for (uint32_t i = 0; meets && i < require->scope_count; i++)
        meets = has_claim(identity, "scope", require->scopes[i], has_word) ||
                has_claim(identity, "scp", require->scopes[i], has_word);
    for (uint32_t i = 0; meets && i < require->claim_count; i++)
        meets = has_claim(identity, require->claims[i].name, require->claims[i].value, span_equal);
    return meets;
}
