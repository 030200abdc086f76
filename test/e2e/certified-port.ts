/** A new validator shows a self-signed certificate for some seconds, and stock clients do not wait. */
import { once } from "node:events";
import { connect } from "node:tls";

import { eventually } from "./waiting.js";

/**
 * Waits until a loopback port shows a certificate that is not self-signed. It verifies no chain, since OpenSSL does not
 * follow a mesh's clock that is set ahead.
 */
export async function untilCertified(port: number): Promise<void> {
  await eventually(`the validator at port ${port} has its certificate`, async () => {
    const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false });
    try {
      await once(socket, "secureConnect");
      const certificate = socket.getPeerX509Certificate();
      return certificate?.verify(certificate.publicKey) === false || undefined;
    } finally {
      socket.destroy();
    }
  });
}
