// Sends DNS queries through c-ares, and gets the most complete reply that the network lets through.
// A query moves on to the next transport when one fails or stays silent, and a truncated reply
// sends it to TCP. The caller polls its queries, so none of its code runs inside c-ares.
#pragma once

#include "base/resolver/message.h"

enum dns_transport {
    DNS_TCP, // some name servers shorten a UDP reply without marking it as truncated
    DNS_UDP_EDNS,
    DNS_UDP_PLAIN,
    DNS_TRANSPORTS,
};

struct dns_client;
struct dns_query;

// Reads the name servers from /etc/resolv.conf. The client keeps its sockets in `epoll_fd`. Returns
// a c-ares status.
int dns_client_create(int epoll_fd, struct dns_client **client);
// Also frees all queries. Accepts NULL.
void dns_client_destroy(struct dns_client *client);

// Handles the epoll events of a socket.
void dns_client_process(struct dns_client *client, int fd, uint32_t events);
// Sends what is due. Sets `*ended` if a query has ended, and returns the time of the next turn.
uint64_t dns_client_turn(struct dns_client *client, uint64_t now_ns, bool *ended);

// Queues a query for an absolute name. Returns NULL if out of memory.
struct dns_query *dns_query_start(struct dns_client *client, const char *name, enum dns_type type,
                                  enum dns_transport first);
// Gives up a query, and sets `*query` to NULL, which it may already be.
void dns_query_release(struct dns_query **query);

bool dns_query_has_ended(const struct dns_query *query);
// Returns the borrowed reply of a query that has ended, or else NULL and a constant in `*error`.
const struct dns_reply *dns_query_reply(const struct dns_query *query, const char **error);
