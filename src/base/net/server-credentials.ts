/** The certificates that a server presents, which can be replaced while it is running. */
import { type KeyObject, constants } from "node:crypto";
import type { SecureContextOptions } from "node:tls";

import { pem } from "../encoding/pem.js";
import type { TlsProfile } from "./tls-profile.js";

/** Certificate chain and key that a server shows in handshakes. */
export interface ServerCredentials {
  readonly key: KeyObject;
  /** DER, the server's own certificate first. */
  readonly chain: readonly Uint8Array[];
  /** An alternative chain for clients that send a server name (SNI). */
  readonly namedChain?: readonly Uint8Array[];
  /**
   * DER. Clients are asked for a certificate issued by one of these; they may continue without one. Certificates are
   * verified with the request, when an error can be sent to the client. An empty list asks for any certificate.
   */
  readonly clientAuthorities?: readonly Uint8Array[];
}

export function contextOptions(profile: TlsProfile, credentials: ServerCredentials): SecureContextOptions {
  const { key, chain, clientAuthorities } = credentials;
  return {
    ...profile,
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
    cert: chain.map((certificate) => pem("CERTIFICATE", certificate)).join(""),
    key: key.export({ format: "pem", type: "pkcs8" }),
    // Always set `ca`, or Node would send the names of all public CAs to every client.
    ca: (clientAuthorities ?? chain.slice(-1)).map((certificate) => pem("CERTIFICATE", certificate)),
  };
}
