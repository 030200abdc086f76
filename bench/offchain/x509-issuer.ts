/** Issues the certificate of a device with a P-256 key, signed by 5 of 7 on one thread (see frost-signer.ts). */
import { meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import { certificateFields, meshId, p256Holder, trust } from "../../test/ca/core/fixtures.js";
import { frostSigner } from "./frost-signer.js";

/** Returns the function that issues one certificate after another. */
export function x509Issuer(): (count: number) => Promise<void> {
  const { sign } = frostSigner();
  const authority = meshAuthority({ ...trust, meshId });
  const { key } = p256Holder();
  const fields = certificateFields({ key });
  const issue = async (index: number): Promise<Uint8Array> => {
    // The key is another object each time, since encoded keys are cached.
    const tbs = deviceCertificateToSign({ ...fields, index, key: { ...key } }, [], authority);
    return signedBySwarm(tbs, await sign(tbs));
  };
  return async (count) => {
    for (let index = 1; index <= count; index++) await issue(index);
  };
}
