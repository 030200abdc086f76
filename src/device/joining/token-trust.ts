/** Brings a device's trust up to the pins of a join token, and never back. */
import { sha256 } from "@noble/hashes/sha2.js";

import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { readMeshFacts } from "../../base/encoding/x509/x509-root.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import type { JoinToken } from "../../ca/client/provisioning/join-token.js";
import { type MeshTrust, decodeBundle } from "../../ca/core/bundle.js";
import { nextBundle } from "../../ca/core/next-bundle.js";
import { type GenerationTrust, isSameKeys } from "../../committee/core/succession.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import { noBundleFound, untilAdmitted } from "../mesh/shared-address.js";

type Pins = JoinToken["provisioning"];

/**
 * Fetches a bundle that has the token's group keys or later ones. Keys that do not follow from the trusted ones are
 * taken as a recovery, which the owner confirms by giving the token.
 * @returns the fingerprint of that recovery, if there was one
 * @throws SwarmkeepError `no-bundle-found`, `join-token-foreign`, `join-token-outdated`
 */
export async function followToken(
  context: IssuanceContext,
  pins: Pins,
  signal?: AbortSignal,
): Promise<Uint8Array | undefined> {
  const { mesh, store, checks } = context;
  const isBehind = (): boolean => mesh.hasTrust && lacksKeys(mesh.trust, pins.groupKeys);
  const problems: unknown[] = [];
  let [recovered, isFound] = [undefined as Uint8Array | undefined, false];
  const judge = async (offered: Uint8Array, take: (bundle: Uint8Array) => Promise<boolean>): Promise<boolean> => {
    try {
      const last = await store.bundle();
      const fingerprint = isBehind() ? recoveryIn(offered, last, pins, checks) : undefined;
      const isTaken = await (fingerprint === undefined ? take(offered) : mesh.adopt(offered, fingerprint));
      [recovered, isFound] = [recovered ?? fingerprint, true];
      return isTaken;
    } catch (error) {
      problems.push(error);
      throw error;
    }
  };
  await untilAdmitted(() => mesh.offerBundles(judge, pins.validators, signal), context, signal).catch(
    (error: unknown) => {
      signal?.throwIfAborted();
      throw mismatchIn(problems) ?? error;
    },
  );
  if (isFound && !isBehind()) return recovered;
  // The stored committee may be a thief's, so the device must not enrol there.
  throw mismatchIn(problems) ?? noBundleFound(problems.length > 0 ? problems : ["none has answered"]);
}

/**
 * Whether a device has not reached the token's keys, or has left the ledger's history before them. A device that is
 * beyond them stays there: the token may be old, and its keys stolen since.
 */
function lacksKeys(trust: MeshTrust, { generation, keys, former }: GenerationTrust): boolean {
  const same = trust.generations.find((one) => one.generation === generation);
  if (same === undefined) return trust.generation < generation;
  // A thief of the previous keys can sign a succession to recovered ones, which would keep the stolen ones valid.
  const keepsStolen = trust.generation === generation && trust.former !== undefined && former === undefined;
  return keepsStolen || !isSameKeys(same.keys, keys);
}

/** Returns the certificate's fingerprint if the step to a bundle needs a confirmation. @throws Refusal as `nextBundle` */
function recoveryIn(
  offered: Uint8Array,
  last: Uint8Array | undefined,
  token: Pins,
  checks: SignatureChecks,
): Uint8Array | undefined {
  const pins = { ...token, now: "unknown" } as const;
  // After this check, all generations from the token's on follow from its keys.
  nextBundle(undefined, offered, pins, checks);
  try {
    if (!lacksKeys(nextBundle(last, offered, pins, checks).trust, token.groupKeys)) return undefined;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
  }
  const { generation } = token.groupKeys;
  const cross = decodeBundle(offered).crossCertificates.find(
    (one) => readMeshFacts(decodeX509Certificate(one, "crossCertificate"), "crossCertificate").generation >= generation,
  );
  if (cross !== undefined) return sha256(cross);
  throw new Refusal("generation-unknown", `the root has not certified the group keys of generation ${generation} yet`);
}

/** Explains why all servers that have answered were refused, if the token can be the cause. */
function mismatchIn(problems: readonly unknown[]): SwarmkeepError | undefined {
  const isOther = (one: unknown): one is Refusal => one instanceof Refusal && one.code === "wrong-mesh";
  if (problems.length === 0 || !problems.every(isOther)) return undefined;
  if (problems.every(({ field }) => field === "bundle.root")) {
    return refused(
      "join-token-foreign",
      "the join token belongs to another mesh than the validators that have answered",
      "Request a token of this mesh, or give a validator of the token's mesh with --validator.",
    );
  }
  return refused(
    "join-token-outdated",
    "the validators' group keys do not follow from those in the join token",
    "If the mesh was recovered, request a new token (`swarmkeep fleet add --reissue`). Otherwise inform the founder: a key may be stolen.",
  );
}
