/**
 * Decides which cross-certificates on the ledger are in service (docs/protocol/root.md, section 5). The contract parses
 * none, so a thief of the root key can publish any bytes. Validators and commands read them only through this file.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { type MeshFacts, verifyCrossCertificate } from "../../../base/encoding/x509/x509-root.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { when } from "../../../base/statements/time.js";
import { isSameKeys } from "../../../committee/core/succession.js";
import type { MeshIdentity, Projection } from "../../../ledger/projection.js";
import { hasCrossProfile } from "../../core/roots/cross-profile.js";
import { hasSameKey, lastOfEachKey } from "../../core/roots/root-steps.js";
import { permittedHosts } from "../../core/x509/x509-authority.js";
import { type LedgerRoots, groupKeysOf, ifValid, rootsOf } from "./ledger-roots.js";

interface Signed {
  readonly certificate: X509Certificate;
  readonly facts: MeshFacts;
  /** The last certificate of the root key that signed. */
  readonly root: X509Certificate;
  readonly hasProfile: boolean;
}

interface Verdicts {
  /** The certificates in service, by ascending generation and then by root key. */
  readonly inService: readonly Signed[];
  readonly leftOut: readonly string[];
}

/** Signature checks by certificate in hex. They stay valid until the roots change. */
const checked = new WeakMap<LedgerRoots, Map<string, Signed | undefined>>();
/** The last verdicts, which every request needs, with all that they depend on. */
const judged = new WeakMap<Projection, { readonly inputs: readonly unknown[]; readonly verdicts: Verdicts }>();

/** Returns the cross-certificate in service for each generation that a root's key has certified, the oldest first. */
export function crossCertificatesBy(projection: Projection, root: X509Certificate): Map<number, X509Certificate> {
  const own = verdictsOf(projection).inService.filter((one) => hasSameKey(one.root, root));
  return new Map(own.map(({ facts, certificate }) => [facts.generation, certificate]));
}

/**
 * Returns the cross-certificate in service by the latest root key that has certified a generation.
 * @param generation by default the newest that is certified
 */
export function crossCertificateOf(projection: Projection, generation?: number): X509Certificate | undefined {
  const { inService } = verdictsOf(projection);
  return inService.findLast(({ facts }) => generation === undefined || facts.generation === generation)?.certificate;
}

/** Describes the certificates that are left out, unless the root has replaced them since. */
export function leftOutCertificates(projection: Projection): readonly string[] {
  return verdictsOf(projection).leftOut;
}

function verdictsOf(projection: Projection): Verdicts {
  const { identity, time, office, certifications } = projection;
  if (identity === undefined) return { inService: [], leftOut: [] };
  const roots = rootsOf(projection, identity.mesh);
  const inputs = [identity, roots, time, office, ...certifications.values()];
  const known = judged.get(projection);
  if (known?.inputs.length === inputs.length && inputs.every((one, i) => one === known.inputs[i]))
    return known.verdicts;
  const verdicts = judge(projection, identity, roots);
  judged.set(projection, { inputs, verdicts });
  return verdicts;
}

function judge(projection: Projection, identity: MeshIdentity, roots: LedgerRoots): Verdicts {
  const [inService, leftOut] = [[] as Signed[], [...roots.leftOut]];
  const generations = [...projection.certifications].toSorted(([a], [b]) => Number(a - b));
  for (const [number, posted] of generations) {
    const generation = Number(number);
    const byRoot = new Map<X509Certificate, Signed>();
    let problems: string[] = [];
    for (const hex of posted) {
      const signed = signedBy(roots, hex);
      const earlier = inService.filter(({ root }) => root === signed?.root);
      const problem =
        signed === undefined
          ? "is not a cross-certificate by a root key of the mesh"
          : (factProblem(signed, generation, projection, identity) ??
            dateProblem(signed, byRoot.get(signed.root), earlier, roots, projection.time));
      if (signed !== undefined && problem === undefined) {
        byRoot.set(signed.root, signed);
        problems = [];
      } else if (signed?.root === roots.current || number === generations.at(-1)?.[0]) {
        // An earlier generation is not certified again, so only the replacement of the root ends its report.
        problems.push(`a certificate for the group keys of generation ${generation} ${problem}`);
      }
    }
    inService.push(...lastOfEachKey(roots.certificates).flatMap((root) => byRoot.get(root) ?? []));
    leftOut.push(...problems.slice(-1));
  }
  return { inService, leftOut };
}

