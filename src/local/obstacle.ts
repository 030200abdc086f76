/**
 * Detects clock and expiry problems that prevent issuance. The mesh still starts, so that the user can fix them and use
 * keys in custody.
 */
import { decodeX509Certificate } from "../base/encoding/x509/x509.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import { deadlineOf, describeDeadline, remedyOf } from "../base/statements/deadlines.js";
import { when } from "../base/statements/time.js";

/** Returns the cause and its remedy, if there is one. Times are seconds since 1970. */
export function obstacleAt(now: number, chainTime: number, rootCertificate: Uint8Array): string | undefined {
  if (chainTime > now + CLOCK_SKEW_SECONDS) {
    return (
      `the chain is at ${when(chainTime)}, but this machine's clock shows ${when(now)}: nothing is signed until the clock has reached the chain. ` +
      "Correct the clock. If it is right, the mesh once ran under a wrong one: wait, or go back with `swarmkeep restore FILE --role own-mesh --replace` (docs/operate/deadlines-and-clocks.md)."
    );
  }
  const root = deadlineOf("root", decodeX509Certificate(rootCertificate, "root").notAfter);
  return now < root.ends ? undefined : `${describeDeadline(root, now)}. ${remedyOf(root)}`;
}
