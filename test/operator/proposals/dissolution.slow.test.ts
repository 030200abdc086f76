/** `mesh dissolve` on the real contracts, and what validators and the beneficiary do afterwards. */
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { ZeroAddress, getAddress, parseEther } from "ethers";

import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { keyStanding } from "../../../src/committee/client/key-standing.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { Projection } from "../../../src/ledger/projection.js";
import { deliveryOf, newDevice } from "../../../src/local/new-device.js";
import { continueRecovery } from "../../../src/operator/mesh/recovery.js";
import type { RootAuthority } from "../../../src/operator/mesh/root-ca.js";
import { DISSOLUTION } from "../../../src/operator/proposals/kinds/dissolution.js";
import { REKEY } from "../../../src/operator/proposals/kinds/rekey.js";
import type { AnyProposalKind } from "../../../src/operator/proposals/proposal-kind.js";
import { claimRest, payIntoPool } from "../../../src/operator/validators/rewards.js";
import { exitInWords, startExit, withdrawStake } from "../../../src/operator/validators/stake.js";
import { contextOf } from "../../../src/terminal/command.js";
import { chosen } from "../../../src/terminal/contexts.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { walletOf } from "../../committee/client/mesh-ledger.js";
import { PARAMETERS, secretOf } from "../../contracts/mesh.js";
import { release4 } from "../../contracts/releases.js";
import { codeOf } from "../../errors.js";
import { RootedWorld, rootOf } from "./rooted-world.js";
import { World } from "./world.js";

const HEIR = 11;
const beneficiary = walletOf(HEIR).address;

describe("the dissolution of a mesh", () => {
  const world = new RootedWorld();
  before(() => world.found());
  beforeEach(() => world.reset());
  after(() => world.close());
  after(removeScratchFolders);

  async function dissolve(root: RootAuthority = world.root): Promise<void> {
    const kind: AnyProposalKind = DISSOLUTION;
    const proposal = await world.propose(kind, { beneficiary });
    await world.submit(kind, await kind.signedByRoot(world.ledger, root, proposal));
  }

  it("returns every member's stake, and leaves the rest of the pool to the beneficiary", async () => {
    const { ledger } = world;
    const amount = parseEther("3");
    await world.as(8, (sender) => payIntoPool(ledger, sender, { amount, grantId: 1n }));
    const refusalOf = (i: number) => world.as(i, (sender) => claimRest(ledger, sender)).catch(String);
    expect(await refusalOf(HEIR)).to.contain("the mesh is not dissolved");
    await dissolve();
    expect(await keyStanding(ledger)).to.deep.equal({ areStolen: false, beneficiary });
    const { rewards } = await world.projection();
    expect([rewards.unallotted, rewards.totalOwed, rewards.earningsOf(beneficiary).owed]).to.deep.equal([
      0n,
      amount,
      amount,
    ]);
    expect(await refusalOf(9)).to.contain(`the beneficiary is ${beneficiary}`);
    expect(await world.as(HEIR, (sender) => claimRest(ledger, sender))).to.include({ amount });
    expect(await refusalOf(HEIR)).to.contain("was claimed already");

    expect(String(await world.as(0, (sender) => exitInWords(ledger, sender)))).to.contain("The mesh was dissolved");
    const members = [0, 1, 2, 3];
    for (const i of members)
      expect((await world.as(i, (sender) => startExit(ledger, sender))).withdrawable).not.to.equal(0);
    await world.mesh.on.networkHelpers.time.increase(PARAMETERS.unbondingSeconds);
    for (const i of members) {
      expect(await world.as(i, (sender) => withdrawStake(ledger, sender))).to.include({
        amount: PARAMETERS.minimumStake,
      });
    }
  });

  it("is named as the reason by proposals, recoveries and validators, also after a snapshot", async () => {
    await dissolve();
    expect(await codeOf(world.propose(REKEY, {}))).to.equal("mesh-dissolved");
    expect(await codeOf(world.as(0, (sender) => continueRecovery(world.ledger, sender)))).to.equal("mesh-dissolved");
    const restored = new Projection();
    restored.restore((await world.projection()).save());
    const status = Object.assign(new SigningStatus(restored), { silence: undefined, finalised: { number: 1 } });
    expect(status.silence).to.contain("dissolved");
    expect(() => status.inOffice())
      .to.throw()
      .with.property("code", "mesh-dissolved");
  });

  it("is named as the reason by `device new`, before it creates a batch", async () => {
    const [folder, passphrase] = [await scratchFolder(), "a passphrase of a test"];
    const [registrar, passphraseFile] = [join(folder, "registrar"), join(folder, "passphrase")];
    await writeFile(passphraseFile, passphrase, { mode: 0o600 });
    const { rpc, chainId, meshId, anchor } = world.ledger.mesh;
    const file = { ...TEST_MESH, rpc, chainId, meshId, anchor, deployedBlock: 0, ownNode: true };
    await (await createRegistrarFolder(registrar, passphrase, file, LIGHT_KDF)).close();
    await dissolve();
    const named = chosen({ name: "ended", folders: { registrar } });
    const caller = contextOf({ named, passphraseFile, data: join(folder, "device") });
    expect(await codeOf(newDevice(caller, {}, "after-the-end"))).to.equal("mesh-dissolved");
    expect(existsSync(await deliveryOf({ ...caller, dataFolder: () => registrar }, "single.after-the-end"))).to.equal(
      false,
    );
  });

  it("needs a beneficiary, the root key in force, and the committee", async () => {
    for (const options of [{}, { beneficiary: ZeroAddress }]) {
      expect(await codeOf(world.propose(DISSOLUTION, options))).to.equal("option-missing");
    }
    expect(await codeOf(dissolve(await rootOf(secretOf(12n))))).to.equal("root-not-in-force");
    world.answers = 0;
    expect(await codeOf(dissolve().finally(() => (world.answers = Infinity)))).to.equal("too-few-parts");
    expect(await world.current.anchor.beneficiary()).to.equal(ZeroAddress);
  });

  it("refuses a beneficiary that has no checksum and was never used, and warns of one that has a checksum", async () => {
    const mistyped = `0xab${beneficiary.slice(4).toLowerCase()}`;
    expect(await codeOf(world.propose(DISSOLUTION, { beneficiary: mistyped }))).to.equal("bad-address");
    const kind: AnyProposalKind = DISSOLUTION;
    const notesOf = async (given: string) =>
      String(await kind.notes(world.ledger, await world.propose(kind, { beneficiary: given })));
    expect(await notesOf(getAddress(mistyped))).to.contain("was never used");
    expect(await notesOf(beneficiary.toLowerCase())).not.to.contain("was never used");
  });

  it("is refused for contracts of release 4, with the advice to move", async () => {
    const old = new World();
    await old.open(release4);
    expect(await codeOf(old.propose(DISSOLUTION, { beneficiary }).finally(() => old.close()))).to.equal(
      "contracts-too-old",
    );
  });
});
