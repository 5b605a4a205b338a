#include "base/config/model/advertised.h"

#include <stdio.h>
#include <stdlib.h>

#define DIGITS       "0123456789"
#define NAME_LETTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-._"

static bool is_host(const char *text)
{
    struct ip_address address;
    if (ip_parse(text, &address) == ERROR_NONE)
        return text[strspn(text, "0.:")] != '\0'; // not the wildcard
    return text[strspn(text, NAME_LETTERS)] == '\0' && text[strspn(text, DIGITS ".")] != '\0' &&
           text[0] != '-' && text[0] != '.' && !strstr(text, "..");
}

bool config_log_advertised(const struct config_log *log, char host[static CONFIG_ADVERTISED_SIZE],
                           uint16_t *port)
{
    const char *text = log->host ? log->host : "";
    bool has_brackets = text[0] == '[', is_v6 = strchr(text, ':') != strrchr(text, ':');
    size_t length = strcspn(text + has_brackets, is_v6 ? "]" : ":");
    const char *rest = text + has_brackets + length;
    snprintf(host, CONFIG_ADVERTISED_SIZE, "%.*s", (int)length, text + has_brackets);
    *port = log->address.port;
    if (!is_host(host) || (has_brackets && *rest++ != ']'))
        return !log->host;
    if (*rest != ':')
        return *rest == '\0';
    unsigned long number = strtoul(++rest, NULL, 10);
    *port = (uint16_t)number;
    return rest[strspn(rest, DIGITS)] == '\0' && number > 0 && number <= UINT16_MAX;
}
