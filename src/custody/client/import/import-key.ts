/** Imports an existing private key: splits it among custodians, and verifies that they can use it. */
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
  type CreatingAccess,
  type KeyAccess,
  type NewKey,
  carryOut,
  existingKey,
  firstPlan,
  isSameKey,
  keyExists,
  tryCompletePending,
  usableRecord,
} from "../custody-keys.js";
import { presentKeys } from "../deleted-keys.js";
import { deleteGivenUp } from "../given-up.js";
import { writeRequirement } from "../requirement-files.js";
import { signMessage } from "../signatures.js";
import { expectSameSettings } from "./same-settings.js";
import type { SecretKey } from "./secret-key.js";

const PURPOSE = utf8ToBytes("swarmkeep import ");
const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));

/**
 * Splits an existing key among custodians, and tests it with one operation. Safe to repeat: a key that is already in
 * custody is only tested again, and its settings must match.
 * @throws SwarmkeepError `key-exists`, `import-untested`, and errors from `checkPlan`, `dealKey` and `storeKey`
 */
export async function importKey(
  access: CreatingAccess,
  name: string,
  settings: Omit<NewKey, "kind">,
  secret: SecretKey,
): Promise<KeyRecord> {
  await dealOnce(access, name, settings, secret);
  return triedRecord(access, name);
}

/**
 * Tests the key and returns its record. @throws SwarmkeepError `import-untested`, and errors from the test operation
 */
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
 * Checks that custody covers every use of the key file before the file is deleted. An Ed25519 key both signs and
 * decrypts (`age -R`), and each use needs its own working custody key.
 * @param imported the kind that `importKey` has just tested
 * @param givenUp the kind that the user has declared unnecessary
 * @throws SwarmkeepError `source-needed`, and errors from `importKey`
 */
export async function expectReplaced(
  access: KeyAccess,
  secret: SecretKey,
  imported: SecretKey["kind"],
  givenUp: SecretKey["kind"] | undefined,
): Promise<void> {
  if (secret.hasOtherSecrets === true) {
    throw new SwarmkeepError("the key is imported, but its file is kept: it also has another key or a seed phrase", {
      kind: "refused",
      code: "source-needed",
      advice: "Save the other secrets elsewhere, and then delete the file yourself.",
    });
  }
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
  access: CreatingAccess,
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
    // Finish or delete the interrupted attempt first. Dealing again would leave its shares of this secret at the
    // custodians.
    const isSame = isSameKey(pending.record.plan, plan);
    if (isSame) await writeRequirement(access.folder, pending.record.plan.keyId, settings.onlyAttested);
    if (isSame && (await tryCompletePending(access, name)).record !== undefined) return;
    if (isSame) ({ plan, files } = await firstPlan(access, name, key, false));
    await deleteGivenUp(access.custodians, pending.record, plan, files, access.folder.addresses);
  }
  await writeRequirement(access.folder, plan.keyId, settings.onlyAttested);
  const engine = isEcdsa(kind) ? await loadEcdsaEngine() : undefined;
  const ecdsa = engine && new Secrets(engine, curveOf(plan), random);
  await carryOut(access, name, plan, undefined, {
    files,
    deal: (receivers) => dealImported(plan, scalar, receivers, random, ecdsa),
  }).finally(() => engine?.wipe());
}

/**
 * Runs a test operation, whose result is verified against the imported public key. The input is the same on every
 * attempt, so that other users can approve it.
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

/** Builds a test message that the policy permits and whose signature grants nothing. @param content 32 bytes */
function trialMessage({ operations }: KeyPolicy, publicKey: Uint8Array, content: Uint8Array): Uint8Array {
  if (operations.includes(OPERATION.any)) return concatBytes(PURPOSE, content);
  if (operations.includes(OPERATION.sshCertificate))
    return expiredSshCertificate(content, "swarmkeep import", publicKey);
  return operations.includes(OPERATION.sshSignature)
    ? sshSignatureMessage("swarmkeep import", concatBytes(content, content))
    : sshLoginMessage(content, "swarmkeep import", publicKey);
}
