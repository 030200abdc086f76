/** Who may ask a member to store and sign batches of attestation records. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";

import { expect } from "chai";

import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { BATCH_BYTES } from "../../../src/attestation/core/attestation-batches.js";
import type { LogKeeper } from "../../../src/attestation/node/log-keeper.js";
import { attestationLogRoutes } from "../../../src/attestation/node/log-routes.js";
import type { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { codeOf } from "../../errors.js";
import { closeAll, serve } from "../../base/net/server-fixture.js";
import { guardedRoutes } from "../../../src/committee/node/network/access.js";
import { callGuarded } from "../../committee/node/network/guarded.js";

const [MEMBER, CANDIDATE] = ["0xaa", "0xbb"];

describe("routes of the attestation log", () => {
  afterEach(closeAll);

  it("signs attestation batches only for members in office", async () => {
    let signed = 0;
    const keeper = { sign: async () => Uint8Array.of((signed += 1)) } as unknown as LogKeeper;
    const committee = { accounts: new Map([[3, MEMBER]]) };
    const status = { inOffice: () => ({ committee }) } as unknown as SigningStatus;
    const route = attestationLogRoutes({ keeper } as never, status).find(
      ({ method, path }) => method === "POST" && path === ATTESTATION_PATH.batch,
    );
    const ask = async (caller: object): Promise<unknown> =>
      callGuarded(route, { body: new Uint8Array() }, caller, committee.accounts);
    await ask({ kind: "validator", account: MEMBER });
    expect(await codeOf(ask({ kind: "validator", account: CANDIDATE }))).to.equal("not-a-member");
    expect(await codeOf(ask({ kind: "anyone" }))).to.equal("not-a-validator");
    expect(signed).to.equal(1);
  });

  it("refuses an anonymous client's attestation batch before reading its body", async () => {
    const routes = attestationLogRoutes({} as never, undefined as never);
    const { server } = await serve({
      routes: guardedRoutes(routes, { identify: () => ({ kind: "anyone" }), status: {} as SigningStatus }),
    });
    const headers = { "content-type": "application/cbor", "content-length": BATCH_BYTES };
    const target = { host: "127.0.0.1", port: server.port, path: ATTESTATION_PATH.batch };
    const sent = request({ ...target, method: "POST", headers, rejectUnauthorized: false, agent: false });
    sent.on("error", () => undefined).flushHeaders();
    const [answer] = (await once(sent, "response")) as [IncomingMessage];
    sent.destroy();
    expect(answer.statusCode).to.equal(403);
  });
});
