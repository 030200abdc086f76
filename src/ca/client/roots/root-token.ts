/**
 * The key of a root CA in a PKCS#11 token. The PIN is read for each signature, so commands that sign nothing need no
 * PIN.
 */
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Signer } from "../../../base/encoding/cose.js";
import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { normalizeP256Signature } from "../../../base/encoding/public-key-info.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { readPin } from "../../../base/runtime/passphrase.js";
import { type TokenKeyLocation, createTokenSigner, openTokenSigner } from "../../../base/runtime/pkcs11.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { formatTokenFile, parseTokenFile } from "../../../committee/client/token-file.js";

const FILE = "root-token.json";

export interface TokenRoot {
  readonly place: TokenKeyLocation;
  readonly key: DeviceKey;
  readonly sign: Signer;
}

/**
 * Opens the root key in a PKCS#11 token. The mode `create` generates the key first.
 * @throws the errors of the token and of `readPin`
 */
export async function openTokenRoot(place: TokenKeyLocation, mode: "create" | "open"): Promise<TokenRoot> {
  const pin = await readPin();
  if (mode === "create") await createTokenSigner(place, pin, "P-256");
  const signer = await openTokenSigner(place, pin, "P-256");
  signer.close();
  const key: DeviceKey = { type: KEY_TYPE.p256, bytes: p256.Point.fromBytes(signer.publicKey).toBytes(true) };
  return { place, key, sign: signerAt(place, key) };
}

export function rememberTokenRoot(folder: string, { place, key }: TokenRoot): Promise<void> {
  return writeAtomically(join(folder, FILE), formatTokenFile({ place, name: bytesToHex(key.bytes) }));
}

/** Returns the signer of a root whose folder names a token; undefined if it names none. */
export async function readTokenRoot(folder: string, key: DeviceKey): Promise<Signer | undefined> {
  const path = join(folder, FILE);
  const content = await readIfPresent(path, 16_384);
  return content && signerAt(parseTokenFile(content, path).place, key);
}

/** @param mismatch returns the error for a token that has another key under the label */
export function signerAt(place: TokenKeyLocation, key: DeviceKey, mismatch = otherKey): Signer {
  return async (message) => {
    const signer = await openTokenSigner(place, await readPin(), "P-256");
    try {
      const signature = normalizeP256Signature(signer.sign(sha256(message)));
      if (nativeSignatures.verifyP256(key.bytes, message, signature)) return signature;
      throw mismatch(place);
    } finally {
      signer.close();
    }
  };
}

export function otherKey({ token, key }: TokenKeyLocation): SwarmkeepError {
  return new SwarmkeepError(`the key ${key} in the token ${token} is not that of the root certificate`, {
    kind: "usage",
    code: "root-key-differs",
    advice: "Give the label of the root's key, or restore the token from its backup.",
    details: { token, key },
  });
}
