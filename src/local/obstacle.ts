/**
 * Detects problems that prevent issuance or decisions: a wrong clock, an expired root, disabled group keys. The mesh
 * still starts, so that the user can fix them, use keys in custody, and withdraw stakes.
 */
import { decodeX509Certificate } from "../base/encoding/x509/x509.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import { type Deadline, deadlineOf, describeDeadline, remedyOf } from "../base/statements/deadlines.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { when } from "../base/statements/time.js";
import { keyStanding } from "../committee/client/key-standing.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { keysDisabled } from "../committee/core/disabled-keys.js";
import { type RootOwner, openSecondRoot } from "../operator/issuer/second-root.js";

/** Returns the cause and its remedy, if there is one. Times are seconds since 1970. */
export function obstacleAt(now: number, chainTime: number, roots: readonly Deadline[]): string | undefined {
  if (chainTime > now + CLOCK_SKEW_SECONDS) {
    return (
      `the chain is at ${when(chainTime)}, but this machine's clock shows ${when(now)}: nothing is signed until the clock has reached the chain. ` +
      "Correct the clock. If it is right, the mesh once ran under a wrong one: wait, or go back with `swarmkeep restore FILE --role own-mesh --replace` (docs/operate/deadlines-and-clocks.md)."
    );
  }
  const ended = roots.filter(({ ends }) => now >= ends);
  return ended.map((root) => `${describeDeadline(root, now)}. ${remedyOf(root)}`).join(" Also, ") || undefined;
}

/** Returns the deadlines of the roots in the founder's folder. */
export async function deadlinesOfRoots(keeper: RootOwner): Promise<Deadline[]> {
  const roots = [
    ["root", keeper.root],
    ["p256-root", await openSecondRoot(keeper)],
  ] as const;
  return roots.flatMap(([subject, root]) =>
    root ? deadlineOf(subject, decodeX509Certificate(root.certificate, "root").notAfter) : [],
  );
}

/** Refusals whose remedy is a command that needs the running mesh. */
const FOR_THE_FOUNDER = new Set(["overlap-would-end", "issuers-overlap", "p256-root-differs"]);

/** Returns a refusal that awaits the founder's decision, with its remedy. Any other error is thrown again. */
export function obstacleOfRefusal(error: unknown): string {
  if (!(error instanceof SwarmkeepError) || !FOR_THE_FOUNDER.has(error.code)) throw error;
  return `${error.message}. ${error.advice}`;
}

/** Returns why the ledger accepts no decision of the group keys, with the remedy; undefined if it accepts them. */
export async function obstacleOfKeys(ledger: MeshLedger): Promise<string | undefined> {
  const { areStolen, beneficiary } = await keyStanding(ledger);
  if (beneficiary !== undefined) {
    return (
      "the mesh was dissolved, and signs nothing any more. Its chain has to run for `swarmkeep validator exit` and `withdraw`. " +
      "`swarmkeep up --fresh` creates a new mesh."
    );
  }
  const { message, advice } = keysDisabled();
  return areStolen ? `${message}. ${advice}` : undefined;
}
