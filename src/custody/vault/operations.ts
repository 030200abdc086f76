/**
 * Operations of the transit API (https://developer.hashicorp.com/vault/api-docs/secret/transit) with custody keys. Each takes the fields
 * of a request or of one item of a batch. Encrypting and verifying signatures need no custodian.
 */
import { randomBytes, timingSafeEqual } from "node:crypto";

import { authenticationCode } from "../core/derivation.js";
import type { KeyRecord } from "../core/record.js";
import { MAXIMUM_MESSAGE_BYTES } from "../core/requests.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type DataBinding, openData, sealData } from "../client/sealed-data.js";
import { isSignature, signMessage } from "../client/signatures.js";
import type { TransitKey, TransitKeys } from "./keys.js";
import {
  type Fields,
  TransitError,
  bytesOf,
  decodeBase64,
  formatVersioned,
  integerOf,
  isSet,
  parseVersioned,
  shortened,
  textOf,
} from "./values.js";

export interface Operation {
  readonly keys: TransitKeys;
  readonly key: TransitKey;
  /** What follows the key's name in the path: an algorithm. */
  readonly algorithm: string | undefined;
  readonly signal: AbortSignal;
}

/** Returns the fields of the answer. @throws TransitError for invalid fields; SwarmkeepError if custodians refuse or are missing */
export type Perform = (operation: Operation, fields: Fields) => Promise<Fields>;

/** Bytes of a code for each algorithm. */
const CODE_BYTES: ReadonlyMap<string, number> = new Map([
  ["sha2-224", 28],
  ["sha2-256", 32],
  ["sha2-384", 48],
  ["sha2-512", 64],
]);

const ENCRYPTING = ["aes256-gcm96"];
export const SIGNING = ["ed25519", "bls12-381"];

function expectType({ key }: Operation, types: readonly string[], action: string): void {
  if (!types.includes(key.type)) throw new TransitError(`key type ${key.type} does not support ${action}`);
}

function bindingOf(fields: Fields): DataBinding {
  const [context, associatedData] = [bytesOf(fields, "context"), bytesOf(fields, "associated_data")];
  return { ...(context && { context }), ...(associatedData && { associatedData }) };
}

/** The version to use: the latest if the request names none. */
function requestedVersion({ key }: Operation, fields: Fields): number {
  return integerOf(fields, "key_version", 0) || key.latest;
}

/** A request can name an inferred version, since programs look data up by codes of the version that they have stored. */
async function signerFor({ keys, key }: Operation, fields: Fields, record: KeyRecord): Promise<KeyRecord> {
  return integerOf(fields, "key_version", 0) === 0 ? keys.expectChecked(key, key.latest, record) : record;
}

/** Returns the first result of a version's custody key, or else of its alternatives. */
async function firstResult<T>(
  record: KeyRecord,
  alternatives: () => Promise<readonly KeyRecord[]>,
  attempt: (record: KeyRecord) => Promise<T | undefined>,
): Promise<T | undefined> {
  const result = await attempt(record);
  if (result !== undefined) return result;
  for (const other of await alternatives()) {
    const found = await attempt(other).catch((error: unknown) => {
      // An alternative that was deleted, or that is another customer's, says nothing about the input.
      if (error instanceof SwarmkeepError && error.kind === "refused") return undefined;
      throw error;
    });
    if (found !== undefined) return found;
  }
  return undefined;
}

async function sealed(operation: Operation, fields: Fields, plaintext: Uint8Array): Promise<Fields> {
  expectType(operation, ENCRYPTING, "encryption");
  const version = requestedVersion(operation, fields);
  const record = await operation.keys.recipient(operation.key, version);
  const bytes = await sealData(record, plaintext, bindingOf(fields));
  return { ciphertext: formatVersioned({ version, bytes }), key_version: version };
}

async function opened(operation: Operation, fields: Fields): Promise<Uint8Array> {
  const { keys, key, signal } = operation;
  expectType(operation, ENCRYPTING, "decryption");
  const text = textOf(fields, "ciphertext");
  if (!text) throw new TransitError("missing ciphertext to decrypt");
  const { version, bytes } = parseVersioned(text, "ciphertext");
  const record = await keys.version(key, version, "ciphertext");
  const { custodians } = keys.access;
  const plaintext = await firstResult(
    record,
    () => keys.alternatives(key, version, false),
    (one) => openData(custodians, one, bytes, bindingOf(fields), signal),
  ).catch((error: unknown) => {
    // No share is used for a key that a sender cannot have drawn: the ciphertext was changed.
    if (error instanceof SwarmkeepError && error.code === "custody-point") return undefined;
    throw error;
  });
  if (plaintext !== undefined) return plaintext;
  throw new TransitError("invalid ciphertext: unable to decrypt");
}

