/**
 * Decides between two cross-certificates of the same group keys (docs/protocol/agent.md, section 5). Only the root key
 * signs their CRL address, names and dates, so `nextBundle` cannot tell the one on the ledger from a thief's. A device
 * with the wrong one builds X.509 certificates that the members do not sign.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type Quorum, agreedByMoreThan } from "../../base/statements/quorum.js";
import { decodeBundle, encodeBundle, newestFactsIn, rootsIn } from "../../ca/core/bundle.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import type { TrustedBundle } from "../../ca/core/next-bundle.js";
import { WHOLE_BUNDLE } from "../../ca/core/paths.js";
import { GatherError } from "../../committee/core/gather.js";
import { isSameKeys } from "../../committee/core/succession.js";
import { MAXIMUM_BUNDLE_BYTES } from "../certificates/introductions.js";
import type { Servers } from "./public-data.js";

const crossOf = (bundle: Uint8Array): Uint8Array => decodeBundle(bundle).crossCertificates.at(-1) as Uint8Array;
const rootOf = (bundle: Uint8Array): Uint8Array => rootsIn(bundle).at(-1)?.encoded as Uint8Array;

/**
 * Whether `offered` has another certificate of the trusted keys than `last`, under the same root. Verifies nothing.
 * @throws Refusal `malformed`, `wrong-kind`
 */
export function hasRivalCertificate(offered: Uint8Array, { bundle, trust }: TrustedBundle): boolean {
  if (equalBytes(crossOf(offered), crossOf(bundle)) || !equalBytes(rootOf(offered), rootOf(bundle))) return false;
  return [offered, bundle]
    .map(newestFactsIn)
    .every(({ generation, keys }) => generation === trust.generation && isSameKeys(keys, trust.keys));
}

/** Returns `bundle` with the last cross-certificate of `source`. */
export function withCertificateOf(source: Uint8Array, bundle: Uint8Array): Uint8Array {
  const parts = decodeBundle(bundle);
  return encodeBundle({ ...parts, crossCertificates: [...parts.crossCertificates.slice(0, -1), crossOf(source)] });
}

/**
 * Returns an unverified bundle whose last cross-certificate f + 1 members serve; undefined if too few agree.
 * @throws the signal's reason
 */
export async function bundleOfMembers(
  mesh: Pick<Servers, "ask" | "request"> & { readonly quorum: Quorum },
  signal: AbortSignal | undefined,
): Promise<Uint8Array | undefined> {
  const { f } = mesh.quorum;
  const answers: { readonly bundle: Uint8Array; readonly cross: string }[] = [];
  const agreed = (): Uint8Array | undefined => agreedByMoreThan(f, answers, ({ cross }) => cross)[0]?.bundle;
  const ask = async (member: CommitteeMember, stop: AbortSignal): Promise<void> => {
    const request = { method: "GET", path: WHOLE_BUNDLE, maximumAnswerBytes: MAXIMUM_BUNDLE_BYTES } as const;
    const { body } = await mesh.request(member, { ...request, signal: stop });
    answers.push({ bundle: body, cross: bytesToHex(crossOf(body)) });
  };
  const error = new Refusal("wrong-mesh", "the members serve different cross-certificates");
  try {
    await mesh.ask(f + 1, ask, {
      signal,
      // Giving up one member makes `gather` ask the next. Its answer stays, since it may be an honest one.
      findInvalid: (parts) => (agreed() ? [] : parts.slice(0, 1).map(({ member }) => ({ member, error }))),
    });
  } catch (failure) {
    if (!(failure instanceof GatherError)) throw failure;
  }
  return agreed();
}
