/**
 * `tls.tss2`: the device's key as its TPM has encrypted it, for programs that take a key file but no handle. OpenSSL's
 * provider tpm2 reads this format, as `tpm2_encodeobject` writes it.
 */
import { X509Certificate } from "node:crypto";

import { DER, DerReader, der, derInteger, derOid, derSequence } from "../../base/encoding/der.js";
import { pem } from "../../base/encoding/pem.js";
import { readSubjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import { keyNotInTpm } from "../machine/tpm-keystore.js";

const LOADABLE_KEY = "2.23.133.10.1.3";
/** TPM_RH_OWNER as the parent stands for the standard storage key of that hierarchy. */
const OWNER_HIERARCHY = Uint8Array.of(0x40, 0, 0, 1);

/**
 * Returns the file's content for the key of `chain`.
 * @param known its present content
 * @throws SwarmkeepError `key-not-in-tpm`, and the errors of the TPM
 */
export async function tss2Key(
  keystore: Pick<DeviceKeystore, "wrappedKey">,
  chain: string,
  known: Uint8Array | undefined,
): Promise<string> {
  const info = new X509Certificate(chain).publicKey.export({ format: "der", type: "spki" });
  const key = readSubjectPublicKeyInfo(new DerReader(info, "key"));
  // The TPM encrypts differently each time, so a file with the key's x coordinate stays.
  const text = Buffer.from(known ?? []).toString();
  if (Buffer.from(text.split("-----")[2] ?? "", "base64").includes(Buffer.from(key.bytes.subarray(1)))) return text;
  const parts = await keystore.wrappedKey?.(key);
  if (parts === undefined) throw keyNotInTpm("--form tss2");
  const hasNoPassword = der(DER.context(0), der(DER.boolean, Uint8Array.of(0xff)));
  const strings = [parts.area, parts.wrapped].map((part) => der(DER.octetString, part));
  return pem(
    "TSS2 PRIVATE KEY",
    derSequence(derOid(LOADABLE_KEY), hasNoPassword, derInteger(OWNER_HIERARCHY), ...strings),
  );
}