const encrypt: Perform = async (operation, fields) => {
  const plaintext = textOf(fields, "plaintext");
  if (plaintext === undefined) throw new TransitError("missing plaintext to encrypt");
  return sealed(operation, fields, decodeBase64(plaintext));
};

const decrypt: Perform = async (operation, fields) => ({
  plaintext: Buffer.from(await opened(operation, fields)).toString("base64"),
});

const rewrap: Perform = async (operation, fields) => {
  const plaintext = await opened(operation, fields);
  return sealed(operation, fields, plaintext).finally(() => plaintext.fill(0));
};

/** Returns a new key encrypted, and with `plaintext` in the path also as it is. */
const dataKey =
  (shown: boolean): Perform =>
  async (operation, fields) => {
    const bits = integerOf(fields, "bits", 256);
    if (![128, 256, 512].includes(bits)) throw new TransitError("invalid bit length");
    const made = randomBytes(bits / 8);
    const answer = await sealed(operation, fields, made);
    return shown ? { ...answer, plaintext: made.toString("base64") } : answer;
  };

function inputOf(fields: Fields, missing: string): Buffer {
  const input = textOf(fields, "input");
  if (input === undefined) throw new TransitError(missing);
  try {
    return decodeBase64(input);
  } catch (error) {
    throw new TransitError(`unable to decode input as base64: ${(error as Error).message}`);
  }
}

const sign: Perform = async (operation, fields) => {
  const { keys, key, signal } = operation;
  expectType(operation, SIGNING, "signing");
  const input = inputOf(fields, "missing input");
  if (input.length > MAXIMUM_MESSAGE_BYTES) {
    throw new TransitError(`input has ${input.length} bytes, more than ${MAXIMUM_MESSAGE_BYTES}: sign its hash`);
  }
  if (isSet(fields, "prehashed")) throw new TransitError("prehashed input is not supported");
  const version = requestedVersion(operation, fields);
  const record = await signerFor(operation, fields, await keys.version(key, version, "key_version"));
  const bytes = await signMessage(keys.access.custodians, record, input, signal);
  return { signature: formatVersioned({ version, bytes }), key_version: version };
};

/** Returns the function that makes the code of an input with a custody key. */
function codeMaker(
  operation: Operation,
  fields: Fields,
  input: Uint8Array,
): (record: KeyRecord) => Promise<Uint8Array> {
  const { keys, signal } = operation;
  const algorithm = operation.algorithm ?? textOf(fields, "algorithm") ?? "sha2-256";
  const length = CODE_BYTES.get(algorithm);
  if (length === undefined) {
    throw new TransitError(
      `unsupported algorithm ${JSON.stringify(shortened(algorithm))}: use ${[...CODE_BYTES.keys()].join(", ")}`,
    );
  }
  return (record) =>
    authenticationCode((blinded) => keys.access.custodians.evaluate(record, blinded, signal), input, length);
}

const hmac: Perform = async (operation, fields) => {
  const input = inputOf(fields, "missing input for HMAC");
  const version = requestedVersion(operation, fields);
  const codeBy = codeMaker(operation, fields, input);
  const record = await operation.keys.macKey(operation.key, version);
  const bytes = await codeBy(await signerFor(operation, fields, record));
  return { hmac: formatVersioned({ version, bytes }) };
};

const verify: Perform = async (operation, fields) => {
  const { keys, key } = operation;
  const input = inputOf(fields, "missing input");
  const [signature, code] = [textOf(fields, "signature"), textOf(fields, "hmac")];
  if ((signature === undefined) === (code === undefined)) {
    throw new TransitError("provide one of 'signature' or 'hmac'");
  }
  if (code !== undefined) {
    const { version, bytes } = parseVersioned(code, "HMAC");
    const codeBy = codeMaker(operation, fields, input);
    const matches = async (record: KeyRecord): Promise<true | undefined> => {
      const expected = await codeBy(record);
      return (bytes.length === expected.length && timingSafeEqual(bytes, expected)) || undefined;
    };
    const valid = await firstResult(
      await keys.macKey(key, version),
      () => keys.alternatives(key, version, true),
      matches,
    );
    return { valid: valid === true };
  }
  expectType(operation, SIGNING, "signing");
  const { version, bytes } = parseVersioned(signature as string, "signature");
  const record = await keys.version(key, version, "signature");
  const verifies = async (one: KeyRecord): Promise<true | undefined> => isSignature(one, input, bytes) || undefined;
  return { valid: (await firstResult(record, () => keys.alternatives(key, version, false), verifies)) === true };
};

/** By the part of the path before the key's name. */
export const OPERATIONS: ReadonlyMap<string, Perform> = new Map([
  ["encrypt", encrypt],
  ["decrypt", decrypt],
  ["rewrap", rewrap],
  ["datakey/plaintext", dataKey(true)],
  ["datakey/wrapped", dataKey(false)],
  ["sign", sign],
  ["verify", verify],
  ["hmac", hmac],
]);
