/**
 * Preloaded with `--import`. Sets the clock of a process ahead of the machine's by SKEW seconds, or behind if SKEW is
 * negative. SKEW_FILE names a file with further seconds, which may change while the process runs (mesh-clock.ts).
 */
import { readFileSync, watch } from "node:fs";

const { SKEW = "0", SKEW_FILE } = process.env;
let skipped = 0;
if (SKEW_FILE !== undefined) {
  const read = () => {
    try {
      // The file is empty while it is written.
      skipped = Number(readFileSync(SKEW_FILE, "utf8") || skipped);
    } catch {
      // It was removed with its mesh.
    }
  };
  watch(SKEW_FILE, { persistent: false }, read);
  read();
}
const real = Date.now.bind(Date);
const now = () => real() + 1000 * (Number(SKEW) + skipped);

globalThis.Date = class extends Date {
  constructor(...values) {
    if (values.length === 0) super(now());
    else super(...values);
  }

  static now() {
    return now();
  }
};
