// The join request of a node that is not a member yet.
#include <string.h>

#include "base/check.h"
#include "base/transport/tls/tls.h"
#include "controlplane/cluster/identity.h"
#include "controlplane/cluster/inbox.h"
#include "controlplane/cluster/peers_priv.h"

#define ANSWER_SIZE_MAX 8192u

struct question {
    struct transport *transport;
    struct connection *connection; // NULL: it is over
    struct span text;
    struct inbox inbox;
    uint8_t *answer;
    size_t size, got;
    uint8_t kind;        // of the reply; 0: none arrived
    const char *failure; // why none arrived
};

static bool take_answer(void *context, struct span message)
{
    struct question *question = context;
    if (message.size - 1 <= question->size) {
        question->kind = message.data[0];
        question->got = message.size - 1;
        memcpy(question->answer, message.data + 1, question->got);
    }
    return false;
}

static void end_question(struct connection *connection)
{
    struct question *question = connection->context;
    connection_close(connection, true);
    question->connection = NULL;
}

static void on_question_connected(struct connection *connection)
{
    struct question *question = connection->context;
    struct letter *letter = letter_write(GREETING_ASK, question->text);
    if (!letter) {
        end_question(connection);
        return;
    }
    question->failure = "that node closed the connection without a reply: see its log";
    letter_post(connection, letter);
    connection_receive(connection, true);
}

static void on_question_answered(struct connection *connection, struct piece piece)
{
    struct question *question = connection->context;
    bool more = inbox_take(&question->inbox, piece_span(&piece), take_answer, question);
    buffer_release(transport_buffers(question->transport), piece.buffer);
    if (!more)
        end_question(connection);
}

static void on_question_failed(struct connection *connection, enum connection_fault fault)
{
    struct question *question = connection->context;
    if (fault == CONNECTION_REFUSED)
        question->failure = "connection refused: no control plane has that peer address; see "
                            "`weirctl cluster` there";
    else if (fault == CONNECTION_UNREACHABLE)
        question->failure = "no route to that address: check it and the network";
    end_question(connection);
}

static void on_question_expired(struct connection *connection)
{
    struct question *question = connection->context;
    question->failure = "no reply within 10 s: check firewalls, and that the cluster has a leader";
    end_question(connection);
}

static void on_question_sent(struct connection *connection)
{
}

static const struct connection_user question_user = {
    .connected = on_question_connected,
    .received = on_question_answered,
    .finished = end_question,
    .sent = on_question_sent,
    .failed = on_question_failed,
    .expired = on_question_expired,
};

static enum error explain_question(const struct question *question, char *why)
{
    if (question->kind == GREETING_ASK)
        return ERROR_NONE;
    if (question->kind == 0)
        return error_explain(why, ERRBUF_SIZE, ERROR_REFUSED, "%s", question->failure);
    return error_explain(why, ERRBUF_SIZE,
                         question->kind == GREETING_LATER ? ERROR_EMPTY : ERROR_REFUSED, "%.*s",
                         (int)question->got, (const char *)question->answer);
}

enum error peers_ask(struct transport *transport, const struct peer_address *member,
                     const char *authority, struct span question, uint8_t *answer, size_t *size,
                     char *why)
{
    uint8_t text[QUESTION_SIZE_MAX] = {GREETING_VERSION};
    struct tls_context *tls;
    CHECK(question.size < sizeof(text));
    const struct tls_client_options client = {.ca_file = authority, .ignores_dates = true};
    if (tls_context_create_client(&client, &tls, why) != ERROR_NONE)
        return ERROR_REFUSED;
    memcpy(text + 1, question.data, question.size);
    struct question asked = {.transport = transport,
                             .text = span_of(text, question.size + 1),
                             .inbox = {.size_max = ANSWER_SIZE_MAX + 1},
                             .answer = answer,
                             .size = *size,
                             .failure = "TLS handshake failed: that address is not a peer port of "
                                        "the cluster that issued the token"};
    struct transport_address address = transport_address_of(&member->address, member->port);
    struct connection *below = transport_connect(transport, &address, &question_user, &asked);
    asked.connection = below ? tls_connect(transport, tls, below, IDENTITY_ANY_MEMBER) : NULL;
    if (asked.connection) {
        connection_use(asked.connection, &question_user, &asked);
        connection_expire(transport, asked.connection, clock_monotonic_ns() + GREETING_NS);
        while (asked.connection)
            transport_turn(transport, clock_monotonic_ns() + RETRY_NS);
    } else {
        asked.failure = "cannot open a socket";
        if (below)
            connection_close(below, true);
    }
    inbox_fini(&asked.inbox);
    tls_context_release(tls);
    *size = asked.got;
    return explain_question(&asked, why);
}
