/** The certificate and key that the operator gives the transit server. */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { type SecureContextOptions, createSecureContext } from "node:tls";

import { readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

/** Paths of PEM files. */
export interface TlsFiles {
  /** The server's certificate, followed by its chain. */
  readonly certificate: string;
  readonly key: string;
}

/**
 * Reads the certificate and key, and checks that TLS can use them.
 * @throws SwarmkeepError `transit-tls`, and file system errors
 */
export async function readTlsFiles({ certificate, key }: TlsFiles): Promise<SecureContextOptions> {
  const options: SecureContextOptions = {
    cert: Buffer.from(await readLimited(certificate)),
    key: Buffer.from(await readLimited(key)),
    // The same minimum TLS version as Vault's default.
    minVersion: "TLSv1.2",
  };
  try {
    createSecureContext(options);
    if (new X509Certificate(options.cert as Buffer).checkPrivateKey(createPrivateKey(options.key as Buffer)))
      return options;
    throw new Error("the key is not that of the certificate");
  } catch (cause) {
    throw new SwarmkeepError(`${certificate} and ${key} cannot serve TLS: ${(cause as Error).message}`, {
      kind: "usage",
      code: "transit-tls",
      advice: "Name a certificate chain in PEM with --vault-cert, and its unencrypted key with --vault-key.",
      details: { certificate, key },
      cause,
    });
  }
}
