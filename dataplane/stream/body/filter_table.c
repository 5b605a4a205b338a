// The filters of FILTER_LIST. The table is in this module because some filters are.
#include "dataplane/stream/body/filters.h"

#define FILTER_ADDRESS(name) &filter_##name,
const struct filter *const filter_table[FILTER_COUNT] = {FILTER_LIST(FILTER_ADDRESS)};
