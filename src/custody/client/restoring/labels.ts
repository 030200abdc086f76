/**
 * Labels: the name, creation time and record of a key, which its customer encrypts and stores at the key's custodians
 * (docs/protocol/custody.md, section 17). Every copy of the client can open them, and no custodian can read or forge
 * one.
 */
import { createCipheriv, createDecipheriv, createHmac, hkdfSync, randomBytes } from "node:crypto";

import { concatBytes, equalBytes } from "../../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { boolean, bytes, extendedTuple, tuple, uint } from "../../../base/encoding/reader.js";
import type { TlsIdentity } from "../../../base/net/tls-identity.js";
import { TAG } from "../../../base/statements/tags.js";
import type { AttestationRequirement } from "../../core/attested.js";
import { LABEL_BYTES } from "../../core/holdings.js";
import type { Target } from "../../core/mandate.js";
import type { KeyPlan } from "../../core/plan.js";
import { type KeyRecord, decodeRecord, encodeRecord } from "../../core/record.js";
import { mainKeyId } from "../../core/subkeys.js";
import type { Access } from "../catching-up.js";
import { type KeyFolder, MAXIMUM_NAME_LENGTH, checkedName } from "../key-folder.js";
import { isInferred, noteInferred } from "../whole-key/inferred.js";
import { forgetAttempt } from "../recovery-files.js";
import { adoptRequirement, readRequirement } from "../requirement-files.js";

export interface Label {
  readonly name: string;
  /** Seconds since 1970. */
  readonly created: number;
  /**
   * Whether the key is a subkey that a previous client created. That client may have been stolen, so the key must not
   * protect new data (`inferred.ts`).
   */
  readonly isInherited: boolean;
  readonly record: KeyRecord;
  readonly requirement?: AttestationRequirement | undefined;
}

const [NONCE_BYTES, TAG_BYTES, SALT_BYTES] = [12, 16, 6];
const readLabel = extendedTuple(
  { name: bytes(MAXIMUM_NAME_LENGTH), created: uint(), isInherited: boolean, record: bytes(1, 32_768) },
  { requirement: tuple<AttestationRequirement>({ fleet: uint(), policy: bytes(32) }) },
);

function secretOf({ key }: TlsIdentity, use: "label" | "name"): Buffer {
  const scalar = Buffer.from(key.export({ format: "jwk" }).d as string, "base64url");
  return Buffer.from(hkdfSync("sha256", scalar, TAG.custodyLabel, use, 32));
}

/** Caches the derived secret, because a search tests every unknown key id against a name. */
const nameSecrets = new WeakMap<TlsIdentity, Buffer>();

/**
 * Generates a key id from a random salt and an HMAC of the name. This client can match the id to the name, even on the
 * ledger; to anybody else it looks random.
 */
export function idForName(identity: TlsIdentity, name: string, salt: Uint8Array = randomBytes(SALT_BYTES)): Uint8Array {
  const secret = nameSecrets.get(identity) ?? secretOf(identity, "name");
  nameSecrets.set(identity, secret);
  const code = createHmac("sha256", secret).update(salt).update(name).digest();
  return mainKeyId((length) => concatBytes(salt, code).subarray(0, length));
}

export function isIdForName(identity: TlsIdentity, name: string, keyId: Uint8Array): boolean {
  return equalBytes(keyId, idForName(identity, name, keyId.subarray(0, SALT_BYTES)));
}

function seal(identity: TlsIdentity, { name, created, isInherited, record, requirement }: Label): Uint8Array {
  const padded = new TextEncoder().encode(name.padEnd(MAXIMUM_NAME_LENGTH));
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv("aes-256-gcm", secretOf(identity, "label"), nonce).setAAD(record.plan.keyId);
  const required = requirement === undefined ? [] : [[requirement.fleet, requirement.policy]];
  const content = encodeCbor([padded, created, isInherited, encodeRecord(record), ...required]);
  return concatBytes(nonce, cipher.update(content), cipher.final(), cipher.getAuthTag());
}

/** Decrypts a label. @throws unless this client encrypted it for this key */
function unseal(identity: TlsIdentity, keyId: Uint8Array, sealed: Uint8Array): Label {
  const nonce = sealed.subarray(0, NONCE_BYTES);
  const decipher = createDecipheriv("aes-256-gcm", secretOf(identity, "label"), nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(keyId).setAuthTag(sealed.subarray(-TAG_BYTES));
  const content = concatBytes(decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final());
  const label = readLabel(decodeCbor(content, "label", { maximumLength: LABEL_BYTES, maximumDepth: 2 }), "label");
  const name = checkedName(new TextDecoder().decode(label.name).trimEnd());
  return { ...label, name, record: decodeRecord(label.record) };
}

/** Stores the label of a key in the folder at one custodian. @throws SwarmkeepError of the request */
export async function storeLabel(access: Access, target: Target, name: string, record: KeyRecord): Promise<void> {
  const { folder, custodians } = access;
  const { keyId, version } = record.plan;
  const label = {
    name,
    record,
    created: await folder.time(name),
    isInherited: await isInferred(folder, record),
    requirement: await readRequirement(folder, keyId),
  };
  await custodians.exchangeLabel(target, { keyId, labelled: version, sealed: seal(folder.identity, label) });
}

/** Returns undefined if the custodian does not answer with a label that this client has sealed for the key. */
export async function fetchLabel(access: Access, target: Target, keyId: Uint8Array): Promise<Label | undefined> {
  try {
    const { sealed } = await access.custodians.exchangeLabel(target, { keyId, labelled: 0, sealed: null });
    return sealed === null ? undefined : unseal(access.folder.identity, keyId, sealed);
  } catch {
    return undefined;
  }
}

/** Returns the first valid label that a key's custodians send. */
export async function labelOf(access: Access, { plan }: KeyRecord): Promise<Label | undefined> {
  if (!equalBytes(plan.customer, access.custodians.user)) return undefined;
  const valid = async (target: Target): Promise<Label> =>
    (await fetchLabel(access, target, plan.keyId)) ?? Promise.reject(new Error("no label"));
  return Promise.any(plan.custodians.map(valid)).catch(() => undefined);
}

/**
 * Returns a key's attestation requirement. If the folder has none, it may be a backup from before the requirement, so
 * this adopts that of the newest label. A single custodian can send an older label, but not a newer one.
 * @throws SwarmkeepError `requirement-damaged`
 */
export async function requirementOf(access: Access, plan: KeyPlan): Promise<AttestationRequirement | undefined> {
  const stored = await readRequirement(access.folder, plan.keyId);
  if (stored !== undefined || !equalBytes(plan.customer, access.custodians.user)) return stored;
  const labels = await Promise.all(plan.custodians.map((target) => fetchLabel(access, target, plan.keyId)));
  const [newest] = labels
    .filter((label) => label !== undefined)
    .toSorted((a, b) => b.record.plan.version - a.record.plan.version);
  await adoptRequirement(access.folder, plan.keyId, newest?.requirement);
  return newest?.requirement;
}

/** Writes a key that was found at its custodians. The caller must hold the folder's lock. */
export async function storeFound(folder: KeyFolder, label: Label): Promise<void> {
  const { name, created, isInherited, record, requirement } = label;
  await adoptRequirement(folder, record.plan.keyId, requirement);
  if (isInherited) await noteInferred(folder, record);
  await folder.write(name, { record, pending: undefined, unfinished: undefined }, created);
  await forgetAttempt(folder, name, record);
}
