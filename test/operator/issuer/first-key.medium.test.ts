/** Agents before 0.4.0 get issuer chains under the first root key after its replacement. */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { underFirstKey } from "../../../src/issuer/core/compat/first-key-chain.js";
import { verifyIssuerChain } from "../../../src/issuer/core/chain.js";
import { chainKind } from "../../../src/issuer/core/chain-kind.js";
import { addLaterRoot, createRoot, laterKeyFolder, openRootOf } from "../../../src/operator/mesh/root-ca.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf, codeOfCall } from "../../errors.js";
import { DAY, MESH_ID, type OperatorWorld, operatorWorld } from "./operator-world.js";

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

  it("brings later issuers to earlier agents, in a form that has no force for others", async () => {
    world.state.now += 400 * DAY;
    const { chain } = await world.operator(keeper).renew();
    const [earlier, kind] = [await get([]), chainKind(world.trust, nativeSignatures)];
    const first = { meshId: MESH_ID, rootCertificate: world.keeper.root.certificate };
    expect(partsOf(earlier)).to.have.lengthOf(2);
    expect(verifyIssuerChain(earlier, first, nativeSignatures).issuers.map(({ number }) => number)).to.deep.equal([2]);
    expect(kind.isReplaced(kind.verify(earlier))).to.equal(true);
    expect(await get([["roots", "1"]])).to.deep.equal(chain.encoded);
    const stripped = encodeCbor(partsOf(chain.encoded).slice(0, 2));
    expect(codeOfCall(() => kind.verify(stripped))).to.equal("bad-signature");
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
      expect([world.served().issuers, underFirstKey(world.served())]).to.deep.equal([[], undefined]);
    });
  }
});
