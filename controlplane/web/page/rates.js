// Derives rates and percentiles from two samples of counters. Where the counters were reset in
// between, the result is null, which a chart draws as a gap.

/** @typedef {{run: string, sampled_ms: number}} Stamp */
/** @typedef {[beginUs: number, endUs: number, count: number]} Bucket */

export const INTERVAL_MAX_S = 60;

/**
 * Returns the seconds between two samples, or null if they cannot be compared.
 * @param {Stamp | undefined} before
 * @param {Stamp} after
 */
export function secondsBetween(before, after) {
  if (before?.run !== after.run) return null;
  const seconds = (after.sampled_ms - before.sampled_ms) / 1000;
  return seconds > 0 && seconds <= INTERVAL_MAX_S ? seconds : null;
}

/**
 * A reload that removes a route or a server lowers a sum without a restart.
 * @param {number | undefined} before
 * @param {number | undefined} after
 * @param {number | null} seconds
 */
export function rate(before, after, seconds) {
  if (before === undefined || after === undefined || !seconds || after < before) return null;
  return (after - before) / seconds;
}

/**
 * Returns a percentile, in microseconds, of the durations that were added between two samples.
 * @param {Bucket[] | undefined} before
 * @param {Bucket[] | undefined} after
 * @param {number} share between 0 and 1
 */
export function percentile(before, after, share) {
  if (!before || !after) return null;
  const added = new Map(after.map(([begin, , count]) => [begin, count]));
  for (const [begin, , count] of before) added.set(begin, (added.get(begin) ?? 0) - count);
  const counts = [...added.values()];
  if (counts.some((count) => count < 0)) return null;
  let rank = share * sum(counts);
  for (const [begin, end] of after) {
    const count = added.get(begin) ?? 0;
    if (count > 0 && rank <= count) return begin + ((end - begin) * rank) / count;
    rank -= count;
  }
  return null;
}

/** @param {number[]} values */
export function sum(values) {
  return values.reduce((total, value) => total + value, 0);
}
