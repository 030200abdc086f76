/** Chooses the key of a device's next certificate. */
import { expectDeviceKey } from "../base/encoding/certified-key.js";
import { isSameKey } from "../base/encoding/same-key.js";
import { SwarmkeepError, hasCode } from "../base/runtime/errors.js";
import type { KeyType } from "../base/statements/cose.js";
import type { DeviceIdentity } from "../ca/client/provisioning/identity.js";
import type { IssuanceOptions } from "./certificates/issuance.js";
import { decodeCertificate } from "../ca/core/certificate.js";
import { verifyCertificateRequest } from "../ca/core/x509/pkcs10.js";
import { keyInTpm } from "./machine/tpm-keystore.js";
import type { AgentOptions, EnrolOptions } from "./agent-interface.js";

type Device = Pick<AgentOptions, "store" | "keystore" | "checks">;

/** Returns the key in a token or TPM for which every certificate has to be, if there is one. */
export async function hardwareKey(keystore: Device["keystore"]): Promise<DeviceIdentity | undefined> {
  return keystore.tokenKey ?? keystore.tpmKey?.();
}

/** Returns a new key, or that of an unfinished request of this kind, so that a restart continues with it. */
export async function newKeyFor(
  { store, keystore }: Device,
  kind: IssuanceOptions["kind"],
  type: KeyType,
): Promise<DeviceIdentity> {
  const stored = await store.pendingRequest();
  const isPending = stored?.kind === kind && stored.key.type === type && !isSameKey(stored.key, keystore.identity.key);
  if (!isPending || (await hardwareKey(keystore)) !== undefined) return keystore.create(type);
  // The request may be that of a failed move to the TPM.
  return keystore.find(stored.key).catch((error: unknown) => {
    if (!hasCode(error, "key-missing")) throw error;
    return keystore.create(type);
  });
}

/** Returns the key that an enrolment certifies, and its join method. */
export async function keyToEnrol(
  device: Device,
  { csr, newKey }: EnrolOptions,
): Promise<Pick<IssuanceOptions, "certified" | "csr" | "joinMethod">> {
  if (csr !== undefined) {
    const { key } = verifyCertificateRequest(csr, device.checks.device);
    const certified = await device.keystore.find(expectDeviceKey(key));
    const inTpm = await device.keystore.tpmKey?.();
    if (inTpm !== undefined && !isSameKey(inTpm.key, certified.key)) throw keyInTpm();
    return { certified, csr, joinMethod: "csr" };
  }
  const { joinMethod } = device.store.provisioning;
  const certified = await (newKey === undefined ? keyInUse(device) : newKeyFor(device, "enrol", newKey));
  return { certified, csr, joinMethod };
}

/** A device that enrols again keeps its key, since its programs and peers may accept no other type. */
async function keyInUse(device: Device): Promise<DeviceIdentity> {
  const { store, keystore } = device;
  const inHardware = await hardwareKey(keystore);
  if (inHardware !== undefined) return inHardware;
  // An enrolment also replaces a damaged certificate.
  const last = await store.certificate().catch(() => undefined);
  if (last === undefined) return keystore.identity;
  const { key } = decodeCertificate(last);
  return keystore.find(key).catch((error: unknown) => {
    const isLost = error instanceof SwarmkeepError && ["key-missing", "sealed-file-damaged"].includes(error.code);
    if (!isLost) throw error;
    return keystore.create(key.type);
  });
}
