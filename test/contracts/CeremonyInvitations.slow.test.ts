/**
 * The order of invitation if no candidate responds, with the maximum number of candidates that a ceremony considers.
 */
import { expect } from "chai";
import { getBytes, hexlify, id, Wallet } from "ethers";

import { drawMembers } from "../../src/committee/core/sortition.js";
import { STAKE, register, type CeremonyMesh } from "./ceremony-fixture.js";
import { deployInOffice, startResharing, takeTurn } from "./rotation-fixture.js";
import { saveTransactionTime } from "./savings.js";

const SEATS = 4;
/** Maximum number of members in a genesis. */
const FOUNDERS = 128;
const CANDIDATES = 256;
/**
 * Gas limit for one transaction, well below 2^24 (EIP-7825), so that it also fits into blocks with other transactions.
 */
const CEILING = 4_000_000n;

/** Candidates in the state after admission by the swarm, without the signatures for it. */
async function admit({ chain, anchor, registry, random, members }: CeremonyMesh, count: number): Promise<void> {
  const { networkHelpers, ethers } = chain;
  const added = Array.from({ length: count }, () => new Wallet(hexlify(random(32)), ethers.provider));
  await networkHelpers.impersonateAccount(anchor.target as string);
  await networkHelpers.setBalance(anchor.target as string, STAKE);
  const asAnchor = registry.connect(await ethers.getSigner(anchor.target as string));
  await asAnchor.acceptGenesis(added.map(({ address }) => ({ account: address, operator: id(address) })));
  for (const wallet of added) {
    await networkHelpers.setBalance(wallet.address, 1000n * STAKE);
    members.push({ wallet, secret: 0n });
  }
}

/** A mesh whose turn has drawn an order of all candidates. */
async function drawn(): Promise<{ mesh: CeremonyMesh; order: readonly string[] }> {
  const mesh = await deployInOffice(SEATS, FOUNDERS);
  await admit(mesh, CANDIDATES - FOUNDERS);
  for (const member of mesh.members.slice(FOUNDERS)) await register(mesh, member);
  const ranks = Array.from({ length: CANDIDATES }, (_, rank) => rank);
  for (let from = 0; from < CANDIDATES; from += 64) await mesh.rotation.refresh(ranks.slice(from, from + 64));
  await takeTurn(mesh);
  const weights = await Promise.all(ranks.map(async (rank) => Number(await mesh.rotation.weightOf(rank))));
  const beacon = getBytes(await mesh.rotation.lastBeacon());
  const order = drawMembers(weights, beacon, 0, CANDIDATES).map((rank) => mesh.members[rank]?.wallet.address ?? "");
  await startResharing(mesh);
  return { mesh, order };
}

describe("the order of invitation", () => {
  saveTransactionTime();

  it("is processed to its end in transactions of limited gas, if no candidate responds or most have left", async () => {
    const { mesh, order } = await drawn();
    const invited = async () => [...(await mesh.ceremony.receiversOf(mesh.id))];
    const snapshot = await mesh.chain.networkHelpers.takeSnapshot();
    for (let rank = 0; ;) {
      expect(await invited()).to.deep.equal(order.slice(rank, rank + SEATS));
      rank += SEATS;
      if (rank === CANDIDATES) break;
      expect((await mesh.advanceLate()).gasUsed, `of ${rank} silent ones`).to.be.at.most(CEILING);
    }
    // After the last candidate, all are invited once more.
    await mesh.advanceLate();
    expect(await invited()).to.deep.equal(order.slice(0, SEATS));

    await snapshot.restore();
    const gone = new Set(order.slice(SEATS, CANDIDATES - SEATS));
    for (const { wallet } of mesh.members) if (gone.has(wallet.address)) await mesh.registry.connect(wallet).exit();
    expect((await mesh.advanceLate()).gasUsed).to.be.at.most(CEILING);
    expect(await invited()).to.deep.equal(order.slice(-SEATS));
  });
});
