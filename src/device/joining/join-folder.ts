/** Prepares a device's folder for a join token. */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { eraseFile, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type DataFolder, openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { quotedText } from "../../base/statements/text.js";
import { storedProvisioning } from "../../ca/client/provisioning/early-delivery.js";
import { generateDeviceKey } from "../../ca/client/provisioning/identity.js";
import type { JoinToken } from "../../ca/client/provisioning/join-token.js";
import { DEVICE_KDF, type DeviceSecret, manifestKeyOf, writeKeystore } from "../../ca/client/provisioning/keystore.js";
import { DEVICE_ROLE, type Provisioning, encodeProvisioning } from "../../ca/client/provisioning/provisioning.js";
import type { KeyInToken } from "../../ca/client/provisioning/token-key.js";
import { MachineChoices } from "../machine/machine-choices.js";
import { tpmOf } from "../machine/tpm-keystore.js";
import { PEM_FILES, readDeviceFiles } from "../store.js";
import type { JoinOptions } from "./join-types.js";
import { saveUsedTokens, usedTokens } from "./used-tokens.js";

/** The files that a join can write before it has a certificate, apart from its keys. */
const OF_FAILED_JOIN = [
  "provisioning.json",
  "bundle.cbor",
  "request.json",
  "commitments.cbor",
  "latencies.json",
  "certified.json",
  "listed.txt",
  "shortened.txt",
  "own-names.txt",
  "attestation.cbor",
  "activation.cbor",
  "boot.json",
  "fleet-policy.cbor",
  ...PEM_FILES.map((name) => `${name}.pem`),
];

export interface KeyChoice extends Pick<JoinOptions, "key" | "keyType" | "cost" | "tpm" | "evidence"> {
  /** Opens the device's key in a PKCS#11 token. */
  readonly hardwareKey?: (() => Promise<KeyInToken>) | undefined;
}

/**
 * Creates the token's device, unless the folder has it. The device of a join that never got a certificate is replaced.
 * @throws SwarmkeepError `join-token-foreign`, `wrong-device-key`, and those of data folders and of the TPM
 */
export async function prepareFolder(
  path: string,
  passphrase: string,
  token: JoinToken,
  choice: KeyChoice,
): Promise<void> {
  const folder = await openDataFolder(path, DEVICE_ROLE);
  try {
    const files = (await storedProvisioning(path)) && (await readDeviceFiles(path));
    const isVacant =
      files === undefined || (files.certificate === undefined && (await usedTokens(path, undefined))?.length === 0);
    const foreign = files && foreignError(path, files.provisioning, token);
    if (foreign !== undefined && !isVacant) throw foreign;
    const hardware = await choice.hardwareKey?.();
    const choices = new MachineChoices(folder, choice);
    // A machine without a usable TPM fails before the folder has a code with which `device run` could enrol.
    if (choice.tpm === true) await (await tpmOf(choices)).identity();
    const given = hardware?.key ?? (choice.key && manifestKeyOf({ kind: "key", privateKey: choice.key }));
    if (files !== undefined && foreign === undefined) {
      const { key } = files.provisioning.enrolment;
      // The key stays after a failure too, since validators may have bound the code to it.
      const isKept = given ? isSameKey(given, key) : !isVacant || (choice.keyType ?? key.type) === key.type;
      if (isKept)
        return files.bundle === undefined ? await keepNewerPins(folder.path, files.provisioning, token) : undefined;
      if (!isVacant)
        throw wrongKey(`${path} already has another key than the given one`, "Give no key: the device keeps its own.");
    }
    expectListedKey(token, given);
    if (files !== undefined) await clear(folder);
    const secret: DeviceSecret | undefined = hardware
      ? undefined
      : { kind: "key", privateKey: choice.key ?? generateDeviceKey(choice.keyType ?? KEY_TYPE.p256) };
    const { cost = DEVICE_KDF } = choice;
    await writeKeystore(folder, passphrase, { cost, secret, token: hardware, code: token.code?.characters });
    await saveUsedTokens(path, { used: [] });
    await choices.beginJoin();
    await saveProvisioning(path, token.provisioning, given ?? manifestKeyOf(secret as DeviceSecret));
  } finally {
    await folder.close();
  }
}

/** The provisioning file goes last: until then, a repetition after a crash still finds the failed join. */
async function clear(folder: DataFolder): Promise<void> {
  await eraseFile(folder.file("code.sealed"));
  for (const name of OF_FAILED_JOIN.toReversed()) await rm(folder.file(name), { force: true });
}

/** Stores the token's pins and addresses if its group keys are later than the stored ones. The caller has the lock. */
export async function keepNewerPins(path: string, stored: Provisioning, { provisioning }: JoinToken): Promise<void> {
  if (provisioning.groupKeys.generation > (stored.groupKeys?.generation ?? 0))
    await saveProvisioning(path, provisioning, stored.enrolment.key);
}

function saveProvisioning(path: string, provisioning: Provisioning, key: DeviceKey): Promise<void> {
  const own = { ...provisioning, enrolment: { ...provisioning.enrolment, key } };
  return writeAtomically(join(path, "provisioning.json"), encodeProvisioning(own));
}

function foreignError(path: string, stored: Provisioning, token: JoinToken): SwarmkeepError | undefined {
  const { meshId, rootFingerprint, index } = token.provisioning;
  const isOfMesh = equalBytes(stored.meshId, meshId) && equalBytes(stored.rootFingerprint, rootFingerprint);
  if (isOfMesh && stored.index === index) return undefined;
  const owner = isOfMesh ? `another device, ${index} (${quotedText(token.serialNumber)})` : "another mesh";
  return new SwarmkeepError(`${path} holds device ${stored.index}, but the join token belongs to ${owner}`, {
    kind: "usage",
    code: "join-token-foreign",
    advice: "Give this device's token, or choose another folder with --data; a device is never overwritten.",
    details: { path },
  });
}

function expectListedKey({ code, provisioning, serialNumber }: JoinToken, given: DeviceKey | undefined): void {
  if (code !== null || (given !== undefined && isSameKey(given, provisioning.enrolment.key))) return;
  throw wrongKey(
    `${quotedText(serialNumber)} is listed with its public key, but ${given ? "another" : "no"} key was given`,
    "Give its private key with --key, or with --pkcs11 and --token.",
  );
}

function wrongKey(message: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "usage", code: "wrong-device-key", advice });
}
