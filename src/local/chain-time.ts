/**
 * The clock for the block timestamps of `up`. Timestamps cannot decrease, so a system clock that is briefly ahead would
 * halt the mesh until that date. This clock therefore ignores short-lived forward jumps (docs/operate/deadlines-and-clocks.md).
 */
import { uptime } from "node:os";

import { type Clock, steadySeconds, systemClock } from "../base/runtime/clock.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import { when } from "../base/statements/time.js";

/** A running chain ignores forward clock jumps larger than this, however long they last. */
const LARGE_SECONDS = 7 * 86_400;
/**
 * A smaller jump is accepted after it has lasted this long, because resuming a paused virtual machine looks the same.
 */
const SETTLING_SECONDS = 15;

/**
 * Returns the clock of a chain. It starts at the machine's time, because after a restart a long shutdown cannot be
 * distinguished from a clock jump.
 * @param sinceBoot seconds since the machine started, which include its sleep
 */
export function chainClock(say: (text: string) => void, clock = systemClock, sinceBoot: () => number = uptime): Clock {
  const read = () => ({ time: clock.now() / 1000, steady: steadySeconds(clock), booted: sinceBoot() });
  let believed = read();
  let jump: { readonly since: number; readonly isLarge: boolean } | undefined;
  const now = (): number => {
    const shown = read();
    const expected = believed.time + Math.max(shown.steady - believed.steady, shown.booted - believed.booted);
    const ahead = shown.time - expected;
    if (ahead > CLOCK_SKEW_SECONDS) {
      const isLarge = ahead > LARGE_SECONDS;
      if (jump?.isLarge !== isLarge) {
        jump = { since: shown.steady, isLarge };
        if (isLarge) say(jumpWarning(expected, shown.time));
      }
      if (isLarge || shown.steady - jump.since < SETTLING_SECONDS) return Math.floor(1000 * expected);
    }
    if (jump?.isLarge === true) say("\nThe clock is no longer ahead of the chain.");
    jump = undefined;
    // Keep the last trusted reading while the clock is set back, so that its later correction does not look like a
    // forward jump.
    if (ahead >= -CLOCK_SKEW_SECONDS) believed = shown;
    return Math.round(1000 * shown.time);
  };
  return { now, sleep: (milliseconds, signal) => clock.sleep(milliseconds, signal) };
}

function jumpWarning(from: number, to: number): string {
  return (
    `\nThis machine's clock has jumped from ${when(Math.floor(from))} to ${when(Math.floor(to))}. The chain does not follow it, and nothing is signed meanwhile.\n` +
    "Correct the clock. If the new time is right, stop this command and start it again; the chain cannot go back afterwards."
  );
}
