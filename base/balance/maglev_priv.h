// Inside the balance room: the size of a Maglev table, for its builder and its tests.
#pragma once

#include "base/balance/balance.h"

// Entries of the table in placement 1: a prime, or 0 where no member gets anything new.
uint32_t maglev_legacy_size(const struct balance_member *members, uint32_t count);
