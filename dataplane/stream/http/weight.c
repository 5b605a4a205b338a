#include "dataplane/stream/http/weight.h"

#include "dataplane/stream/http/text_priv.h"

bool http_weight_parse(struct span text, uint32_t *weight)
{
    *weight = HTTP_WEIGHT_MAX;
    if (text.size == 0)
        return true;
    text = span_trim(text);
    if (text.size == 0 || text.data[0] != ';')
        return false;
    text = span_trim(text_from(text, 1));
    if (text.size < 3 || text.size > 7 || (text.data[0] | 0x20) != 'q' || text.data[1] != '=')
        return false;
    *weight = 0;
    for (uint32_t at = 2, scale = HTTP_WEIGHT_MAX; at < text.size; at++) {
        uint32_t digit = (uint32_t)(text.data[at] - '0');
        if (at == 3 ? text.data[at] != '.' : digit > 9)
            return false;
        *weight += at == 3 ? 0 : digit * scale;
        scale /= at == 3 ? 1 : 10;
    }
    return *weight <= HTTP_WEIGHT_MAX;
}
