/**
 * Data encrypted to an X25519 custody key by HPKE (docs/protocol/custody.md, section 4). Only decryption needs
 * custodians.
 */
import { x25519PublicKey } from "../core/age-format.js";
import { expectKind } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import { encapsulatedKey, hpkeOpenAgreed, hpkeSeal } from "../../base/runtime/hpke.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { TAG } from "../../base/statements/tags.js";
import type { CustodianClient } from "./custodian-client.js";

/** Values that the ciphertext is bound to. Decryption needs the same values. */
export interface DataBinding {
  /** Separates tenants or purposes. */
  readonly context?: Uint8Array;
  readonly associatedData?: Uint8Array;
}

const NOTHING = new Uint8Array();

function hpkeContext({ context = NOTHING, associatedData = NOTHING }: DataBinding) {
  return { info: Buffer.concat([Buffer.from(TAG.custodyData), context]), associatedData };
}

/**
 * Encrypts data to an X25519 custody key, without contacting custodians.
 * @throws SwarmkeepError `custody-kind`
 */
export async function sealData(
  record: KeyRecord,
  plaintext: Uint8Array,
  binding: DataBinding = {},
): Promise<Uint8Array> {
  expectKind(record.plan, "x25519");
  return hpkeSeal({ type: KEY_TYPE.ed25519, bytes: record.keys.ed25519 }, plaintext, hpkeContext(binding));
}

/**
 * Decrypts data with the custodians' help. Returns undefined if the data was encrypted to another key or with another
 * binding, or was changed.
 * @throws SwarmkeepError from `decryptWithShares`
 */
export async function openData(
  custodians: CustodianClient,
  record: KeyRecord,
  sealed: Uint8Array,
  binding: DataBinding = {},
  signal?: AbortSignal,
): Promise<Uint8Array | undefined> {
  const publicKey = x25519PublicKey(record);
  const open = (secret: Uint8Array): Promise<Uint8Array | undefined> =>
    hpkeOpenAgreed({ secret, publicKey }, sealed, hpkeContext(binding));
  return custodians.decrypt(record, encapsulatedKey(sealed), open, signal);
}
