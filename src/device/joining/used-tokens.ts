/** `join.json`: the tokens that a device has used, so that a repeated join changes nothing. */
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type JoinToken, encodeJoinToken } from "../../ca/client/provisioning/join-token.js";
import { damagedFile } from "../store.js";

const FILE = "join.json";
const REMEMBERED = 64;

export interface UsedTokens {
  /** Digests, the newest last. */
  readonly used: readonly string[];
  /** The token of an unfinished join, and the digest of the certificate that the device had then. */
  readonly pending?: { readonly token: string; readonly certificate: string } | undefined;
}

const STORED = v.object({
  used: v.list(v.string(), REMEMBERED),
  pending: v.optional(v.object({ token: v.string(), certificate: v.string() })),
});

export const tokenDigest = (token: JoinToken): string => bytesToHex(sha256(utf8ToBytes(encodeJoinToken(token))));
export const certificateDigest = (certificate: Uint8Array = new Uint8Array()): string =>
  bytesToHex(sha256(certificate));

/**
 * Returns the digests of the used tokens; undefined for a folder that never had one. A pending token counts once the
 * certificate has changed: the join was killed at its end, or `device run` has completed it.
 * @throws SwarmkeepError `device-folder-damaged`
 */
export async function usedTokens(
  folder: string,
  certificate: Uint8Array | undefined,
): Promise<readonly string[] | undefined> {
  const path = join(folder, FILE);
  const content = await readIfPresent(path);
  if (content === undefined) return undefined;
  const { used, pending } = v.readJson(STORED, content, (problem) => damagedFile(path, problem));
  return pending === undefined || pending.certificate === certificateDigest(certificate)
    ? used
    : [...used, pending.token];
}

export function saveUsedTokens(folder: string, { used, pending }: UsedTokens): Promise<void> {
  return writeAtomically(join(folder, FILE), `${JSON.stringify({ used: used.slice(-REMEMBERED), pending })}\n`);
}
