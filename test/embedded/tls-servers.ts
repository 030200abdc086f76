/** The files of a server that a device with mbed TLS can verify (docs/devices/mbedtls.md). */
import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";

import { SERVER_NAME, ThrowAwayCa } from "../docs/throw-away-ca.js";

export interface OrdinaryServer {
  /** For `Programs.mosquitto` and `Programs.nginx`. */
  readonly folder: string;
  /** The name in the server's certificate, and the CA of that certificate in DER. */
  readonly name: string;
  readonly anchor: Uint8Array;
}

/** Gives a server a P-256 certificate of an ordinary CA, and the mesh's `ca.crt` and `crl.pem` for its clients. */
export async function ordinaryServer(anchors: string, list: string): Promise<OrdinaryServer> {
  const ca = await ThrowAwayCa.create("p256", "An ordinary CA");
  const anchor = new X509Certificate(ca.read("ca.crt")).raw;
  writeFileSync(ca.file("ca.crt"), anchors);
  writeFileSync(ca.file("crl.pem"), list);
  return { folder: ca.folder, name: SERVER_NAME, anchor };
}
