/** A faulty member's TLS server, at which a client arrives that means to reach another server. */
import type { KeyObject } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { type TLSSocket, createServer } from "node:tls";

import { recordHandshakes, signedHandshake } from "../../src/base/net/handshake-recorder.js";
import { OPEN_TLS_PROFILE } from "../../src/base/net/tls-profile.js";

/** Returns the handshake that the client has signed. @param cert the member's certificate for `key`, in PEM */
export async function divertedHandshake(
  key: KeyObject,
  cert: string,
  connect: (port: number) => Promise<unknown>,
): Promise<Uint8Array | undefined> {
  const credentials = { key: key.export({ format: "pem", type: "pkcs8" }), cert };
  const server = createServer({ ...OPEN_TLS_PROFILE, ...credentials, requestCert: true, rejectUnauthorized: false });
  recordHandshakes(server);
  const recorded = new Promise<Uint8Array | undefined>((resolve, reject) => {
    server.on("tlsClientError", reject).on("secureConnection", (socket: TLSSocket) => {
      resolve(signedHandshake(socket));
      socket.destroy();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const [handshake] = await Promise.all([recorded, connect(port)]).finally(() => server.close());
  return handshake;
}
