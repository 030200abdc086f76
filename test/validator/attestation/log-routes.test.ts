/** Who may ask a member to store and sign batches of attestation records. */
import { expect } from "chai";

import { PATH } from "../../../src/protocol/api.js";
import type { LogKeeper } from "../../../src/validator/attestation/log-keeper.js";
import { attestationLogRoutes } from "../../../src/validator/attestation/log-routes.js";
import type { Caller } from "../../../src/validator/network/caller.js";
import type { SigningStatus } from "../../../src/validator/signing-status.js";
import { codeOf } from "../../errors.js";

const [MEMBER, CANDIDATE] = ["0xaa", "0xbb"];

describe("routes of the attestation log", () => {
  it("sign batches for members in office only, since each one is stored", async () => {
    let signed = 0;
    const keeper = { sign: async () => Uint8Array.of((signed += 1)) } as unknown as LogKeeper;
    const committee = { accounts: new Map([[3, MEMBER]]) };
    const status = { inOffice: () => ({ committee }) } as unknown as SigningStatus;
    const route = attestationLogRoutes({ keeper, deadlines: undefined as never }, status).find(
      ({ method, path }) => method === "POST" && path === PATH.attestationBatch,
    );
    const ask = async (caller: object): Promise<unknown> =>
      route?.handle({ body: new Uint8Array() } as never, caller as Caller);
    await ask({ kind: "validator", account: MEMBER });
    expect(await codeOf(ask({ kind: "validator", account: CANDIDATE }))).to.equal("not-a-member");
    expect(await codeOf(ask({ kind: "anyone" }))).to.equal("not-a-validator");
    expect(signed).to.equal(1);
  });
});
