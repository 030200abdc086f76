import { dirname, join } from "node:path";

import { expect } from "chai";

import { TwinServers } from "../../src/coap/twin-servers.js";
import { type IssuerChain, createIssuerChain } from "../../src/issuer/core/chain.js";
import { createRootCrl } from "../../src/ca/core/roots/root-crl.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { NOW, meshId } from "../ca/core/fixtures.js";
import { madeChain } from "../issuer/core/made-chain.js";
import { withFullDisk } from "../device/full-disk.js";

const { chain, first, second, trust } = await madeChain({ meshId, now: NOW });
const signed = (changes: Partial<IssuerChain>) => createIssuerChain({ ...chain, ...changes }, first.sign);
const entries = chain.issuers.map(({ certificate: { serial } }) => ({
  serial,
  revoked: NOW,
  reason: "compromised" as const,
}));
const rootCrl = await createRootCrl({ ...chain.rootCrl, number: 2, entries }, chain.root, second.sign);
const revoked = await signed({ sequence: 2, rootCrl, issuers: [] });

describe("the issuer chain in a CoAP gateway", () => {
  let path: string;
  beforeEach(async () => void (path = join(await scratchFolder(), "chain")));
  after(removeScratchFolders);

  /** Starts the gateway again. The validator that it asks serves `served`, and f + 1 validators serve `common`. */
  const start = (served: IssuerChain, common: IssuerChain | undefined) =>
    new TwinServers(
      {
        askAny: async (_, check) => check(served.encoded, { host: "127.0.0.1", port: 1 }) as never,
        isConfirmed: async (_, agrees) => common !== undefined && agrees(common.encoded),
      },
      trust,
      path,
    );
  const outcome = (...served: Parameters<typeof start>) =>
    start(...served)
      .authorities()
      .then(() => "taken", String);

  it("stores a revocation that it has learnt with a full disk, once there is room", async () => {
    await outcome(chain, chain);
    const twins = start(revoked, revoked);
    await withFullDisk(dirname(path), () => twins.authorities().catch(String));
    await twins.authorities().catch(String);
    expect(await outcome(chain, chain)).to.include("older than one seen before");
  });

  it("refuses a rollback to an older issuer chain after all issuers were revoked", async () => {
    expect(await outcome(revoked, revoked)).to.include("has no certified issuer");
    expect(await outcome(chain, chain)).to.include("older than one seen before");
  });

  it("takes no later chain with an earlier CRL from the root key and f validators", async () => {
    const forged = await signed({ sequence: 99 });
    expect(await outcome(forged, revoked)).to.include("too few");
    await outcome(revoked, revoked);
    expect(await outcome(forged, forged)).to.include("older than one seen before");
  });

  it("takes no later chain without issuers from the root key and f validators", async () => {
    const forged = await signed({ sequence: 99, issuers: [] });
    for (const state of ["without", "with"]) {
      expect(await outcome(forged, chain), `${state} a stored chain`).to.include("too few");
      expect(await outcome(chain, chain)).to.equal("taken");
    }
  });

  it("takes a revocation from one validator, also after a chain with a far higher number", async () => {
    await outcome(chain, chain);
    expect(await outcome(await signed({ sequence: 99 }), undefined)).to.equal("taken");
    expect(await outcome(revoked, undefined)).to.include("has no certified issuer");
  });
});
