#include "base/bytes/nearest.h"

#include <stdint.h>
#include <string.h>
#include <sys/param.h>

#include "base/bytes/span_text.h"

// The optimal string alignment distance: Levenshtein's, with swapped neighbours as one change.
static size_t distance(const char *a, size_t a_length, const char *b, size_t b_length)
{
    size_t rows[3][NEAREST_LENGTH_MAX + 1];
    size_t *before_last = rows[0];
    size_t *last = rows[1];
    size_t *row = rows[2];
    for (size_t j = 0; j <= b_length; j++)
        last[j] = j;
    for (size_t i = 1; i <= a_length; i++) {
        row[0] = i;
        for (size_t j = 1; j <= b_length; j++) {
            uint8_t x = ascii_lower((uint8_t)a[i - 1]);
            uint8_t y = ascii_lower((uint8_t)b[j - 1]);
            row[j] = MIN(MIN(last[j], row[j - 1]) + 1, last[j - 1] + (x != y));
            if (i > 1 && j > 1 && x == ascii_lower((uint8_t)b[j - 2]) &&
                ascii_lower((uint8_t)a[i - 2]) == y)
                row[j] = MIN(row[j], before_last[j - 2] + 1);
        }
        size_t *recycled = before_last;
        before_last = last;
        last = row;
        row = recycled;
    }
    return last[b_length];
}

const char *nearest_word(const char *word, const char *const *known, size_t count)
{
    const char *nearest = NULL;
    size_t nearest_distance = SIZE_MAX;
    size_t length = strlen(word);
    if (length > NEAREST_LENGTH_MAX)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        size_t known_length = known[i] ? strlen(known[i]) : SIZE_MAX;
        if (known_length > NEAREST_LENGTH_MAX)
            continue;
        size_t longer = length > known_length ? length : known_length;
        size_t changes = distance(word, length, known[i], known_length);
        // A third of a word of two would be nothing: there one change is near, too.
        size_t limit = longer == 2 ? 1 : longer / 3;
        if (changes <= limit && changes < nearest_distance) {
            nearest = known[i];
            nearest_distance = changes;
        }
    }
    return nearest;
}
