// Sites with guards, as tables of requests and their results. Server a speaks HTTP, and server b
// speaks FastCGI.
#pragma once

#include "tests/stream/content.h"

#define SERVER 1 // in place of a status: the request has reached a server

#define LOGIN             "authentication: [staff]"
#define ALICE             "Authorization: Basic YWxpY2U6dHdv\r\n" // the password "two"
#define GZIP              "Accept-Encoding: gzip\r\n"
#define DENY              "respond: {status: 403}"
#define APP               "backend: app"
#define PHP               "backend: php, cgi: {root: %}"
#define FILES             "files: {root: %}"
#define SCRIPTS           "{name: scripts, path-regex: ['\\.php($|/)'], " PHP "}, "
#define SITE              "{name: site, files: {root: %, index: index.php}, reroute: /index.php}"
#define REST(keys)        "{name: rest, " keys "}"
#define GUARD(path, keys) "{name: guard, paths: ['" path "'], " keys "}, "

struct step {
    const char *request;
    long status;
    const char *headers;
};

struct site {
    const char *listener; // keys, each followed by a comma
    const char *routes;
    struct step steps[8];
};

// The last request that a server has got.
extern char server_got[4096];
extern size_t server_got_size;

void guards_configure(const char *listener, const char *routes);
// Returns the status, or SERVER.
long guards_fetch(const char *request, const char *headers);

void check_sites(const struct site *sites, size_t count);
#define CHECK_SITES(sites) check_sites(sites, sizeof(sites) / sizeof((sites)[0]))
