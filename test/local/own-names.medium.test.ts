import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { ZeroAddress } from "ethers";

import { GRANT_CANCELLATION } from "../../src/operator/proposals/kinds/grant-cancellation.js";
import { GRANT } from "../../src/operator/proposals/kinds/grant.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { fundFromNode } from "../../src/committee/client/dev-account.js";
import { grantOf, grantsAndFleets, offerFleet } from "../../src/fleet/grants.js";
import { TRANSFER } from "../../src/operator/proposals/kinds/transfer.js";
import { provideGrant } from "../../src/local/registrar.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { renewOwnNames } from "../../src/local/own-names.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { REGISTRAR, walletOf } from "../committee/client/mesh-ledger.js";
import { World } from "../operator/proposals/world.js";

describe("the grants of a local mesh", () => {
  const world = new World();
  beforeEach(() => world.open(({ ethers }) => ethers.deployContract));
  afterEach(() => Promise.all([world.close(), removeScratchFolders()]));

  const localMesh = (folder: string) =>
    ({
      ledger: world.ledger,
      mesh: world.ledger.mesh,
      operator: { wallet: walletOf(7) },
      validators: async () => world.validators(),
      workspace: { folder: { file: (name: string) => join(folder, name) }, validatorPorts: [] },
    }) as unknown as LocalMesh;

  it("a local mesh gives its names a lasting grant once, unless they were cancelled or not given by up", async () => {
    const [registrar, folder] = [REGISTRAR.address, await scratchFolder()];
    for (const [name, lifetime] of Object.entries({ cancelled: "65d", due: "3650d", other: "65d", later: undefined }))
      await world.decide(GRANT, { registrar, commonName: [`${name}*`], gatewayCandidates: "0", lifetime });
    await world.decide(GRANT_CANCELLATION, { grant: ["2"] });
    const shared = { usage: ["nonRepudiation"], gatewayCandidates: "0", lifetime: "65d" };
    await world.decide(GRANT, { registrar, subject: ["O=Süd 1"], ...shared });
    await world.decide(GRANT, { registrar: walletOf(9).address, ...shared });
    const due = ["CN=due*", "O=süd 1", "usage=nonRepudiation"];
    await writeFile(join(folder, "domains.txt"), `CN=cancelled*\n${due.join("\n")}\nCN=later*\n`);
    const local = localMesh(folder);
    expect(await renewOwnNames(local, registrar)).to.deep.equal(due);
    expect(await renewOwnNames(local, registrar)).to.deep.equal([]);
  });

  it("a local mesh replaces its grant of a year by a lasting one, with the fleets that are not offered", async () => {
    const [{ ledger }, wallet, local] = [world, walletOf(21), localMesh(await scratchFolder())];
    const scope = [...((await grantsAndFleets(ledger)).grants.get(1n)?.scopes ?? [])];
    const terms = { registrar: wallet.address, scope, indexes: "1000000", gatewayCandidates: "2" };
    await world.decide(GRANT, { ...terms, lifetime: "365d" });
    const dated = await ledger.contracts.fleets.grantCount();
    await world.decide(TRANSFER, { fromGrant: ["1"], grant: String(dated) });
    await fundFromNode(ledger.endpoint, [wallet.address], 10n ** 18n);
    const offer = (to: string) => withSender(ledger.endpoint, wallet, (sender) => offerFleet(ledger, sender, 2n, to));
    const provide = () => provideGrant(local, wallet as never, scope, false);
    const grants = async () => [...(await grantsAndFleets(ledger)).fleets.values()].map(({ grantId }) => grantId);

    await offer(REGISTRAR.address);
    expect(await provide()).to.contain(`replaces grant ${dated} by one that lasts as long as the root`);
    expect(await grants()).to.deep.equal([dated + 1n, dated]);
    // A start that was killed between the grant and the move leaves the same state.
    await offer(ZeroAddress);
    expect(await provide()).to.equal("fleets put under the new grant: 1");
    expect(await provide()).to.equal(undefined);
    expect((await grantOf(ledger, wallet.address, undefined)).grantId, "the default grant").to.equal(dated + 1n);
  });
});
