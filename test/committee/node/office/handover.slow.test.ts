/** A handover on request, with real validators and contracts, in a mesh without spare candidates. */
import { expect } from "chai";
import { getBytes, id } from "ethers";

import { blstBls } from "../../../../src/base/runtime/blst.js";
import { VOTE_KIND } from "../../../../src/committee/core/member-messages.js";
import { approveRepair } from "../../../../src/committee/node/office/repair-approvals.js";
import { blsPublicKey } from "../../../../src/ledger/points.js";
import { closeAll, onClose } from "../../../base/net/server-fixture.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { STAKE, present } from "../../../contracts/ceremony-fixture.js";
import { FAR } from "../../../contracts/generations-fixture.js";
import { deployInOffice, swarmSign } from "../../../contracts/rotation-fixture.js";
import { eventually } from "../../../e2e/waiting.js";
import { startCommittee } from "./validator-fixture.js";

describe("a validator that was restored after it lost its disk", () => {
  after(closeAll);
  after(removeScratchFolders);

  it("names the remedy, and signs after a handover that the other members request, without being slashed", async () => {
    const mesh = await deployInOffice(4);
    const { validators } = await startCommittee(mesh);
    let rounds = 0;
    const stepUntil = (what: string, isSo: () => boolean) =>
      eventually(
        what,
        async () => {
          // Members repeat a refused transaction only after further blocks.
          if (++rounds % 5 === 0) await mesh.chain.networkHelpers.mine(1);
          for (const validator of validators) await validator.step();
          return isSo() || undefined;
        },
        240,
      );
    await stepUntil("all sign", () => validators.every(({ term }) => term.speaking));

    const lost = present(validators.pop(), "validator");
    await lost.stop();
    const restored = await lost.restored();
    onClose(() => restored.stop());
    validators.push(restored);
    await restored.start();
    const { status } = restored;
    // It has had its share before, so the others repair it only with their operators' approval.
    const account = restored.keys.wallet.address;
    const { endpoint } = await mesh.registry.validator(account);
    for (const { folder } of validators)
      await approveRepair(folder, { account, endpoint, epoch: 1, expiry: Number(FAR) });
    await stepUntil("it has its share, and is silent", () => status.signer !== undefined && status.isDisputed);
    expect(status.doubts()).to.match(/`swarmkeep mesh handover` proposes now, or else after \d{4}-\d\d-\d\d/);

    const signature = swarmSign(mesh, mesh.rotation, "Handover", { epoch: 1n, expiry: FAR }, [1, 2, 3]);
    await mesh.rotation.requestHandover(1, FAR, signature);
    await stepUntil("all have new shares", () =>
      validators.every((one) => one.status.committee?.epoch === 2 && one.status.signer !== undefined),
    );
    expect(await mesh.registry.totalStake()).to.equal(4n * STAKE);

    // It first watches for up to a minute whether the process that it replaces still runs.
    await eventually("it signs", async () => validators.every(({ term }) => term.speaking) || undefined, 240);
    await present(validators.shift(), "validator").stop();
    const [digest, { signal }] = [getBytes(id("statement")), new AbortController()];
    const votes = validators.map(({ term }) => term.expectOffice().voting.decide(VOTE_KIND.head, 1, digest, signal));
    const key = blsPublicKey(await mesh.groupKeys.blsKey());
    for (const signed of await Promise.all(votes)) expect(blstBls.verify(key, digest, signed)).to.equal(true);
  });
});
