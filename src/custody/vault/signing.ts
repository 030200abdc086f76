/** `sign`, `hmac` and `verify`. Verifying a signature needs no custodian. */
import { timingSafeEqual } from "node:crypto";

import { authenticationCode } from "../core/derivation.js";
import type { KeyRecord } from "../core/record.js";
import { batchRoute } from "./batch.js";
import { ALGORITHM, DEFAULT_HASH, HASHES, digestOf } from "./hashing.js";
import type { TransitKey } from "./keys.js";
import { type Values, agreed, filled, flag, oneOf, text, unset, version } from "./parameters.js";
import { type Call, NAME, type Route } from "./route.js";
import { SCHEMES, type Scheme, type Signing } from "./schemes.js";
import {
  type Fields,
  ListedError,
  TransitError,
  type Versioned,
  decodeBase64,
  formatVersioned,
  parseVersioned,
  quoted,
} from "./values.js";

const HASHED = { input: text, key_version: version, algorithm: filled, hash_algorithm: filled };
const SIGNED = {
  ...HASHED,
  prehashed: flag,
  marshaling_algorithm: oneOf(["asn1", "jws"], (given) => `invalid marshaling type ${quoted(given)}`),
  signature_context: filled,
  context: unset("only keys for encryption can be derived"),
  // These two parameters select RSA padding. They are accepted because clients such as cosign send them for every key
  // type.
  signature_algorithm: oneOf(["pss", "pkcs1v15"], (given) => `unsupported signature_algorithm ${quoted(given)}`),
  salt_length: oneOf(["auto"], () => 'unsupported parameter "salt_length": it concerns RSA keys'),
};
const FOR_CMAC = unset("it concerns AES-CMAC keys");
const VERIFIED = { ...SIGNED, signature: text, hmac: text, cmac: FOR_CMAC, mac_length: FOR_CMAC };
type Verified = Values<typeof VERIFIED>;

function algorithmOf({ parts }: Call, { algorithm, hash_algorithm }: Values<typeof HASHED>): string | undefined {
  return agreed({ "the path": parts["urlalgorithm"], hash_algorithm, algorithm });
}

/**
 * Returns the signature scheme of a key, after checking the hash algorithms of all items.
 * @throws TransitError for a key that does not sign, or an unknown hash function in any item
 */
function schemeOf(call: Call, key: TransitKey, items: readonly Values<typeof SIGNED>[]): Scheme {
  for (const item of items) {
    const algorithm = algorithmOf(call, item) ?? DEFAULT_HASH;
    if (algorithm !== "none" && !HASHES.includes(algorithm))
      throw new TransitError(`invalid hash algorithm ${quoted(algorithm)}`);
    if (algorithm === "none" && !(item.prehashed && item.signature_algorithm === "pkcs1v15")) {
      throw new TransitError("hash_algorithm=none requires both prehashed=true and signature_algorithm=pkcs1v15");
    }
  }
  const scheme = SCHEMES[key.main.plan.kind];
  if (scheme !== undefined) return scheme;
  throw new TransitError(`key type ${key.type} does not support signing`);
}

/**
 * Collects an item's signing options, and checks that the scheme supports them.
 * @param prefix prepended to the error message if the scheme does not support the requested options
 */
function signingOf(call: Call, scheme: Scheme, item: Values<typeof SIGNED>, input: Uint8Array, prefix = ""): Signing {
  const { prehashed = false, signature_context: context, marshaling_algorithm: form } = item;
  const signing = { input, algorithm: algorithmOf(call, item), prehashed, context, isJws: form === "jws" };
  const problem = scheme.problem(signing);
  if (problem === undefined) return signing;
  throw new TransitError(prefix + problem);
}

/**
 * Rejects a version inherited from a previous client, whose thief may know its secret. A request that names the version
 * explicitly is allowed, because applications look up stored data by HMACs of a fixed version.
 */
async function signerFor(
  { keys }: Call,
  key: TransitKey,
  named: number | undefined,
  record: KeyRecord,
): Promise<KeyRecord> {
  return named === undefined ? keys.expectChecked(key, key.latest, record) : record;
}

const sign = batchRoute({
  path: `sign/${NAME}${ALGORITHM}`,
  needs: "sign",
  parameters: SIGNED,
  payload: ["input"],
  defaults: { key_version: 0 },
  async open(call, items, isBatch) {
    const { keys, signal } = call;
    const key = await keys.read(call.stored, "signing key not found");
    const scheme = schemeOf(call, key, items);
    return async (item) => {
      if (item.input === undefined && isBatch) throw new TransitError("missing input");
      const signing = signingOf(call, scheme, item, decodeBase64(item.input ?? "", "unable to decode input: "));
      const number = await keys.versionFor(key, item.key_version, (problem) => {
        return new ListedError(`requested version for signing ${problem}`, 500);
      });
      const record = await signerFor(call, key, item.key_version, await keys.version(key, number));
      const bytes = await scheme.sign(keys.access.custodians, record, signing, signal);
      const signature = formatVersioned({ version: number, bytes }, signing.isJws ? "base64url" : "base64");
      return { signature, key_version: number };
    };
  },
});

function codeAlgorithmOf(call: Call, item: Values<typeof HASHED>): string {
  const algorithm = algorithmOf(call, item) ?? DEFAULT_HASH;
  if (HASHES.includes(algorithm)) return algorithm;
  throw new TransitError(`unsupported algorithm ${quoted(algorithm)}: use ${HASHES.join(", ")}`);
}

