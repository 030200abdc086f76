/** Deals an existing key to custodians, and shows that they can use it. */
import { randomBytes } from "node:crypto";

import { x25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { concatBytes, equalBytes } from "../../../base/crypto/bytes.js";
import { Secrets } from "../../../base/crypto/ecdsa/secrets.js";
import { loadEcdsaEngine } from "../../../base/runtime/ecdsa-engine.js";
import { x25519PublicKey } from "../../core/age-format.js";
import { dealImported } from "../../core/dealings.js";
import { curveOf, isEcdsa } from "../../core/plan.js";
import { type KeyPolicy, OPERATION } from "../../core/policy.js";
import { type KeyRecord, recordDigest } from "../../core/record.js";
import { expiredSshCertificate, sshLoginMessage, sshSignatureMessage } from "../../core/ssh-format.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import {
  type KeyAccess,
  type NewKey,
  carryOut,
  existingKey,
  firstPlan,
  isSameKey,
  keyExists,
  settledOrGivenUp,
  usableRecord,
} from "../custody-keys.js";
import { presentKeys } from "../deleted-keys.js";
import { deleteGivenUp } from "../given-up.js";
import { signMessage } from "../signatures.js";
import { expectSameSettings } from "./same-settings.js";
import type { SecretKey } from "./secret-key.js";

const PURPOSE = utf8ToBytes("swarmkeep import ");
const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));

/**
 * Has custodians take the shares of an existing key, and tries an operation with it. After an interruption, or to try again, repeat the
 * call: a key that is in custody already is not dealt again, and has to have these settings.
 * @throws SwarmkeepError `key-exists`, `import-untested`, and those of `checkPlan`, `dealKey` and `storeKey`
 */
export async function importKey(
  access: KeyAccess,
  name: string,
  settings: Omit<NewKey, "kind">,
  secret: SecretKey,
): Promise<KeyRecord> {
  await dealOnce(access, name, settings, secret);
  return triedRecord(access, name);
}

/** @throws SwarmkeepError `import-untested`, and as an operation with the key */
async function triedRecord(access: KeyAccess, name: string): Promise<KeyRecord> {
  const record = await usableRecord(access.folder, name);
  if (await isUsable(access, record)) return record;
  throw new SwarmkeepError(`the custodians of ${name} could not use the key`, {
    kind: "internal",
    code: "import-untested",
    advice: "Keep the file of the key, and report this error.",
    details: { name },
  });
}

/**
 * Expects custody to do all that the key's file does, before that is deleted. An Ed25519 key signs, and decrypts what `age -R` has encrypted to
 * its public key: each use takes a key in the folder that works.
 * @param imported the kind that `importKey` has just tried
 * @param givenUp the kind that the user does without
 * @throws SwarmkeepError `source-needed`, and as `importKey`
 */
export async function expectReplaced(
  access: KeyAccess,
  secret: SecretKey,
  imported: SecretKey["kind"],
  givenUp: SecretKey["kind"] | undefined,
): Promise<void> {
  const kind = imported === "ed25519" ? "x25519" : "ed25519";
  if (secret.kind !== "ed25519" || kind === givenUp) return;
  const other = (await presentKeys(access, "noted")).find(
    ({ record }) => record && isImportOf(record, { ...secret, kind }),
  );
  if (other !== undefined) return void (await triedRecord(access, other.name));
  const [use, option] =
    kind === "x25519"
      ? ["decrypts files that `age -R` has encrypted to its public key", "decryption"]
      : ["signs", "signing"];
  throw new SwarmkeepError(`the key is imported, but its file is kept: only the file ${use}`, {
    kind: "refused",
    code: "source-needed",
    advice: `Import the file under a second name with --kind ${kind} and --delete-source. If that use is not needed, add --give-up ${option}.`,
    details: { kind },
  });
}

function isImportOf({ plan }: KeyRecord, { kind, publicKey }: SecretKey): boolean {
  return plan.kind === kind && plan.imported !== undefined && equalBytes(plan.imported, publicKey);
}

async function dealOnce(
  access: KeyAccess,
  name: string,
  settings: Omit<NewKey, "kind">,
  secret: SecretKey,
): Promise<void> {
  const { kind, scalar, publicKey } = secret;
  const { record, pending } = (await existingKey(access, name)) ?? {};
  if (record !== undefined) {
    if (!isImportOf(record, secret)) throw keyExists(name);
    return expectSameSettings(access.folder, name, record, settings);
  }
  const key = { ...settings, kind, imported: publicKey };
  let { plan, files } = await firstPlan(access, name, key);
  if (pending !== undefined) {
    // Custodians may have stored shares of it, which another dealing would leave behind.
    const isSame = isSameKey(pending.record.plan, plan);
    if (isSame && (await settledOrGivenUp(access, name)).record !== undefined) return;
    if (isSame) ({ plan, files } = await firstPlan(access, name, key, false));
    await deleteGivenUp(access.custodians, pending.record, plan, files);
  }
  const engine = isEcdsa(kind) ? await loadEcdsaEngine() : undefined;
  const ecdsa = engine && new Secrets(engine, curveOf(plan), random);
  await carryOut(access, name, plan, undefined, {
    files,
    deal: (receivers) => dealImported(plan, scalar, receivers, random, ecdsa),
  }).finally(() => engine?.wipe());
}

/**
 * Every result is verified under the public key, which is that of the file. Each attempt has the same content, so that other users can
 * approve it.
 */
async function isUsable({ custodians }: KeyAccess, record: KeyRecord): Promise<boolean> {
  const { kind, policy } = record.plan;
  const content = sha256(concatBytes(PURPOSE, recordDigest(record)));
  if (kind !== "x25519") {
    await signMessage(custodians, record, trialMessage(policy, record.keys.ed25519, content));
    return true;
  }
  const expected = x25519.getSharedSecret(content, x25519PublicKey(record));
  const compare = (secret: Uint8Array): true | undefined => equalBytes(secret, expected) || undefined;
  return (await custodians.decrypt(record, x25519.getPublicKey(content), compare)) === true;
}

/** A message that the policy permits, and whose signature is of no use. @param content 32 bytes */
function trialMessage({ operations }: KeyPolicy, publicKey: Uint8Array, content: Uint8Array): Uint8Array {
  if (operations.includes(OPERATION.any)) return concatBytes(PURPOSE, content);
  if (operations.includes(OPERATION.sshCertificate))
    return expiredSshCertificate(content, "swarmkeep import", publicKey);
  return operations.includes(OPERATION.sshSignature)
    ? sshSignatureMessage("swarmkeep import", concatBytes(content, content))
    : sshLoginMessage(content, "swarmkeep import", publicKey);
}
