// The status page's modules that need no browser.
import assert from "node:assert/strict";
import test from "node:test";

import { Age } from "../../../../controlplane/web/page/age.js";
import { allowTables, getTable, NO_DATA_PLANE } from "../../../../controlplane/web/page/api.js";
import { diff, hunks } from "../../../../controlplane/web/page/diff.js";
import * as format from "../../../../controlplane/web/page/format.js";
import { percentile, rate, secondsBetween } from "../../../../controlplane/web/page/rates.js";

test("figures grow old without any error", () => {
  const age = new Age();
  const at = (nowMs) => [age.isCurrent(nowMs), age.isOverdue(nowMs)];
  assert.deepEqual(at(0), [false, false]);
  age.settle(1000);
  assert.deepEqual(at(5999), [true, false]);
  assert.deepEqual(at(999), [false, false]); // the clock was set back
  assert.deepEqual(at(60000), [false, false]); // a hidden tab has asked for nothing
  age.ask(60000);
  age.ask(62000);
  assert.deepEqual([at(62999), at(63000)], [[false, false], [false, true]]);
  age.settle(64000);
  assert.deepEqual(at(64000), [true, false]);
  age.settle(65000, new Error());
  assert.deepEqual([at(65000), age.receivedMs], [[false, false], 64000]);
});

test("requests for a stuck data plane take two connections, and can be cancelled", async () => {
  let waiting = 0;
  globalThis.sessionStorage = { getItem: () => null };
  globalThis.fetch = (_, { signal }) => new Promise((_, reject) => {
    signal.throwIfAborted();
    waiting++;
    signal.onabort = reject;
  });
  const pages = Array.from({ length: 9 }, () => getTable("routes", {}).catch((error) => error));
  await new Promise(globalThis.setImmediate);
  allowTables(false);
  assert.deepEqual(await Promise.all(pages), Array(9).fill(NO_DATA_PLANE));
  await assert.rejects(getTable("routes", {}), NO_DATA_PLANE);
  assert.equal(waiting, 2);
  allowTables(true);
  globalThis.fetch = async () => ({ ok: true, json: async () => "rows" });
  assert.equal(await getTable("routes", {}), "rows");
});

test("a restart or a lowered counter gives no rate", () => {
  const first = { run: "a", sampled_ms: 1000 };
  assert.equal(rate(10, 30, secondsBetween(first, { run: "a", sampled_ms: 3000 })), 10);
  assert.equal(rate(10, 30, secondsBetween(first, { run: "b", sampled_ms: 3000 })), null);
  assert.equal(rate(10, 30, secondsBetween(first, first)), null);
  assert.equal(rate(10, 30, secondsBetween(undefined, first)), null);
  assert.equal(rate(30, 10, 2), null);
  assert.equal(rate(undefined, 10, 2), null);
});

test("percentiles cover only the interval", () => {
  const before = [[10, 20, 1000]];
  const after = [[10, 20, 1090], [100, 200, 10]];
  assert.equal(percentile(before, after, 0.45), 15);
  assert.equal(percentile(before, after, 0.95), 150);
  assert.equal(percentile(after, after, 0.5), null);
  assert.equal(percentile(after, [[10, 20, 5000]], 0.5), null);
});

test("numbers have three digits and a unit", () => {
  assert.deepEqual([0, 0.5, 999.4, 999.6, 1234567, null].map(format.count),
    ["0", "0.5", "999", "1 k", "1.23 M", "–"]);
  assert.equal(format.address({ address: "fd00::1", port: 80 }), "[fd00::1]:80");
});

function longestCommon(a, b) {
  let row = Array(b.length + 1).fill(0);
  for (const line of a) {
    const next = [0];
    b.forEach((other, i) => next.push(line === other ? row[i] + 1 : Math.max(row[i + 1], next[i])));
    row = next;
  }
  return row[b.length];
}

function checkedDiff(a, b) {
  const lines = diff(a.join("\n"), b.join("\n"));
  assert.deepEqual(lines.filter(({ sign }) => sign !== "+").map(({ text }) => text), a);
  assert.deepEqual(lines.filter(({ sign }) => sign !== "-").map(({ text }) => text), b);
  return lines;
}

test("a diff yields both texts and is minimal", () => {
  let seed = 1;
  const random = (limit) => (seed = (seed * 48271) % 2147483647) % limit;
  const text = () => Array.from({ length: random(12) }, () => "abcd"[random(4)]);
  for (let round = 0; round < 2000; round++) {
    const [a, b] = [text(), text()];
    assert.equal(checkedDiff(a, b).filter(({ sign }) => sign === " ").length, longestCommon(a, b));
  }
});

test("large texts", () => {
  const a = Array.from({ length: 20000 }, (_, i) => `line ${i}`);
  const few = a.map((line, i) => (i % 10000 === 50 ? "changed" : line));
  assert.equal(hunks(checkedDiff(a, few), 1).map((line) => line?.sign ?? "…").join(""),
    "… -+ … -+ …");
  checkedDiff(a, a.map((line) => `other ${line}`));
});
