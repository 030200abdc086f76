/** Chooses the key of a device's next certificate. */
import { expectDeviceKey } from "../base/encoding/certified-key.js";
import { isSameKey } from "../base/encoding/same-key.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { KeyType } from "../base/statements/cose.js";
import type { DeviceIdentity } from "../ca/client/provisioning/identity.js";
import type { IssuanceOptions } from "./certificates/issuance.js";
import { decodeCertificate } from "../ca/core/certificate.js";
import { verifyCertificateRequest } from "../ca/core/x509/pkcs10.js";
import type { AgentOptions, EnrolOptions } from "./agent-interface.js";

type Device = Pick<AgentOptions, "store" | "keystore" | "checks">;

/** Returns a new key, or that of an unfinished request of this kind, so that a restart continues with it. */
export async function newKeyFor(
  { store, keystore }: Device,
  kind: IssuanceOptions["kind"],
  type: KeyType,
): Promise<DeviceIdentity> {
  const stored = await store.pendingRequest();
  if (stored?.kind === kind && stored.key.type === type && !isSameKey(stored.key, keystore.identity.key)) {
    return keystore.find(stored.key);
  }
  return keystore.create(type);
}

/** Returns the key that an enrolment certifies, and its join method. */
export async function keyToEnrol(
  device: Device,
  { csr, newKey }: EnrolOptions,
): Promise<Pick<IssuanceOptions, "certified" | "csr" | "joinMethod">> {
  if (csr !== undefined) {
    const { key } = verifyCertificateRequest(csr, device.checks.device);
    return { certified: await device.keystore.find(expectDeviceKey(key)), csr, joinMethod: "csr" };
  }
  const { joinMethod } = device.store.provisioning;
  const certified = await (newKey === undefined ? keyInUse(device) : newKeyFor(device, "enrol", newKey));
  return { certified, csr, joinMethod };
}

/** A device that enrols again keeps its key, since its programs and peers may accept no other type. */
async function keyInUse(device: Device): Promise<DeviceIdentity> {
  const { store, keystore } = device;
  if (keystore.tokenKey !== undefined) return keystore.tokenKey;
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
