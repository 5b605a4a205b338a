// The Lua script that the store runs, atomically, for each exchange. It adds a node's updates to
// the totals of their keys, appends the new totals to a stream, and returns the entries of that
// stream that the node has not read. store_protocol.c has the formats.
//
// Nodes send only durations, in nanoseconds. The script keeps times in microseconds of the store's
// own clock, corrected for steps back. Every key that it writes expires.
#include "dataplane/stream/filter/rate_limit/limiter/store_priv.h"

const char store_script[] =
    "local changes, node = KEYS[1], KEYS[2]\n"
    "local prefix, sequence, cursor, updates = ARGV[1], tonumber(ARGV[2]), ARGV[3], ARGV[4]\n"
    "local restoring, grace, earliest = ARGV[5] == '1', tonumber(ARGV[6]), tonumber(ARGV[7])\n"
    "local min, max, floor = math.min, math.max, math.floor\n"

    // TIME is the wall clock. When it steps back, `offset` makes up for the step.
    "local time, clock = redis.call('TIME'), redis.call('GET', KEYS[3])\n"
    "local offset, latest, horizon = 0, 0, 0\n"
    "if clock then offset, latest, horizon = struct.unpack('>ddd', clock) end\n"
    "local wall = time[1] * 1e6 + time[2]\n"
    "if wall + offset < max(latest, earliest - 1e6) then\n"
    "  offset = max(latest, earliest) - wall\n"
    "end\n"
    "local now = wall + offset\n"

    "local last = tonumber(redis.call('GET', node) or 0)\n"
    "if last < sequence - 1 then return struct.pack('>BBI8B', 1, 0, now, 3) .. '0-0' end\n"
    // A full or read-only store refuses the first write, so nothing is applied in part.
    "redis.call('SET', node, max(sequence, last), 'EX', 600)\n"

    // Each function adds units to a key's total. `high` and `low` are the halves of `detail` in
    // struct limit_usage, and `ends` is the time until which the total matters.
    "local function add_to_bucket(total, own, cost, period, capacity, age)\n"
    // A total from another quota is converted. The faster rate applies since its last change.
    "  if total.low > 0 and (total.low ~= own.low or total.high ~= own.high) then\n"
    "    local since = own.low > total.low and total.written or now\n"
    "    local debt = max(total.ends - since, 0) * total.low / own.low\n"
    "    total.ends = since + min(debt, own.high * period / own.low)\n"
    "  end\n"
    "  total.high, total.low = own.high, own.low\n"
    "  if age <= grace then\n"
    "    total.ends = max(total.ends, now - age) + cost\n"
    "  else\n"
    // Units from an outage count as far as the node still counts them, and leave no debt.
    "    local ends = max(total.ends, now) + min(cost, own.ends - now)\n"
    "    total.ends = max(total.ends, min(ends, now + capacity))\n"
    "  end\n"
    "end\n"
    "local function add_to_window(total, own, units)\n"
    "  if total.ends <= now then total.ends, total.low = own.ends, 0 end\n"
    // The node's own window shows how many of the units are in the current one.
    "  total.low = min(total.low + min(units, own.low), 2e9)\n"
    "end\n"
    // Returns a counter's range, the number of slots and their length, as in sliding_window.c.
    "local function layout(window, period)\n"
    "  local width = max(floor(window.high / 256), 2)\n"
    "  local slots = width == 3 and 12 or floor(40 / width)\n"
    "  return 2^width, slots, period / slots\n"
    "end\n"
    // Appends the live slots of a window to a list, until they have `units`.
    "local function list_slots(list, window, period, units)\n"
    "  local range, _, length = layout(window, period)\n"
    "  local rest, ends = window.high % 256 * 2^32 + window.low, window.ends\n"
    "  while rest > 0 and ends > now and units > 0 do\n"
    "    local count = min(rest % range, units)\n"
    "    if count > 0 then list[#list + 1] = {ends, count} end\n"
    "    rest, ends, units = floor(rest / range), ends - length, units - count\n"
    "  end\n"
    "end\n"
    "local function add_to_slots(total, own, units, period, age)\n"
    "  local list = {}\n"
    "  list_slots(list, total, period, 2^40)\n"
    "  if age > grace then\n"
    "    list_slots(list, own, period, units)\n"
    "  elseif units > 0 and age < period then\n"
    "    list[#list + 1] = {now - age + period, units}\n"
    "  end\n"
    "  local range, slots, length = layout(own, period)\n"
    // The slots keep their boundaries. One microsecond allows for rounding.
    "  local first, newest, counters = list[1] and list[1][1] or 0, 0, 0\n"
    "  for _, slot in ipairs(list) do\n"
    "    slot[1] = floor((slot[1] - first + 1) / length)\n"
    "    newest = max(newest, slot[1])\n"
    "  end\n"
    "  for _, slot in ipairs(list) do\n"
    "    if newest - slot[1] < slots then\n"
    "      local unit = range^(newest - slot[1])\n"
    "      counters = counters + min(slot[2], range - 1 - floor(counters / unit) % range) * unit\n"
    "    end\n"
    "  end\n"
    "  total.ends, total.low = first + newest * length, counters % 2^32\n"
    "  total.high = floor(own.high / 256) * 256 + floor(counters / 2^32)\n"
    "end\n"

    "local totals = {}\n"
    "for at = 1, sequence > last and #updates or 0, 58 do\n"
    "  local tag, period, id_high, id_low, kind, reset, left, high, low, amount, capacity,\n"
    "    age = struct.unpack('>I4I4I4I4BBI8I4I4I8I8I8', updates, at)\n"
    "  local name = prefix .. string.format(':%08x:%d:%08x%08x', tag, period, id_high, id_low)\n"
    "  local own = {ends = now + left / 1e3, high = high, low = low}\n"
    "  local total = {ends = 0, high = 0, low = 0}\n"
    "  local stored = reset == 0 and redis.call('GET', name)\n"
    "  if stored then\n"
    "    total.ends, total.high, total.low = struct.unpack('>dI4I4', stored)\n"
    // Earlier releases write no time, and ignore it.
    "    total.written = #stored >= 24 and struct.unpack('>d', stored, 17) or now\n"
    "  elseif reset == 0 and restoring then\n"
    // The node's own state includes the new units, and all that it has learned from other nodes.
    "    total, amount = {ends = own.ends, high = high, low = low}, 0\n"
    "  end\n"
    "  if kind == 0 then\n"
    "    add_to_bucket(total, own, amount / 1e3, period * 1e6, capacity / 1e3, age / 1e3)\n"
    "  elseif kind == 1 then\n"
    "    add_to_window(total, own, amount)\n"
    "  else\n"
    "    add_to_slots(total, own, amount, period * 1e6, age / 1e3)\n"
    "  end\n"
    "  horizon = max(horizon, total.ends)\n"
    "  local ttl = string.format('%d', (max(total.ends - now, 0) + grace) / 1e3)\n"
    "  local value = struct.pack('>dI4I4d', total.ends, total.high, total.low, now)\n"
    "  redis.call('SET', name, value, 'PX', ttl)\n"
    "  totals[#totals + 1] = string.sub(updates, at, at + 15) ..\n"
    "    struct.pack('>BI8I4I4', reset, min(total.ends, 2^53), total.high, total.low)\n"
    "end\n"
    // The offset outlives every total that depends on it.
    "redis.call('SET', KEYS[3], struct.pack('>ddd', offset, now, horizon), 'EX',\n"
    "  string.format('%d', max(horizon - now, 0) / 1e6 + 600))\n"
    "if #totals > 0 then\n"
    // After a step, an id by the wall clock could be below the cursors if the stream has expired.
    "  local id, entry = string.format('%d-0', now / 1e3), table.concat(totals)\n"
    "  if offset == 0 or redis.pcall('XADD', changes, 'MAXLEN', 1024, id, 'totals', entry).err "
    "then\n"
    "    redis.call('XADD', changes, 'MAXLEN', 1024, '*', 'totals', entry)\n"
    "  end\n"
    "  redis.call('EXPIRE', changes, 600)\n"
    "end\n"

    // The reply is limited by its size, not by its entries. 14 more entries have at most 462,000
    // bytes.
    "local result, size, more = {''}, 0, true\n"
    "while more and size < 500000 do\n"
    "  local entries = redis.call('XRANGE', changes, '(' .. cursor, '+', 'COUNT', 14)\n"
    "  for _, entry in ipairs(entries) do\n"
    "    cursor, result[#result + 1], size = entry[1], entry[2][2], size + #entry[2][2]\n"
    "  end\n"
    "  more = #entries == 14\n"
    "end\n"
    "result[1] = struct.pack('>BBI8B', 0, more and 1 or 0, now, #cursor) .. cursor\n"
    "return table.concat(result)\n";

// The remaining arguments name the key prefix four times.
_Static_assert(sizeof(store_script) + ((size_t)STORE_BATCH_MAX * STORE_UPDATE_SIZE) + 1024 <=
                   BUFFER_LARGE_SIZE,
               "a command fits into one buffer");
