// The API as an OpenAPI document: routes, and methods with their arguments, from the tables that
// requests are judged by.
#include <ctype.h>
#include <string.h>

#include "base/ipc/json_set.h"
#include "controlplane/api/api_priv.h"

// What comes back, and who may ask.
static json_t *describe(const char *help, const struct api_route *route, enum rights_role role)
{
    json_t *described = json_pack(
        "{s:s, s:s, s:{s:{s:s, s:{s:{}}}, s:{s:s, s:{s:{s:{s:s}}}}}}", "summary", help, "x-role",
        rights_role_name(role), "responses", "200", "description", route->answer, "content",
        route->type, "default", "description", "Problem details (RFC 9457).", "content",
        "application/problem+json", "schema", "$ref", "#/components/schemas/problem");
    const char *parameter = strchr(route->path, '{');
    if (parameter)
        json_object_set_new(described, "parameters",
                            json_pack("[{s:s%, s:s, s:b, s:{s:s}}]", "name", parameter + 1,
                                      strcspn(parameter + 1, "}"), "in", "path", "required", true,
                                      "schema", "type", "string"));
    if (role > RIGHTS_NOBODY)
        json_object_set_new(described, "security", json_pack("[{s:[]}]", "token"));
    return described;
}

static json_t *describe_argument(const struct ipc_argument *argument)
{
    switch (argument->type) {
    case IPC_TEXT:
    case IPC_NAME:
    case IPC_ADDRESS:
        return json_pack("{s:s}", "type", "string");
    case IPC_NUMBER:
        return json_pack("{s:s, s:i}", "type", "integer", "minimum", 0);
    case IPC_FLAG:
        return json_pack("{s:s}", "type", "boolean");
    case IPC_TEXTS:
        return json_pack("{s:s, s:{s:s}}", "type", "array", "items", "type", "string");
    }
    return NULL;
}

static json_t *describe_stale(void)
{
    return json_pack("[{s:s, s:s, s:s, s:{s:s}}]", "name", "stale", "in", "query", "description",
                     "Reads this node's state without quorum. `applied`, in the result or in a "
                     "problem's `details`, is the last applied Raft index.",
                     "schema", "type", "boolean");
}

static json_t *describe_method(const struct rights_method *method, const struct api_route *route)
{
    json_t *described = describe(method->help, route, method->role);
    json_t *properties = json_object(), *required = json_array();
    for (const struct ipc_argument *argument = method->arguments; argument->name; argument++) {
        json_object_set_new(properties, argument->name, describe_argument(argument));
        if (argument->required)
            json_array_append_new(required, json_string(argument->name));
    }
    if (method->reads)
        json_object_set_new(described, "parameters", describe_stale());
    json_object_set_new(described, "requestBody",
                        json_pack("{s:b, s:{s:{s:{s:s, s:o, s:o, s:b}}}}", "required",
                                  json_array_size(required) > 0, "content", "application/json",
                                  "schema", "type", "object", "properties", properties, "required",
                                  required, "additionalProperties", 0));
    return described;
}

// Takes `described`.
static void add(json_t *paths, const char *path, const char *method, json_t *described)
{
    char key[16] = "";
    for (size_t i = 0; method[i] && i < sizeof(key) - 1; i++)
        key[i] = (char)tolower((unsigned char)method[i]);
    json_object_set_new(get_or_add(paths, path, json_object), key, described);
}

static void add_methods(json_t *paths, const struct api_route *route)
{
    for (const struct rights_method *method = rights_methods; method->name; method++) {
        char path[128];
        snprintf(path, sizeof(path), "%s%s", route->path, method->name);
        add(paths, path, route->method, describe_method(method, route));
    }
}

json_t *api_describe(const struct api_route *routes, const char *version)
{
    json_t *paths = json_object();
    for (const struct api_route *route = routes; route->method; route++) {
        if (route_has_methods(route))
            add_methods(paths, route);
        else
            add(paths, route->path, route->method, describe(route->help, route, route->role));
    }
    return json_pack(
        "{s:s, s:{s:s, s:s}, s:o, s:{s:{s:{s:s, s:s}}, s:{s:{s:s, s:{s:{s:s}, s:{s:s}, s:{s:s}, "
        "s:{s:s}}, s:[s, s, s]}}}}",
        "openapi", "3.1.0", "info", "title", "Weir control plane API", "version", version, "paths",
        paths, "components", "securitySchemes", "token", "type", "http", "scheme", "bearer",
        "schemas", "problem", "type", "object", "properties", "status", "type", "integer", "code",
        "type", "string", "detail", "type", "string", "remedy", "type", "string", "required",
        "status", "code", "detail");
}
