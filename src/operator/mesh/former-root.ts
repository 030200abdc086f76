/** The replaced key of the first root, which certifies every change during the overlap (docs/operate/root.md). */
import type { X509Certificate } from "../../base/encoding/x509/x509.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { overlapFor, plannedOverlap, runningOverlap } from "../../ca/client/roots/ledger-overlap.js";
import { ifRunning } from "../../ca/core/roots/overlap.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { RootAuthority } from "./root-ca.js";
import { readCertifiedState } from "./root-state.js";
import { keepingSignatures } from "./kept-signatures.js";

export interface OverlapChoice {
  /** Lets a change proceed even if it ends the root's overlap early. */
  readonly endOverlap?: boolean | undefined;
}

/**
 * Has the replaced key certify the content of a new cross-certificate, if the overlap needs that.
 * @returns undefined if it does not, or if the founder lets it end
 * @throws SwarmkeepError `overlap-would-end`
 */
export async function certifyByFormerRoot(
  ledger: MeshLedger,
  root: RootAuthority,
  cross: X509Certificate,
  { endOverlap = false }: OverlapChoice,
  certify: (former: RootAuthority) => Promise<Uint8Array>,
): Promise<Uint8Array | undefined> {
  const { projection } = await readCertifiedState(ledger);
  const planned = ifRunning(plannedOverlap(projection), projection.time);
  if (planned === undefined || overlapFor(projection, cross) !== undefined) return undefined;
  try {
    return await certify(keepingSignatures(await root.openOther(planned.root.encoded), root.folder));
  } catch (cause) {
    if (!(cause instanceof SwarmkeepError)) throw cause;
    if (endOverlap || runningOverlap(projection, projection.time) === undefined) return undefined;
    throw new SwarmkeepError(
      `the previous root has to certify this change too, or its overlap ends now instead of at ${when(planned.until)}: ${cause.message}`,
      {
        kind: "refused",
        code: "overlap-would-end",
        advice: `${cause.advice} If the previous key is lost, give all TLS software the new root, and add --end-overlap to \`mesh certify\` or \`mesh names\`.`,
        details: { ...cause.details, until: planned.until },
        cause,
      },
    );
  }
}

/**
 * Checks that another replacement may be proposed: only the last replaced root has an overlap.
 * @returns a sentence for the proposal if it comes before the planned end of an overlap
 * @throws SwarmkeepError `overlap-would-end`
 */
export async function expectOverlapMayEnd(
  ledger: MeshLedger,
  { endOverlap = false }: OverlapChoice,
): Promise<string[]> {
  const { projection } = await readCertifiedState(ledger);
  // The planned end counts, since the P-256 root's overlap continues even if the first root's has ended early.
  const until = ifRunning(plannedOverlap(projection), projection.time)?.until;
  if (until === undefined) return [];
  if (endOverlap) return [`This ends the overlap of the last replacement, which would last until ${when(until)}.`];
  throw new SwarmkeepError(`another replacement would end the overlap with the previous root before ${when(until)}`, {
    kind: "refused",
    code: "overlap-would-end",
    advice: "Wait until then. Or give all TLS software the current root, and add --end-overlap.",
    details: { until },
  });
}