function signedBy(roots: LedgerRoots, hex: string): Signed | undefined {
  const known = checked.get(roots) ?? new Map<string, Signed | undefined>();
  checked.set(roots, known);
  const under = (root: X509Certificate): Signed => {
    const encoded = fromHex0x(hex);
    const facts = verifyCrossCertificate(encoded, root, nativeSignatures);
    const certificate = decodeX509Certificate(encoded, "crossCertificate");
    permittedHosts(encoded);
    return { certificate, facts, root, hasProfile: hasCrossProfile(certificate, root, facts.meshId) };
  };
  if (!known.has(hex))
    known.set(hex, lastOfEachKey(roots.certificates).flatMap((root) => ifValid(() => under(root)) ?? [])[0]);
  return known.get(hex);
}

function factProblem(
  { facts, hasProfile }: Signed,
  generation: number,
  projection: Projection,
  { mesh, addresses }: MeshIdentity,
): string | undefined {
  // The type requires a comparison for each fact. The ledger has no address of the CRL to compare.
  const isTrue: Record<Exclude<keyof MeshFacts, "crlUrl">, boolean> = {
    generation: facts.generation === generation,
    keys: isSameKeys(facts.keys, groupKeysOf(projection, generation) ?? facts.keys),
    meshId: equalBytes(facts.meshId, mesh.meshId),
    chainId: facts.chainId === mesh.chainId,
    anchor: equalBytes(facts.anchor, fromHex0x(mesh.anchor)),
    registry: equalBytes(facts.registry, fromHex0x(addresses.registry)),
    revocationList: equalBytes(facts.revocationList, fromHex0x(addresses.revocations)),
  };
  const wrong = Object.entries(isTrue).find(([, is]) => !is)?.[0];
  if (wrong !== undefined) return `differs from the ledger in the field ${wrong}`;
  return hasProfile ? undefined : "has other extensions or name constraints than a mesh needs";
}

/**
 * @param previous the certificate that it would replace
 * @param earlier the same root key's certificates for earlier generations
 */
function dateProblem(
  { certificate: { notBefore, notAfter }, root }: Signed,
  previous: Signed | undefined,
  earlier: readonly Signed[],
  { certificates }: LedgerRoots,
  time: number,
): string | undefined {
  if (notBefore > time) return `is not valid before ${when(notBefore)}`;
  // Any end within the key's renewals counts, since a later renewal can void the one with which a certificate ends.
  const first = certificates.find((one) => hasSameKey(one, root)) as X509Certificate;
  const endsWithRoot = first.notAfter <= notAfter && notAfter <= root.notAfter;
  // Earlier releases took the end from the founder's copy of the root, which an external CA may have renewed. That
  // must not leave a generation without a certificate.
  const isOnlyOne = previous === undefined && notAfter > root.notAfter;
  const isShortened = notAfter < Math.min(previous?.certificate.notAfter ?? 0, root.notAfter);
  if (isShortened || !(endsWithRoot || isOnlyOne)) return `ends at ${when(notAfter)}, and not with the root`;
  // The certificate of an expired root stays in service, so that the mesh can run until the root is renewed.
  const isOutlived = notAfter < time && earlier.some(({ certificate }) => certificate.notAfter >= time);
  return isOutlived ? `expired at ${when(notAfter)}` : undefined;
}
