/**
 * Verifies device signatures in the thread pool, which keeps a busy validator's event loop free for signing. Each
 * `verify` method only starts a check, and returns `true` immediately. The caller must therefore await `allValid`
 * before it uses any result. This suits only code that treats every failed check as fatal.
 */
import { verify } from "node:crypto";

import { isUsableEd25519Signature } from "../crypto/ed25519-rules.js";
import type { DeviceSignatures } from "../encoding/signatures.js";
import { ed25519Key, p256Key } from "./device-signatures.js";

type Key = Parameters<typeof verify>[2];

export class PooledSignatures implements DeviceSignatures {
  readonly #checks: Promise<boolean>[] = [];

  verifyEd25519(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
    const key = ed25519Key(publicKey);
    return key !== undefined && isUsableEd25519Signature(signature) && this.#start(null, message, key, signature);
  }

  verifyP256(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
    const key = p256Key(publicKey);
    return key !== undefined && this.#start("sha256", message, { key, dsaEncoding: "ieee-p1363" }, signature);
  }

  /** Whether all signatures that were passed are valid. */
  async allValid(): Promise<boolean> {
    return (await Promise.all(this.#checks)).every((valid) => valid);
  }

  #start(hash: "sha256" | null, message: Uint8Array, key: Key, signature: Uint8Array): true {
    const check = new Promise<boolean>((resolve) =>
      verify(hash, message, key, signature, (error, valid) => resolve(error === null && valid)),
    );
    this.#checks.push(check);
    return true;
  }
}
