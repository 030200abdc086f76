/** The signature by which a master shows that a device root is its own (docs/protocol/shards.md, section 11). */
import { type KeyObject, sign } from "node:crypto";

import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { sha256, u64, wipe } from "../../base/runtime/kdf.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { TAG } from "../../base/statements/tags.js";
import { MASTER_KEY_LENGTH } from "../core/master-approval.js";
import { type KeySource, type ShardContext, deviceRoot } from "./derivation.js";
import { oneTimeKey } from "./one-time-keys.js";

/** A master with the Ed25519 key that is derived from it. */
export interface SigningMaster {
  readonly source: KeySource;
  readonly publicKey: Uint8Array;
  readonly privateKey: KeyObject;
}

export async function signingMaster(source: KeySource): Promise<SigningMaster> {
  const seed = await source.mac(Buffer.from(TAG.rootSignature));
  const { publicKey, privateKey } = oneTimeKey(seed, 0, KEY_TYPE.ed25519);
  wipe(seed);
  return { source, publicKey, privateKey };
}

export function rootSignatureId({ meshId, device, version }: ShardContext): Uint8Array {
  return sha256(TAG.rootSignature, meshId, u64(device), u64(version));
}

function messageOf(root: Uint8Array, { meshId, device, version }: ShardContext): Uint8Array {
  return sha256(TAG.rootSignature, meshId, u64(device), u64(version), root);
}

/** Returns the master's public key, followed by its signature on the device's root. */
export async function signRoot(master: SigningMaster, context: ShardContext): Promise<Uint8Array> {
  const root = await deviceRoot(master.source, context.meshId, context.device);
  const message = messageOf(root, context);
  wipe(root);
  return Buffer.concat([master.publicKey, sign(null, message, master.privateKey)]);
}

/** Returns the public key in the result of `signRoot`; undefined unless that key has signed this root. */
export function masterOfRoot(root: Uint8Array, context: ShardContext, signed: Uint8Array): Uint8Array | undefined {
  const [key, signature] = [signed.subarray(0, MASTER_KEY_LENGTH), signed.subarray(MASTER_KEY_LENGTH)];
  return nativeSignatures.verifyEd25519(key, messageOf(root, context), signature) ? key : undefined;
}
