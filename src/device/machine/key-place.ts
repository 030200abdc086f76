/** Finds where a device's key is. This needs neither the passphrase nor the hardware. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { DEVICE_KEY_HANDLE } from "../../attestation/client/collectors/device-key-handle.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { IDENTITY_FILE, PRE_SHARED_KEY_FILE, sealedKeyFile } from "../../ca/client/provisioning/keystore.js";
import { storedTokenKey, tokenKeyUri } from "../../ca/client/provisioning/token-key.js";
import { readProvisioning } from "../store.js";
import { MachineChoices } from "./machine-choices.js";

export type KeyPlace = {
  readonly place: "file" | "tpm" | "token" | "missing";
  /** The path of the sealed file, or the key's name for TLS software. */
  readonly name?: string;
};

const filesOf = (path: string): Pick<DataFolder, "file"> => ({ file: (...names) => join(path, ...names) });

/** Returns the stored choices of the device in a folder that this process has not opened. */
export const choicesIn = (path: string): MachineChoices => new MachineChoices(filesOf(path));

/** @throws SwarmkeepError `folder-damaged`, `bad-evidence-settings` */
export async function placeOfKey(path: string, key: DeviceKey, choices = choicesIn(path)): Promise<KeyPlace> {
  const folder = filesOf(path);
  const { enrolment } = await readProvisioning(folder.file("provisioning.json"));
  const inToken = await storedTokenKey(folder);
  if (inToken !== undefined && isSameKey(inToken.key, key)) return { place: "token", name: tokenKeyUri(inToken) };
  const names = isSameKey(key, enrolment.key) ? [[PRE_SHARED_KEY_FILE], [IDENTITY_FILE]] : [sealedKeyFile(key)];
  const name = names.map((parts) => folder.file(...parts)).find((file) => existsSync(file));
  if (name !== undefined) return { place: "file", name };
  const isInTpm = key.type === KEY_TYPE.p256 && (await choices.mayUseTpm());
  return isInTpm ? { place: "tpm", name: `handle:${DEVICE_KEY_HANDLE}` } : { place: "missing" };
}
