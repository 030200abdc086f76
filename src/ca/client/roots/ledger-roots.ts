/**
 * The roots and cross-certificates on the ledger. The contract parses no certificate, so a thief of the root key can
 * publish any bytes. Invalid certificates are skipped instead of causing an error, which would also block the commands
 * that replace the stolen key.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { verifyCrossCertificate } from "../../../base/encoding/x509/x509-root.js";
import { blsPublicKey } from "../../../ledger/points.js";
import type { Projection } from "../../../ledger/projection.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import type { MeshFile } from "../../../base/runtime/mesh-file.js";
import { domainSeparator } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { isSameKeys } from "../../../committee/core/succession.js";
import { trustFrom } from "../../core/bundle.js";
import { type RootStep, lastOfEachKey, verifyRootStep } from "../../core/roots/root-steps.js";
import { permittedHosts } from "../../core/x509/x509-authority.js";

export type RootedMesh = Pick<MeshFile, "meshId" | "chainId" | "anchor" | "rootCertificate">;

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
}

/** Caches keyed by list identity, which is safe because the projection replaces a list whenever it changes. */
const verifiedRoots = new WeakMap<object, LedgerRoots>();
const verifiedCrosses = new WeakMap<object, WeakMap<X509Certificate, X509Certificate | undefined>>();

/** Returns the EIP-712 domain separator of the mesh's first anchor. */
export function lastingSeparator({ chainId, meshId, anchor }: RootedMesh): Uint8Array {
  return domainSeparator({ chainId, meshId, verifyingContract: fromHex0x(anchor) });
}

/**
 * Verifies the ledger's root changes, starting at the mesh file's root, so that an RPC endpoint cannot invent a root.
 */
export function rootsOf({ rootChanges }: Pick<Projection, "rootChanges">, mesh: RootedMesh): LedgerRoots {
  const known = verifiedRoots.get(rootChanges);
  if (known !== undefined) return known;
  const [steps, certificates] = [[] as RootStep[], [decodeX509Certificate(mesh.rootCertificate, "root")]];
  let overlapUntil = 0;
  for (const change of rootChanges) {
    const link = "isSpare" in change ? change : undefined;
    const signature = link === undefined ? null : fromHex0x(link.r + link.s.slice(2));
    const step = { certificate: fromHex0x(change.certificate), isSpare: link?.isSpare ?? false, signature };
    const root = ifValid(() => verifyRootStep(step, certificates, lastingSeparator(mesh), nativeSignatures));
    if (root === undefined) continue;
    if (link !== undefined) overlapUntil = Math.min(Number(link.overlapUntil), certificates.at(-1)?.notAfter ?? 0);
    steps.push(step);
    certificates.push(root);
  }
  const replaced = lastOfEachKey(certificates).slice(0, -1);
  const roots = { steps, certificates, current: certificates.at(-1) as X509Certificate, replaced, overlapUntil };
  verifiedRoots.set(rootChanges, roots);
  return roots;
}

/** Returns the newest valid cross-certificate by a root's key for each generation, the oldest generation first. */
export function crossCertificatesBy(
  projection: Projection,
  mesh: RootedMesh,
  root: X509Certificate,
): Map<number, X509Certificate> {
  const found = new Map<number, X509Certificate>();
  for (const [generation, posted] of [...projection.certifications].toSorted(([a], [b]) => Number(a - b))) {
    const isValid = (hex: string): boolean => {
      const facts = verifyCrossCertificate(fromHex0x(hex), root, nativeSignatures);
      permittedHosts(fromHex0x(hex));
      const isOfMesh = equalBytes(trustFrom(facts).externalAad, lastingSeparator(mesh));
      const keys = groupKeysOf(projection, facts.generation) ?? facts.keys;
      return isOfMesh && BigInt(facts.generation) === generation && isSameKeys(facts.keys, keys);
    };
    const byRoot = verifiedCrosses.get(posted) ?? new WeakMap<X509Certificate, X509Certificate | undefined>();
    verifiedCrosses.set(posted, byRoot);
    if (!byRoot.has(root)) {
      const newest = posted.findLast((hex) => ifValid(() => isValid(hex)));
      byRoot.set(root, newest === undefined ? undefined : decodeX509Certificate(fromHex0x(newest), "crossCertificate"));
    }
    const cross = byRoot.get(root);
    if (cross !== undefined) found.set(Number(generation), cross);
  }
  return found;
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
