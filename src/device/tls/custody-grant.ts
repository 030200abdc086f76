/** Keeps the grant with which a custody client acts as this device without having its key. */
import { X509Certificate } from "node:crypto";
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { DerReader } from "../../base/encoding/der.js";
import { readSubjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import {
  DEVICE_GRANT_BYTES,
  DEVICE_GRANT_FILE,
  DEVICE_GRANT_SECONDS,
  decodeDeviceGrant,
  deviceGrantToSign,
  encodeDeviceGrant,
  isGrantedTo,
} from "../../ca/core/device-grant.js";

/** Age at which a grant is replaced. A grant that a wrong clock has dated this far ahead is replaced too. */
const RENEWAL_SECONDS = 43_200;

export interface CustodyGrantOptions {
  readonly folder: string;
  readonly keystore: Pick<DeviceKeystore, "find">;
  /** Pin of the client's key. */
  readonly client: Uint8Array;
  /** The content of tls.crt. */
  readonly chain: string;
  readonly nowSeconds: number;
}

/** Signs a new grant if that is due. @throws the errors of the keystore, and those of files */
export async function keepCustodyGrant({
  folder,
  keystore,
  client,
  chain,
  nowSeconds,
}: CustodyGrantOptions): Promise<void> {
  const path = join(folder, DEVICE_GRANT_FILE);
  const { raw, publicKey } = new X509Certificate(chain);
  const next = { until: Math.floor(nowSeconds) + DEVICE_GRANT_SECONDS.standard, certificate: Uint8Array.from(raw) };
  const known = await readIfPresent(path, DEVICE_GRANT_BYTES)
    .then((content) => content && decodeDeviceGrant(Uint8Array.from(content)))
    .catch(() => undefined);
  const isRecent = known !== undefined && Math.abs(next.until - known.until) < RENEWAL_SECONDS;
  if (isRecent && equalBytes(known.certificate, next.certificate) && isGrantedTo(client, known, nativeSignatures))
    return;
  const key = readSubjectPublicKeyInfo(new DerReader(publicKey.export({ format: "der", type: "spki" }), "key"));
  const signature = await (await keystore.find(key)).sign(deviceGrantToSign(client, next));
  // The grant is no secret: only the holder of the client's key can use it.
  await writeAtomically(path, encodeDeviceGrant({ ...next, signature }), PUBLIC_FILE);
}
