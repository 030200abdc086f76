/** TLS options of other software that has a device's files. */
import { constants } from "node:crypto";
import type { CommonConnectionOptions, SecureContextOptions } from "node:tls";

import { parsePem, pem } from "../../src/base/encoding/pem.js";
import { type IssuerName, tlsMaterial } from "../../src/device/tls/tls.js";
import type { TestDevice } from "./device-fixture.js";

/** Options for both ends of a connection. */
export type PlainOptions = SecureContextOptions & CommonConnectionOptions;

/** Returns options with which OpenSSL alone judges the peer, by the current list. A server admits the whole mesh. */
export async function plainOptions(
  device: TestDevice | undefined,
  issuer: IssuerName = "ed25519",
): Promise<PlainOptions> {
  const { agent, keystore } = device as TestDevice;
  const { key, chain, ca, crl } = await tlsMaterial(agent, keystore, undefined, { issuer });
  return {
    key: key.export({ format: "pem", type: "pkcs8" }),
    cert: chain,
    ca,
    crl: parsePem(crl).map(({ label, der }) => pem(label, der)),
    secureOptions: constants.SSL_OP_NO_TICKET,
    requestCert: true,
  };
}
