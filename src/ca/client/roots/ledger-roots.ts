/**
 * The root certificates on the ledger. The contract parses no certificate, so a thief of the root key can
 * publish any bytes. Invalid certificates are skipped instead of causing an error, which would also block the commands
 * that replace the stolen key.
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { blsPublicKey } from "../../../ledger/points.js";
import type { MeshIdentity, Projection } from "../../../ledger/projection.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { domainSeparator } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { type RootStep, lastOfEachKey, verifyRootStep } from "../../core/roots/root-steps.js";

export type RootedMesh = MeshIdentity["mesh"];

export interface LedgerRoots {
  readonly steps: readonly RootStep[];
  /** All root certificates, starting with the mesh's original root. */
  readonly certificates: readonly X509Certificate[];
  readonly current: X509Certificate;
  /**
   * The last certificate of each replaced key. Root keys are numbered from 0, so the length is the current key's
   * number.
   */
  readonly replaced: readonly X509Certificate[];
  /** End of the last replacement's overlap, in seconds since 1970; 0 if the key was stolen, or none was replaced. */
  readonly overlapUntil: number;
  /**
   * The number of the ledger's changes, valid or not, without the renewals that have not begun. It rises whenever `steps`
   * changes, whereas the number of steps can fall: a renewal that begins voids later ones that end before it.
   */
  readonly changes: number;
  /** Describes the newest change if it was skipped; empty otherwise. */
  readonly leftOut: readonly string[];
}

/**
 * Caches by list identity, which is safe because the projection replaces a list whenever it changes. A result depends
 * on the time only by the renewals that have begun: it is valid from `from` and before `until`.
 */
const verifiedRoots = new WeakMap<object, { readonly roots: LedgerRoots; from: number; until: number }>();

/** Returns the EIP-712 domain separator of the mesh's first anchor. */
export function lastingSeparator({ chainId, meshId, anchor }: RootedMesh): Uint8Array {
  return domainSeparator({ chainId, meshId, verifyingContract: fromHex0x(anchor) });
}

/**
 * Verifies the ledger's root changes, starting at the mesh file's root, so that an RPC endpoint cannot invent a root.
 */
export function rootsOf(
  { rootChanges, time }: Pick<Projection, "rootChanges" | "time">,
  mesh: RootedMesh,
): LedgerRoots {
  const known = verifiedRoots.get(rootChanges);
  if (known !== undefined && known.from <= time && time < known.until) return known.roots;
  const [steps, certificates] = [[] as RootStep[], [decodeX509Certificate(mesh.rootCertificate, "root")]];
  const span = { from: -Infinity, until: Infinity };
  const hasBegun = (root: X509Certificate, previous: X509Certificate): boolean => {
    if (root.notBefore <= previous.notBefore) return true;
    // An external CA dates a renewal by its own clock.
    const begins = root.notBefore - CLOCK_SKEW_SECONDS;
    if (begins <= time) span.from = Math.max(span.from, begins);
    else span.until = Math.min(span.until, begins);
    return begins <= time;
  };
  let [overlapUntil, changes] = [0, 0];
  let leftOut: string[] = [];
  for (const change of rootChanges) {
    const link = "isSpare" in change ? change : undefined;
    const signature = link === undefined ? null : fromHex0x(link.r + link.s.slice(2));
    const step = { certificate: fromHex0x(change.certificate), isSpare: link?.isSpare ?? false, signature };
    const previous = certificates.at(-1) as X509Certificate;
    const renewal = link === undefined ? ifValid(() => decodeX509Certificate(step.certificate, "root")) : undefined;
    if (renewal !== undefined && !hasBegun(renewal, previous)) {
      leftOut = [`a new root certificate is not valid before ${when(renewal.notBefore)}`];
      continue;
    }
    changes++;
    const root = ifValid(() => verifyRootStep(step, certificates, lastingSeparator(mesh), nativeSignatures));
    if (root === undefined || (link === undefined && previous.signsCrls && !root.signsCrls)) {
      leftOut = [`a new root certificate ${root ? "may not sign CRLs" : "does not continue the previous one"}`];
      continue;
    }
    if (link !== undefined) overlapUntil = Math.min(Number(link.overlapUntil), previous.notAfter);
    steps.push(step);
    certificates.push(root);
    leftOut = [];
  }
  const replaced = lastOfEachKey(certificates).slice(0, -1);
  const current = certificates.at(-1) as X509Certificate;
  const roots = { steps, certificates, current, replaced, overlapUntil, changes, leftOut };
  verifiedRoots.set(rootChanges, { roots, ...span });
  return roots;
}

/** Returns undefined if the projection has no events of that generation's committees. */
export function groupKeysOf(projection: Projection, generation: number) {
  const office = projection.generation(BigInt(generation));
  return office && { bls: blsPublicKey(office.blsKey), ed25519: fromHex0x(office.edKey) };
}

/** Returns undefined if `read` refuses its input. */
export function ifValid<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}
