/** The simulated mesh behind an HTTP proxy, for `swarmkeep-lite --proxy`. */
import { createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { type Server, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

import { seed } from "../../scripts/tooling/docs/vectors/keys.js";
import { LISTED, listing, tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import { SimulatedMesh } from "./simulated-mesh.js";

/** PKCS#8 of a P-256 key, up to its secret. */
const BEFORE_SECRET = Buffer.from("3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420", "hex");
const DER = Buffer.concat([BEFORE_SECRET, seed("listed device")]);

/** The token and the key, in PEM, of the mesh's one device. */
export const TOKEN: string = tokenWith(listing(LISTED.p256));
export const KEY: string = String(
  createPrivateKey({ key: DER, format: "der", type: "pkcs8" }).export({ format: "pem", type: "pkcs8" }),
);

export const meshWithoutDriver = (): SimulatedMesh => new SimulatedMesh(() => Promise.reject(new Error("no driver")));

/** Starts a proxy at which every request ends. */
export async function proxyTo(mesh: () => SimulatedMesh): Promise<{ server: Server; proxy: string }> {
  const server = createServer((request, response) => {
    void buffer(request).then((sent) => {
      const { hostname, pathname, search } = new URL(request.url ?? "");
      const seat = Number(/^validator-(\d)/.exec(hostname)?.[1] ?? 0);
      const asked = { seat, path: pathname + search, body: Uint8Array.from(sent) };
      const { status, body, headers = "" } = mesh().relay(asked, () => mesh().answer(asked));
      for (const [, name = "", value = ""] of headers.matchAll(/^([\w-]+): (.*)$/gm)) response.setHeader(name, value);
      return status === 0
        ? response.destroy()
        : response.writeHead(status, { "content-length": body.length }).end(body);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { server, proxy: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}
