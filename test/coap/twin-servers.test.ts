import { join } from "node:path";

import { expect } from "chai";

import { TwinServers } from "../../src/coap/twin-servers.js";
import { createIssuerChain } from "../../src/ca/core/issuer/chain.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { NOW, meshId } from "../ca/core/fixtures.js";
import { madeChain } from "../ca/core/issuer/made-chain.js";

describe("the issuer chain in a CoAP gateway", () => {
  after(removeScratchFolders);

  it("refuses a rollback to an older issuer chain after all issuers were revoked", async () => {
    const { chain, first, trust } = await madeChain({ meshId, now: NOW });
    const revoked = await createIssuerChain({ ...chain, sequence: 2, issuers: [] }, first.sign);
    const restored = await createIssuerChain({ ...chain, sequence: 3 }, first.sign);
    let served = revoked;
    const twins = new TwinServers(
      {
        askAny: async (_, check) => check(served.encoded, { host: "127.0.0.1", port: 1 }) as never,
        isConfirmed: async () => true,
      },
      trust,
      join(await scratchFolder(), "root"),
    );
    expect(await twins.authorities().catch(String)).to.include("has no certified issuer");
    served = chain;
    expect(await twins.authorities().catch(String)).to.include("older than one seen before");
    served = restored;
    expect(await twins.authorities()).to.have.length(2);
  });
});
