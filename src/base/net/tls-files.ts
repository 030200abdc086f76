/** The certificate and key that an operator gives a server for other software. */
import { X509Certificate, createPrivateKey } from "node:crypto";
import { type SecureContextOptions, createSecureContext } from "node:tls";

import { readLimited } from "../runtime/atomic-file.js";

/** Paths of PEM files. */
export interface TlsFiles {
  /** The server's certificate, followed by its chain. */
  readonly certificate: string;
  readonly key: string;
}

/**
 * Reads the certificate and key, and checks that TLS can use them.
 * @throws the error of `refuse`, and file system errors
 */
export async function readTlsFiles(
  files: TlsFiles,
  refuse: (problem: string, files: TlsFiles) => Error,
): Promise<SecureContextOptions> {
  const cert = Buffer.from(await readLimited(files.certificate));
  const key = Buffer.from(await readLimited(files.key));
  const options: SecureContextOptions = { cert, key, minVersion: "TLSv1.2" };
  try {
    createSecureContext(options);
    if (new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) return options;
  } catch (error) {
    throw refuse((error as Error).message, files);
  }
  throw refuse("the key is not that of the certificate", files);
}
