#include "dataplane/stream/http/identity.h"

#include <stdlib.h>

static void put_text(struct identity_builder *builder, struct span text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        builder->text[builder->size++] = (char)(byte < ' ' || byte == 0x7f ? '?' : byte);
    }
    builder->text[builder->size++] = '\0';
}

bool identity_begin(struct identity_builder *builder, struct span user)
{
    builder->size = builder->name_size = 0;
    builder->is_too_large = user.size >= IDENTITY_NAME_MAX;
    if (builder->is_too_large)
        return false;
    put_text(builder, user);
    if (user.size > 0 && user.data[0] == ' ')
        builder->text[0] = '?';
    if (user.size > 0 && user.data[user.size - 1] == ' ')
        builder->text[user.size - 1] = '?';
    return true;
}

void identity_add(struct identity_builder *builder, struct span name, struct span value)
{
    uint16_t shared = 0;
    while (shared < MIN(name.size, builder->name_size) &&
           name.data[shared] == builder->name[shared])
        shared++;
    struct span rest = span_of(name.data + shared, name.size - shared);
    builder->is_too_large |=
        name.size > IDENTITY_NAME_MAX ||
        sizeof(shared) + rest.size + value.size + 2 > IDENTITY_TEXT_MAX - builder->size;
    if (builder->is_too_large)
        return;
    memcpy(builder->name + shared, rest.data, rest.size);
    builder->name_size = (uint32_t)name.size;
    memcpy(builder->text + builder->size, &shared, sizeof(shared));
    builder->size += sizeof(shared);
    put_text(builder, rest);
    put_text(builder, value);
}

struct identity *identity_finish(const struct identity_builder *builder)
{
    struct identity *identity =
        builder->is_too_large ? NULL : malloc(sizeof(*identity) + builder->size);
    if (!identity)
        return NULL;
    *identity = (struct identity){.references = 1, .size = builder->size};
    memcpy(identity->text, builder->text, builder->size);
    return identity;
}

void identity_release(struct identity *identity)
{
    if (identity && --identity->references == 0)
        free(identity);
}

static struct span next_text(const struct identity *identity, uint32_t *at)
{
    struct span text = span_of_string(identity->text + *at);
    *at += (uint32_t)text.size + 1;
    return text;
}

bool identity_claim(const struct identity *identity, struct span name, uint32_t *at,
                    struct span *value)
{
    if (!identity)
        return false;
    size_t matched = *at == 0 ? 0 : name.size; // bytes of `name` that start the previous name
    if (*at == 0)
        next_text(identity, at);
    while (*at < identity->size) {
        uint16_t shared;
        memcpy(&shared, identity->text + *at, sizeof(shared));
        *at += sizeof(shared);
        struct span rest = next_text(identity, at);
        *value = next_text(identity, at);
        if (shared > matched)
            continue;
        size_t size = shared + rest.size;
        for (matched = shared; matched < MIN(size, name.size); matched++) {
            if (rest.data[matched - shared] != name.data[matched])
                break;
        }
        if (matched == size && matched == name.size)
            return true;
    }
    return false;
}
