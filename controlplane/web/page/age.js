// The page judges the age of its figures by its own clock, because a daemon that hangs sends no
// error. The caller supplies the time.

const CURRENT_MS = 5000; // more than two polls
const OVERDUE_MS = 3000;

/** When a set of figures last arrived, and what has happened to the requests for newer ones. */
export class Age {
  /** @type {number | undefined} */
  receivedMs;
  /** The time of the oldest unanswered request. @type {number | undefined} */
  askedMs;
  /** The failure of the last request. @type {Error | undefined} */
  error;

  /** @param {number} nowMs */
  ask(nowMs) {
    this.askedMs ??= nowMs;
  }

  /** @param {number} nowMs @param {Error} [error] */
  settle(nowMs, error) {
    this.askedMs = undefined;
    this.error = error;
    if (!error) this.receivedMs = nowMs;
  }

  /** @param {number} nowMs */
  isCurrent(nowMs) {
    const ageMs = nowMs - (this.receivedMs ?? -Infinity);
    return !this.error && ageMs >= 0 && ageMs < CURRENT_MS; // the clock may have been set back
  }

  /** Figures also grow old in a hidden tab, which is no fault of a daemon. @param {number} nowMs */
  isOverdue(nowMs) {
    return !this.isCurrent(nowMs) && nowMs - (this.askedMs ?? nowMs) >= OVERDUE_MS;
  }
}
