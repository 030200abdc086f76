/** The replaced first root key signs no issuer chain, but stored chains can have its signature. */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { TAG } from "../../../src/base/statements/tags.js";
import { chainKind } from "../../../src/issuer/core/chain-kind.js";
import { addLaterRoot, createRoot, laterKeyFolder, openRootOf } from "../../../src/operator/mesh/root-ca.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf, codeOfCall } from "../../errors.js";
import { DAY, type OperatorWorld, operatorWorld } from "./operator-world.js";

describe("the issuer chain after a replacement of the root", () => {
  let world: OperatorWorld;
  let keeper: OperatorWorld["keeper"];
  const get = async (query: [string, string][]) =>
    (await world.validators[0]?.chain.routes[0]?.handle({ query: new Map(query) } as never))?.body as Uint8Array;
  const partsOf = (chain: Uint8Array) =>
    decodeCbor(chain, "chain", { maximumLength: 32_768, maximumDepth: 3 }) as Uint8Array[];

  beforeEach(async () => {
    world = await operatorWorld(await scratchFolder());
    await world.operator().add();
    const { sealer, root } = world.keeper;
    const next = await addLaterRoot(world.path, (empty) => createRoot(empty, sealer, "Next", world.state.now));
    keeper = { ...world.keeper, root: await openRootOf(next, world.path, sealer) };
    Object.assign(world.trust, { rootCertificate: next, replacedRoots: [root.certificate] });
  });
  after(removeScratchFolders);

  it("is signed only by the root in force, also for a client that asks without `roots=1`", async () => {
    world.state.now += 400 * DAY;
    const { chain } = await world.operator(keeper).renew();
    expect(partsOf(chain.encoded)).to.have.lengthOf(2);
    expect(await get([])).to.deep.equal(chain.encoded);
  });

  it("opens with the first key's signature, as version 0.7.0 stored it, and gives that signature no force", async () => {
    world.state.now += 400 * DAY;
    const [body = new Uint8Array()] = partsOf((await world.operator(keeper).renew()).chain.encoded);
    const byFirst = await world.keeper.root.sign("chain", encodeCbor([TAG.issuerChain, body]));
    const byCurrent = await keeper.root.sign("chain", encodeCbor([TAG.issuerChain, body, byFirst]));
    const [stored, kind] = [encodeCbor([body, byCurrent, byFirst]), chainKind(world.trust, nativeSignatures)];
    const chain = kind.verify(stored);
    expect([chain.issuers.map(({ number }) => number), kind.isReplaced(chain)]).to.deep.equal([[2], false]);
    expect(partsOf(chain.encoded)[2]).to.deep.equal(byFirst);
    expect(kind.isReplaced(kind.verify(encodeCbor([body, byFirst])))).to.equal(true);
    expect(codeOfCall(() => kind.verify(encodeCbor([body, byCurrent])))).to.equal("bad-signature");
  });

  it("asks an external root for the same signature in each run", async () => {
    const root = await rm(join(laterKeyFolder(world.path, keeper.root.key), "root-key.sealed")).then(() =>
      openRootOf(keeper.root.certificate, world.path, keeper.sealer),
    );
    const request = async () => {
      expect(await codeOf(world.operator({ ...keeper, root }).renew())).to.equal("root-signature-needed");
      return readFile(join(world.path, "to-sign", "issuer-chain-3.bin"));
    };
    expect(await request()).to.deep.equal(await request());
  });

  for (const [state, change] of Object.entries({
    stolen: () => Object.assign(world.trust, { wasRootStolen: true }),
    lost: () => rm(join(world.path, "root-key.sealed")),
    damaged: () => writeFile(join(world.path, "root-key.sealed"), "damaged"),
  })) {
    it(`revokes an issuer without a first key that is ${state}`, async () => {
      await change();
      await world.operator(keeper).revoke(1, "compromised");
      expect(world.served().issuers).to.deep.equal([]);
    });
  }
});