/**
 * Computes a MAC as long as the algorithm's digest. The length separates the SHA-2 variants, and SHA-3 variants also
 * add "sha3" to the input.
 */
function codeOf(
  { keys, signal }: Call,
  record: KeyRecord,
  algorithm: string,
  message: Uint8Array,
): Promise<Uint8Array> {
  const family = Buffer.from(algorithm.startsWith("sha3") ? "sha3" : "");
  const evaluate = (input: Uint8Array): Promise<Uint8Array> =>
    keys.access.custodians.evaluate(record, Buffer.concat([input, family]), signal);
  return authenticationCode(evaluate, message, digestOf(algorithm, family).length);
}

const hmac = batchRoute({
  path: `hmac/${NAME}${ALGORITHM}`,
  needs: "hmac",
  parameters: HASHED,
  payload: ["input"],
  defaults: { valid: false },
  async open(call, items) {
    const { keys } = call;
    const key = await keys.read(call.stored);
    const versionOf = ({ key_version: named }: Values<typeof HASHED>): Promise<number> =>
      keys.versionFor(key, named, () => {
        if ((named ?? 0) < 0) return new TransitError("key version does not exist (cannot be negative)");
        if ((named ?? 0) > key.latest)
          return new TransitError(`key version does not exist; latest key version is ${key.latest}`);
        return new TransitError("cannot generate HMAC: version is too old (disallowed by policy)");
      });
    for (const item of items) {
      codeAlgorithmOf(call, item);
      await versionOf(item);
    }
    return async (item) => {
      if (item.input === undefined) throw new TransitError("missing input for HMAC");
      const input = decodeBase64(item.input, "unable to decode input as base64: ");
      const number = await versionOf(item);
      const record = await signerFor(call, key, item.key_version, await keys.macKey(key, number));
      const bytes = await codeOf(call, record, codeAlgorithmOf(call, item), input);
      return { hmac: formatVersioned({ version: number, bytes }) };
    };
  },
});

function withVersion(given: Versioned, { key_version: named = given.version }: Verified): Versioned {
  if (named === given.version) return given;
  throw new TransitError(`key_version is ${named}, but the value to verify has version ${given.version}`);
}

async function signatureVerifier(call: Call, items: readonly Verified[]): Promise<(item: Verified) => Promise<Fields>> {
  const key = await call.keys.read(call.stored, "signature verification key not found");
  const scheme = schemeOf(call, key, items);
  return async (item) => {
    if (item.hmac) throw new TransitError("provide one of 'signature' or 'hmac'");
    const prefix = "failed to parse item: ";
    const input = decodeBase64(item.input ?? "", `${prefix}failed to parse input: `);
    const signing = signingOf(call, scheme, item, input, prefix);
    const given = parseVersioned(item.signature ?? "", "signature", signing.isJws ? "base64url" : "base64");
    const { version: number, bytes } = withVersion(given, item);
    const verifies = async (record: KeyRecord): Promise<true | undefined> =>
      scheme.verify(record, signing, bytes) || undefined;
    return { valid: (await call.keys.firstResult(key, number, "signature", verifies)) === true };
  };
}

async function codeVerifier(
  call: Call,
  items: readonly Verified[],
  isBatch: boolean,
): Promise<(item: Verified) => Promise<Fields>> {
  const key = await call.keys.read(call.stored);
  for (const item of items) codeAlgorithmOf(call, item);
  return async (item) => {
    const { prehashed, signature_context, marshaling_algorithm } = item;
    const others = { prehashed, signature_context, marshaling_algorithm: marshaling_algorithm === "jws" };
    const [stray] = Object.entries(others).find(([, value]) => value) ?? [];
    if (stray !== undefined) throw new TransitError(`unsupported parameter "${stray}": it concerns signatures`);
    if (item.input === undefined && isBatch) throw new TransitError("missing input");
    const input = decodeBase64(item.input ?? "", "unable to decode input as base64: ");
    const { version: number, bytes } = withVersion(parseVersioned(item.hmac ?? "", "HMAC"), item);
    const matches = async (record: KeyRecord): Promise<true | undefined> => {
      const expected = await codeOf(call, record, codeAlgorithmOf(call, item), input);
      return (bytes.length === expected.length && timingSafeEqual(bytes, expected)) || undefined;
    };
    return { valid: (await call.keys.firstResult(key, number, "HMAC", matches)) === true };
  };
}

const verify = batchRoute({
  path: `verify/${NAME}${ALGORITHM}`,
  needs: "verify",
  parameters: VERIFIED,
  payload: ["input", "signature", "hmac"],
  defaults: { valid: false },
  async open(call, items, isBatch) {
    const fields = items.map((item) => (["signature", "hmac"] as const).find((name) => item[name] !== undefined));
    const [field, other] = new Set(fields.filter((one) => one !== undefined));
    const any = "'signature', 'hmac' or 'cmac'";
    if (field === undefined) {
      throw new TransitError(
        isBatch ? `no batch_input elements have ${any}` : `missing one of ${any} arguments to verify`,
      );
    }
    if (other !== undefined) throw new TransitError(`elements of batch_input must all provide either ${any}`);
    if (fields.includes(undefined)) throw new TransitError(`some elements of batch_input are missing '${field}'`);
    return field === "signature" ? signatureVerifier(call, items) : codeVerifier(call, items, isBatch);
  },
});

export const SIGNING_ROUTES: readonly Route[] = [sign, hmac, verify];
