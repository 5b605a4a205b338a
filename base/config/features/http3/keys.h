// The keys of HTTP/3 in the records of base/config/schema.
#pragma once

#define LISTENER_KEY_HTTP3                                                                      \
    {.key = "http3",                                                                            \
     .type = SCHEMA_WORD,                                                                       \
     AT(config_listener, http3),                                                                \
     .words = schema_words_switch,                                                              \
     .initial = "off",                                                                          \
     .help =                                                                                    \
         "Whether clients may use HTTP/3. Weir opens the same port for UDP, and advertises it " \
         "in `Alt-Svc`. It needs `tls`."}
