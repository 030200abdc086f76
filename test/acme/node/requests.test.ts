/** ACME clients that share an address. Accounts are stand-ins: the URL of each is the index of its device. */
import { Agent } from "node:https";

import { expect } from "chai";

import { refused } from "../../../src/base/statements/errors.js";
import type { Jws } from "../../../src/acme/node/jws.js";
import { type AcmeOptions, acmeRoutes } from "../../../src/acme/node/routes.js";
import { closeAll, onClose, serve } from "../../base/net/server-fixture.js";
import { send } from "./acme-user.js";

describe("ACME clients behind one address", () => {
  afterEach(closeAll);

  it("are served beyond the limit of strangers, which still stops forged requests", async () => {
    const base = (): string => `https://127.0.0.1:${server.port}`;
    async function signerOf({ header }: Jws): Promise<{ index: number }> {
      if (header["kid"] === "forged") throw refused("wrong-key", "the signature is wrong", "Sign again.");
      return { index: Number(header["kid"]) };
    }
    const options = { base, orderingAt: async () => base(), accounts: { signerOf }, nowSeconds: () => 1 };
    const limits = { requestsPerAddress: 30, windowMilliseconds: 1e12 };
    const { server } = await serve({ routes: acmeRoutes(options as unknown as AcmeOptions), limits });
    const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
    onClose(() => agent.destroy());

    async function visit(kid: string): Promise<number> {
      const url = `${base()}/acme/directory`;
      await send(agent, "GET", url);
      const nonce = (await send(agent, "HEAD", `${base()}/acme/nonce`)).headers["replay-nonce"];
      const header = Buffer.from(JSON.stringify({ alg: "ES256", url, nonce, kid })).toString("base64url");
      const body = Buffer.from(JSON.stringify({ protected: header, payload: "", signature: "AAAA" }));
      return (await send(agent, "POST", url, body)).status;
    }

    for (let index = 0; index < 100; index++) expect(await visit(String(index)), `device ${index}`).to.equal(200);
    for (let forged = 0; forged < 10; forged++) await visit("forged");
    expect(await visit("forged")).to.equal(429);
  });
});
