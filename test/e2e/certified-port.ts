/** A new validator shows a self-signed certificate for some seconds, and stock clients do not wait. */
import { once } from "node:events";
import { connect } from "node:tls";

import { eventually } from "./waiting.js";

/** Waits until a loopback port shows a certificate under a root in PEM, for any name. */
export async function untilCertified(port: number, ca: string | Buffer): Promise<void> {
  await eventually(`the validator at port ${port} has its certificate`, () => {
    const socket = connect({ host: "127.0.0.1", port, ca, checkServerIdentity: () => undefined });
    return once(socket, "secureConnect").finally(() => socket.destroy());
  });
}
