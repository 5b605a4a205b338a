#include "dataplane/stream/filter/waiting_room/ticket.h"

#include "base/bytes/hex.h"

#define NUMBER_DIGITS ((size_t)16)
#define FIELDS_SIZE   (3 * NUMBER_DIGITS)
#define MAC_SIZE      (DIGEST_TEXT_SIZE - 1)

// The first line has a space, so that it is never the method of a signed URL or request.
static struct digest sign(struct span secret, struct span room, const void *fields)
{
    const struct span lines[] = {span_of_string("waiting room"), room,
                                 span_of(fields, FIELDS_SIZE)};
    return digest_hmac_lines(secret, lines, COUNT_OF(lines));
}

// The digits are those of hex_write(), because their MAC has been checked.
static uint64_t read_number(const uint8_t *digits)
{
    uint64_t number = 0;
    for (size_t i = 0; i < NUMBER_DIGITS; i++)
        number = number << 4 | (uint8_t)(digits[i] <= '9' ? digits[i] - '0' : digits[i] - 'a' + 10);
    return number;
}

void ticket_write(const struct ticket_signer *signer, const struct ticket *ticket,
                  struct byte_writer *out)
{
    const struct key_entry *key = signer->keys ? key_file_last(signer->keys) : NULL;
    char text[FIELDS_SIZE + DIGEST_TEXT_SIZE];
    hex_write(ticket->queue_id, NUMBER_DIGITS, text);
    hex_write(ticket->place.number, NUMBER_DIGITS, text + NUMBER_DIGITS);
    hex_write(ticket->place.turn_ns, NUMBER_DIGITS, text + (2 * NUMBER_DIGITS));
    struct digest mac = sign(key ? key->secret : signer->secret, signer->room, text);
    digest_format(&mac, text + FIELDS_SIZE);
    bytes_put(out, span_of(text, FIELDS_SIZE + MAC_SIZE));
    if (key)
        bytes_put(out, key->name);
}

bool ticket_read(const struct ticket_signer *signer, struct span text, struct ticket *ticket)
{
    struct digest mac;
    if (text.size < FIELDS_SIZE + MAC_SIZE ||
        !digest_parse(span_of(text.data + FIELDS_SIZE, MAC_SIZE), &mac))
        return false;
    struct span id =
        span_of(text.data + FIELDS_SIZE + MAC_SIZE, text.size - FIELDS_SIZE - MAC_SIZE);
    const struct key_entry *key = signer->keys ? key_file_find(signer->keys, id) : NULL;
    if (!key && (signer->keys || id.size > 0))
        return false;
    struct digest expected = sign(key ? key->secret : signer->secret, signer->room, text.data);
    if (!digest_equal(&mac, &expected))
        return false;
    ticket->queue_id = read_number(text.data);
    ticket->place.number = read_number(text.data + NUMBER_DIGITS);
    ticket->place.turn_ns = read_number(text.data + (2 * NUMBER_DIGITS));
    return true;
}
