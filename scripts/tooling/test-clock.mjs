// Shifts the date for processes of tests. libfaketime does this in the C library, so it also reaches TLS, anvil and all
// descendants. Timers and the times of files stay as they are.
import { spawnSync } from "node:child_process";

/** Debian's place for the library. The dynamic linker replaces `$LIB`. */
const LIBRARY = "/usr/$LIB/faketime/libfaketimeMT.so.1";
const DAY_SECONDS = 86_400;

/** Returns the variables for a process whose clock is ahead of this one's, or behind it for negative seconds. */
export function shiftedClock(seconds) {
  const offset = Math.round(Number(process.env.FAKETIME ?? 0) + seconds);
  return {
    LD_PRELOAD: LIBRARY,
    FAKETIME: offset < 0 ? `${offset}` : `+${offset}`,
    FAKETIME_DONT_FAKE_MONOTONIC: "1",
    // With this workaround for old C libraries, each timed wait of a thread would be a busy loop.
    FAKETIME_FORCE_MONOTONIC_FIX: "0",
  };
}

/** Returns whether the variables have an effect. Without the library, the linker only warns. */
export function canShiftClock() {
  const { stdout } = spawnSync(process.execPath, ["-p", "String(Date.now())"], {
    env: { ...process.env, ...shiftedClock(2 * DAY_SECONDS) },
    encoding: "utf8",
  });
  return Number(stdout) > Date.now() + 1_000 * DAY_SECONDS;
}
