/** Issues the certificate of a device with a P-256 key, signed by 5 of 7 on one thread (see frost-signer.ts). */
import type { DeviceKey } from "../../src/base/encoding/cose-key.js";
import { meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import { certificateFields, meshId, trust } from "../../test/ca/core/fixtures.js";
import { frostSigner } from "./frost-signer.js";

/** Returns the function that certifies a key, each time for the next device. */
export function x509Issuer(): (key: DeviceKey) => Promise<Uint8Array> {
  const { sign } = frostSigner();
  const authority = meshAuthority({ ...trust, meshId });
  const fields = certificateFields();
  let index = 0;
  return async (key) => {
    const tbs = deviceCertificateToSign({ ...fields, index: ++index, key }, [], authority);
    return signedBySwarm(tbs, await sign(tbs));
  };
}
