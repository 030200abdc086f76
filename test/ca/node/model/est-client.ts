/** A stock EST client with Ed25519 keys, whose signatures make the same request have the same bytes. */
import { createPrivateKey, createPublicKey, sign } from "node:crypto";

import { pem } from "../../../../src/base/encoding/pem.js";
import { EST_TYPE, clientCertHeader } from "../../../../src/base/net/est-body.js";
import { httpRequest } from "../../../../src/base/net/http-request.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { decodeCertsOnly } from "../../../../src/ca/core/x509/cms.js";
import { type Holder, seed } from "../../core/fixtures.js";

/** The bytes of PKCS#8 before an Ed25519 secret (RFC 8410, section 7). */
const PKCS8_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");

export interface ClientKey extends Holder {
  readonly pem: string;
}

export function clientKey(label: string): ClientKey {
  const secret = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed(label)]), format: "der", type: "pkcs8" });
  const bytes = Uint8Array.from(createPublicKey(secret).export({ format: "der", type: "spki" }).subarray(-32));
  return {
    key: { type: KEY_TYPE.ed25519, bytes },
    sign: (message) => sign(null, message, secret),
    pem: String(secret.export({ format: "pem", type: "pkcs8" })),
  };
}

export interface EstMessage {
  readonly csr: Uint8Array;
  readonly operation?: "simpleenroll" | "simplereenroll";
  /** Index and one-time code, joined by a colon. */
  readonly auth?: string | undefined;
  /** The client's certificate in the TLS handshake. */
  readonly tls?: { readonly certificate: Uint8Array; readonly key: ClientKey } | undefined;
  /** A certificate in the header `Client-Cert`, as a gateway sends it. */
  readonly forwarded?: Uint8Array | undefined;
}

/** Returns the certificate, or the code of the refusal. */
export async function postEst(port: number, localAddress: string, message: EstMessage): Promise<Uint8Array | string> {
  const { csr, operation = "simpleenroll", auth, tls, forwarded } = message;
  const { status, body } = await httpRequest(`https://127.0.0.1:${port}/.well-known/est/${operation}`, {
    method: "POST",
    agent: false,
    localAddress,
    auth,
    ...(tls && { key: tls.key.pem, cert: pem("CERTIFICATE", tls.certificate) }),
    headers: {
      "content-type": EST_TYPE.request,
      accept: "*/*",
      ...(forwarded && { "client-cert": clientCertHeader(forwarded) }),
    },
    body: Buffer.from(csr).toString("base64"),
    rejectUnauthorized: false,
    maximumBytes: 16_384,
    milliseconds: 300_000,
  });
  if (status === 200) return decodeCertsOnly(Buffer.from(String(body), "base64"))[0] as Uint8Array;
  return /code: (\S+)/.exec(String(body))?.[1] ?? `status ${status}`;
}
