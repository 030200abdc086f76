import { expect } from "chai";
import { getBytes, keccak256 } from "ethers";

import { g2ForLedger } from "../../src/base/crypto/points.js";
import { nobleBls } from "../../src/base/crypto/bls.js";
import { drawMembers } from "../../src/committee/core/sortition.js";
import { candidateWeight } from "../../src/base/statements/weight.js";
import { WEIGHT } from "../../src/base/statements/sortition.js";
import { contractsOf, hold } from "./measurement-fixture.js";
import {
  DAY,
  FAR,
  GROUP_SECRET,
  NO_SIGNATURE,
  PARAMETERS,
  blsSign,
  connection,
  deployMesh,
  gasOf,
  genesisOf,
  officeOf,
  passProbation,
  registrationOf,
  secretOf,
  submit,
  word,
  type Mesh,
  type Signer,
} from "./mesh.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, mine, time } = networkHelpers;

const STAKE = PARAMETERS.minimumStake;
const REGISTERED = 6;
/** Ranks of the candidates. The last two have not registered. */
const RANKS = [0, 1, 2, 3, 4, 5, 6, 7];
const FINALITY = PARAMETERS.finalityBlocks;

/** A mesh with a genesis: candidate i of the first six has staked i + 1 times the minimum. */
async function begin(parameters: Partial<typeof PARAMETERS> = {}): Promise<Mesh> {
  const mesh = await deployMesh(connection);
  await submit(mesh, await genesisOf(mesh, parameters));
  for (let i = 0; i < REGISTERED; i++) await register(mesh, i);
  return mesh;
}

async function register(mesh: Mesh, rank: number): Promise<void> {
  const member = mesh.members[rank] as Signer;
  const registration = await registrationOf(mesh, member.address, secretOf(100n + BigInt(rank)), 100n + BigInt(rank));
  await mesh.registry.connect(member).register(registration, { value: STAKE * BigInt(rank + 1) });
}

async function impersonate(contract: string): Promise<Signer> {
  await networkHelpers.setBalance(contract, 10n * STAKE);
  return ethers.getImpersonatedSigner(contract);
}

async function begun(): Promise<Mesh> {
  return begin();
}

/** Additionally has weights and a committee whose epoch is over. */
async function due(): Promise<Mesh> {
  return ready(await begun());
}

async function ready(mesh: Mesh): Promise<Mesh> {
  await mesh.ceremony.install(officeOf(mesh));
  await mesh.rotation.refresh(RANKS);
  await time.increase(DAY);
  return mesh;
}

/** Additionally has frozen weights. */
async function frozen(): Promise<Mesh> {
  const mesh = await due();
  await mesh.rotation.freeze();
  return mesh;
}

/** Additionally has a beacon. */
async function drawn(): Promise<Mesh> {
  const mesh = await frozen();
  await mine(FINALITY);
  await mesh.rotation.postBeacon(2n, (await beaconOf(mesh)).signature);
  return mesh;
}

type Fields = { epoch: bigint; previous: Uint8Array; blockNumber: bigint; prevrandao: Uint8Array };

/** The beacon of the current turn and the signature of which it is the hash; `changed` and `secret` make it invalid. */
async function beaconOf(mesh: Mesh, changed: Partial<Fields> = {}, secret = GROUP_SECRET) {
  const { epoch, blockNumber, prevrandao } = await mesh.rotation.turn();
  const previous = getBytes(await mesh.rotation.lastBeacon());
  const fields = { epoch, previous, blockNumber, prevrandao: getBytes(prevrandao), ...changed };
  const digest = await mesh.digest(mesh.rotation, "Beacon", fields);
  const value = keccak256(g2ForLedger(nobleBls.sign(secret, digest)));
  return { digest, signature: blsSign(secret, digest), value };
}

async function weightsOf({ rotation }: Mesh): Promise<bigint[]> {
  return Promise.all(RANKS.map((rank) => rotation.weightOf(rank)));
}

/** Weight of a candidate without measurements. */
function newcomer(stake: bigint): bigint {
  const { weight } = candidateWeight({ stake, minimumStake: STAKE, quality: 0, reputation: WEIGHT.neutral });
  return BigInt(weight);
}

/** Signs the swarm's next decision on the committee's size, or number `decision`. */
async function resizing(mesh: Mesh, seats: bigint, expiry = FAR, decision?: bigint) {
  const next = decision ?? (await mesh.rotation.decisions()) + 1n;
  return mesh.swarmSign(mesh.rotation, "CommitteeResize", { seats, decision: next, expiry });
}

describe("Rotation", () => {
  describe("weights", () => {
    it("follow from the stake and a common class of new candidates, are refreshed by any account, and add up to the total", async () => {
      const mesh = await loadFixture(begun);
      const { rotation } = mesh;
      await expect(rotation.connect(mesh.stranger).refresh([2, 2, 7]))
        .to.emit(rotation, "WeightChanged")
        .withArgs(2n, mesh.members[2]?.address, newcomer(3n * STAKE));
      expect(await rotation.totalWeight()).to.equal(newcomer(3n * STAKE));
      await rotation.refresh(RANKS);
      const weights = [1n, 2n, 3n, 4n, 5n, 6n, 0n, 0n].map((part) => newcomer(part * STAKE));
      expect(await weightsOf(mesh)).to.deep.equal(weights);
      expect(await rotation.totalWeight()).to.equal(weights.reduce((sum, weight) => sum + weight));
      // Nothing changed, so there is nothing to update.
      await expect(rotation.refresh(RANKS)).to.be.revertedWithCustomError(rotation, "NothingStale");
    });

    it("follow the stake up and down, and are 0 for candidates that were slashed below half, are jailed or exit", async () => {
      const mesh = await loadFixture(begun);
      const { rotation, registry } = mesh;
      await rotation.refresh(RANKS);
      await registry.connect(mesh.members[0] as Signer).addStake({ value: STAKE / 1_000n });
      await registry.connect(mesh.members[1] as Signer).exit();
      for (let i = 0; i < 4; i++) await mesh.ceremony.slash((mesh.members[2] as Signer).address, 0);
      for (let i = 0; i < 4; i++) await mesh.ceremony.slash((mesh.members[0] as Signer).address, 0);
      const left = await registry.stakeAt(0);
      expect(left).to.deep.equal([mesh.members[0]?.address, 0n]);
      expect(await rotation.currentWeightOf(1)).to.deep.equal([mesh.members[1]?.address, 0n]);
      await rotation.refresh(RANKS);
      const slashed = (3n * STAKE * 8n ** 4n) / 10n ** 4n;
      const weights = [0n, 0n, slashed, 4n * STAKE, 5n * STAKE, 6n * STAKE, 0n, 0n].map(newcomer);
      expect(await weightsOf(mesh)).to.deep.equal(weights);
      expect(await rotation.totalWeight()).to.equal(weights.reduce((sum, weight) => sum + weight));
    });

    it("have their maximum at 131 times the minimum stake", async () => {
      const mesh = await loadFixture(begun);
      await mesh.registry.connect(mesh.members[5] as Signer).addStake({ value: 200n * STAKE });
      await mesh.rotation.refresh([5]);
      expect(await mesh.rotation.weightOf(5)).to.equal(newcomer(132n * STAKE));
      expect(newcomer(206n * STAKE)).to.equal(newcomer(132n * STAKE));
    });

    it("are locked during a turn, and unlocked by the next change of office, also a reversion", async () => {
      const mesh = await loadFixture(frozen);
      const { rotation } = mesh;
      const { blockNumber } = await rotation.turn();
      await mesh.registry.connect(mesh.members[0] as Signer).addStake({ value: STAKE });
      await expect(rotation.refresh([0]))
        .to.be.revertedWithCustomError(rotation, "WeightsFrozen")
        .withArgs(2n, blockNumber);
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await rotation.refresh([0]);
      expect(await rotation.weightOf(0)).to.equal(newcomer(2n * STAKE));
    });
  });

  describe("freeze", () => {
    it("records the block, its randomness and the sizes, called by any account", async () => {
      const mesh = await loadFixture(due);
      const { rotation } = mesh;
      const sent = await rotation.connect(mesh.stranger).freeze();
      const number = (await sent.wait())?.blockNumber ?? 0;
      const { mixHash } = (await ethers.provider.send("eth_getBlockByNumber", [`0x${number.toString(16)}`, false])) as {
        mixHash: string;
      };
      const { epoch, seats, candidates, blockNumber, prevrandao } = await rotation.turn();
      expect([epoch, seats, candidates, blockNumber]).to.deep.equal([2n, 4n, 6n, BigInt(number)]);
      expect(prevrandao).to.equal(mixHash);
      await expect(sent).to.emit(rotation, "Frozen").withArgs(2n, blockNumber, prevrandao, 4n, 6n);
      expect(await rotation.isFrozen()).to.equal(true);
    });

    it("is refused in a mesh without rotation, and before the first committee", async () => {
      const still = await begin({ epochSeconds: 0 });
      await still.ceremony.install(officeOf(still));
      await expect(still.rotation.freeze()).to.be.revertedWithCustomError(still.rotation, "RotationOff");
      const mesh = await loadFixture(begun);
      await expect(mesh.rotation.freeze()).to.be.revertedWithCustomError(mesh.rotation, "NoCommittee");
    });

    it("is refused before the epoch is over, with the time of its end", async () => {
      const mesh = await loadFixture(begun);
      await mesh.ceremony.install(officeOf(mesh));
      const until = (await mesh.groupKeys.since()) + DAY;
      await mesh.rotation.refresh(RANKS);
      await time.setNextBlockTimestamp(until - 1n);
      await expect(mesh.rotation.freeze())
        .to.be.revertedWithCustomError(mesh.rotation, "EpochLasts")
        .withArgs(1n, until);
      await time.setNextBlockTimestamp(until);
      await mesh.rotation.freeze();
    });

    it("is refused twice in a turn", async () => {
      const mesh = await loadFixture(frozen);
      const { blockNumber } = await mesh.rotation.turn();
      await expect(mesh.rotation.freeze())
        .to.be.revertedWithCustomError(mesh.rotation, "WeightsFrozen")
        .withArgs(2n, blockNumber);
    });

    it("is refused during a probation, with the head that ends it", async () => {
      const mesh = await loadFixture(drawn);
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await time.increase(DAY);
      const { head } = await mesh.groupKeys.probation();
      await expect(mesh.rotation.freeze())
        .to.be.revertedWithCustomError(mesh.rotation, "InProbation")
        .withArgs(2n, head);
      await passProbation(mesh);
      await mesh.rotation.freeze();
      expect((await mesh.rotation.turn()).epoch).to.equal(3n);
    });

    it("is refused with fewer weighted candidates than seats", async () => {
      const mesh = await loadFixture(begun);
      await mesh.ceremony.install(officeOf(mesh));
      for (const rank of [1, 2, 4]) await mesh.registry.connect(mesh.members[rank] as Signer).exit();
      await time.increase(DAY);
      await expect(mesh.rotation.freeze())
        .to.be.revertedWithCustomError(mesh.rotation, "TooFewWeights")
        .withArgs(3n, 4n);
      await register(mesh, 6);
      await mesh.rotation.freeze();
    });

    it("weighs every eligible candidate, although an attacker has refreshed only its own", async () => {
      const mesh = await loadFixture(begun);
      await mesh.ceremony.install(officeOf(mesh));
      await mesh.rotation.refresh([2, 3, 4, 5]);
      await time.increase(DAY);
      await mesh.rotation.connect(mesh.stranger).freeze();
      expect(await weightsOf(mesh)).to.deep.equal([1n, 2n, 3n, 4n, 5n, 6n, 0n, 0n].map((n) => newcomer(n * STAKE)));
      expect(await mesh.rotation.isFrozen()).to.equal(true);
    });

    it("weighs a candidate that had no weight in an earlier turn, or whose weight was zeroed for a time", async () => {
      const mesh = await loadFixture(frozen);
      const { rotation, registry } = mesh;
      const slashed = mesh.members[0] as Signer;
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await passProbation(mesh);
      for (let i = 0; i < 4; i++) await mesh.ceremony.slash(slashed.address, 0);
      await expect(rotation.refresh([0]))
        .to.emit(rotation, "WeightChanged")
        .withArgs(0n, slashed.address, 0n);
      await registry.connect(slashed).addStake({ value: STAKE - (await registry.validator(slashed)).stake });
      await register(mesh, 7);
      await time.increase(DAY);
      await rotation.freeze();
      expect(await weightsOf(mesh)).to.deep.equal([1n, 2n, 3n, 4n, 5n, 6n, 0n, 8n].map((n) => newcomer(n * STAKE)));
    });

    it("weighs the candidates whose quality has changed, although an attacker has refreshed only its own", async () => {
      const mesh = await loadFixture(due);
      const { rotation } = mesh;
      const view = { qualities: RANKS.map(() => 15), participation: [15, 15, 15, 15] };
      await hold(await contractsOf(mesh), new Map([1, 2, 3, 4].map((seat) => [seat, view])));
      await rotation.refresh([5]);
      const before = await rotation.weightOf(0);
      await rotation.freeze();
      const current = await Promise.all(RANKS.map(async (rank) => (await rotation.currentWeightOf(rank)).weight));
      expect(await weightsOf(mesh)).to.deep.equal(current);
      expect(current[0]).to.be.above(before);
      await expect(rotation.markStale(0, 1)).to.be.revertedWithCustomError(rotation, "WrongCaller");
    });

    it("spends no gas on a candidate that was seen to have left", async () => {
      const { rotation, registry, members } = await loadFixture(due);
      const before = await rotation.freeze.estimateGas();
      await registry.connect(members[4] as Signer).exit();
      await rotation.refresh([4]);
      expect(await rotation.freeze.estimateGas()).to.equal(before);
    });

    it("takes several calls of limited gas for many candidates, which changes of candidates do not repeat", async () => {
      const mesh = await loadFixture(due);
      const { rotation, registry } = mesh;
      const anchor = await impersonate(mesh.anchor.target as string);
      const admit = async (first: number, count: number): Promise<void> => {
        const words = Array.from({ length: count }, (_, i) => word(0x10000 + first + i));
        const members = words.map((operator) => ({ account: `0x${operator.slice(-40)}`, operator }));
        await registry.connect(anchor).acceptGenesis(members);
      };
      // Beyond the first word of marks, and followed by a candidate that nobody has weighed.
      for (const first of [0, 100]) await admit(first, 100);
      await registry.connect(anchor).acceptGenesis([{ account: mesh.stranger.address, operator: word(99) }]);
      const registration = await registrationOf(mesh, mesh.stranger.address, secretOf(99n), 99n);
      await registry.connect(mesh.stranger).register(registration, { value: STAKE });

      await expect(rotation.freeze()).to.emit(rotation, "WeighingPaused").withArgs(1n, 38n);
      await register(mesh, 6);
      let calls = 1;
      for (; !(await rotation.isFrozen()); calls++) {
        await registry.connect(mesh.members[0] as Signer).addStake({ value: STAKE });
        await rotation.refresh([0]);
        await admit(1_000 + calls, 1);
        expect(await gasOf(rotation.freeze())).to.be.below(1_200_000n);
      }
      // The 203 candidates without a weight, and one more for each call, at 32 a call.
      expect(calls).to.equal(7);
      expect(await rotation.weightOf(208)).to.equal(newcomer(STAKE));

      await mesh.ceremony.install(officeOf(mesh, 2n));
      await passProbation(mesh);
      await time.increase(DAY);
      await expect(rotation.freeze())
        .to.emit(rotation, "WeightChanged")
        .withArgs(6n, mesh.members[6]?.address, newcomer(7n * STAKE));
    });
  });

  describe("a handover on request", () => {
    const request = async (mesh: Mesh, epoch: bigint, expiry = FAR, secret = GROUP_SECRET) => {
      const digest = await mesh.digest(mesh.rotation, "Handover", { epoch, expiry });
      return mesh.rotation.connect(mesh.stranger).requestHandover(epoch, expiry, blsSign(secret, digest));
    };

    it("lets any account freeze before the epoch's end, in that epoch only, and records a witness", async () => {
      const mesh = await loadFixture(begun);
      const { rotation } = mesh;
      await mesh.ceremony.install(officeOf(mesh));
      await expect(request(mesh, 1n)).to.emit(rotation, "HandoverRequested").withArgs(1n);
      expect((await mesh.groupKeys.witnesses()).map(({ epoch }) => epoch)).to.deep.equal([1n]);
      await expect(rotation.freeze()).to.emit(rotation, "Frozen");
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await passProbation(mesh);
      await expect(rotation.freeze()).to.be.revertedWithCustomError(rotation, "EpochLasts");
    });

    it("needs the swarm's unexpired and unused signature for the epoch in office", async () => {
      const mesh = await loadFixture(begun);
      const { rotation } = mesh;
      await mesh.ceremony.install(officeOf(mesh));
      const ofMember = request(mesh, 1n, FAR, secretOf(100n));
      await expect(ofMember).to.be.revertedWithCustomError(rotation, "InvalidSwarmSignature");
      await expect(request(mesh, 1n, 1n)).to.be.revertedWithCustomError(rotation, "StatementExpired");
      await expect(request(mesh, 2n)).to.be.revertedWithCustomError(rotation, "NotEpochInOffice").withArgs(2n, 1n);
      await request(mesh, 1n);
      await expect(request(mesh, 1n)).to.be.revertedWithCustomError(rotation, "StatementUsed");
      await expect(request(mesh, 1n, FAR + 1n))
        .to.be.revertedWithCustomError(rotation, "EpochEnding")
        .withArgs(1n);
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await expect(request(mesh, 1n, FAR + 1n))
        .to.be.revertedWithCustomError(rotation, "NotEpochInOffice")
        .withArgs(1n, 2n);
    });

    it("repeats no draw, and shortens no probation", async () => {
      const mesh = await loadFixture(drawn);
      const { rotation } = mesh;
      await expect(request(mesh, 1n)).to.be.revertedWithCustomError(rotation, "EpochEnding").withArgs(1n);
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await request(mesh, 2n);
      await expect(rotation.freeze()).to.be.revertedWithCustomError(rotation, "InProbation");
      await passProbation(mesh);
      await expect(rotation.freeze()).to.emit(rotation, "Frozen");
    });

    it("is refused in a mesh without rotation", async () => {
      const still = await begin({ epochSeconds: 0 });
      await still.ceremony.install(officeOf(still));
      await expect(request(still, 1n)).to.be.revertedWithCustomError(still.rotation, "RotationOff");
    });
  });

  describe("beacon", () => {
    it("is the hash of the swarm's signature over the turn, and follows the previous one", async () => {
      const mesh = await loadFixture(frozen);
      const { rotation, meshId } = mesh;
      expect(await rotation.lastBeacon()).to.equal(meshId);
      await mine(FINALITY);
      const first = await beaconOf(mesh);
      await expect(rotation.connect(mesh.stranger).postBeacon(2n, first.signature))
        .to.emit(rotation, "BeaconPosted")
        .withArgs(2n, first.value, meshId, Object.values(first.signature));
      expect(await rotation.lastBeacon()).to.equal(first.value);

      await mesh.ceremony.install(officeOf(mesh, 2n));
      await passProbation(mesh);
      await time.increase(DAY);
      await rotation.freeze();
      expect(await rotation.lastBeacon()).to.equal(first.value);
      await mine(FINALITY);
      const second = await beaconOf(mesh);
      await expect(rotation.postBeacon(3n, second.signature))
        .to.emit(rotation, "BeaconPosted")
        .withArgs(3n, second.value, first.value, Object.values(second.signature));
    });

    it("is refused without a turn, for another epoch, and after the turn", async () => {
      const mesh = await loadFixture(due);
      const { rotation } = mesh;
      await expect(rotation.postBeacon(2n, NO_SIGNATURE))
        .to.be.revertedWithCustomError(rotation, "WrongTurn")
        .withArgs(2n, 0n);
      await rotation.freeze();
      await mine(FINALITY);
      for (const foreign of [0n, 1n, 3n]) {
        await expect(rotation.postBeacon(foreign, (await beaconOf(mesh, { epoch: foreign })).signature))
          .to.be.revertedWithCustomError(rotation, "WrongTurn")
          .withArgs(foreign, 2n);
      }
      const { signature } = await beaconOf(mesh);
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await expect(rotation.postBeacon(2n, signature))
        .to.be.revertedWithCustomError(rotation, "WrongTurn")
        .withArgs(2n, 0n);
    });

    it("is refused until the freeze is final, with the number of that block", async () => {
      const mesh = await loadFixture(frozen);
      const { rotation } = mesh;
      const from = (await rotation.turn()).blockNumber + BigInt(FINALITY);
      const { signature } = await beaconOf(mesh);
      await expect(rotation.postBeacon(2n, signature))
        .to.be.revertedWithCustomError(rotation, "FreezeNotFinal")
        .withArgs(from, from - 1n);
      await mine(1);
      await rotation.postBeacon(2n, signature);
    });

    it("waits 64 blocks if finality follows from the chain's own tag", async () => {
      const mesh = await ready(await begin({ finalityBlocks: 0 }));
      await mesh.rotation.freeze();
      const from = (await mesh.rotation.turn()).blockNumber + 64n;
      await mine(62);
      const { signature } = await beaconOf(mesh);
      await expect(mesh.rotation.postBeacon(2n, signature))
        .to.be.revertedWithCustomError(mesh.rotation, "FreezeNotFinal")
        .withArgs(from, from - 1n);
      await mine(1);
      await mesh.rotation.postBeacon(2n, signature);
    });

    it("is refused for other values than those of the freeze, and by another key", async () => {
      const mesh = await loadFixture(frozen);
      const { rotation } = mesh;
      const { blockNumber } = await rotation.turn();
      await mine(FINALITY);
      const { digest } = await beaconOf(mesh);
      const wrong = [
        await beaconOf(mesh, { epoch: 3n }),
        await beaconOf(mesh, { previous: new Uint8Array(32) }),
        await beaconOf(mesh, { blockNumber: blockNumber + 1n }),
        await beaconOf(mesh, { prevrandao: new Uint8Array(32) }),
        await beaconOf(mesh, {}, secretOf(8n)),
        { signature: NO_SIGNATURE },
      ];
      for (const { signature } of wrong) {
        await expect(rotation.postBeacon(2n, signature))
          .to.be.revertedWithCustomError(rotation, "InvalidSwarmSignature")
          .withArgs(digest);
      }
    });

    it("is refused twice", async () => {
      const mesh = await loadFixture(drawn);
      await expect(mesh.rotation.postBeacon(2n, NO_SIGNATURE))
        .to.be.revertedWithCustomError(mesh.rotation, "BeaconKnown")
        .withArgs(2n);
    });
  });

  describe("draw", () => {
    it("follows the frozen weights, with the same result off the ledger; candidates without weight are last", async () => {
      const mesh = await loadFixture(drawn);
      const { rotation } = mesh;
      const weights = (await weightsOf(mesh)).map(Number);
      const order = drawMembers(weights, getBytes(await rotation.lastBeacon()), 0, 8);
      expect(order).to.have.length(REGISTERED);
      const accounts = order.map((rank) => mesh.members[rank]?.address);
      expect(await rotation.drawn(0, 8)).to.deep.equal(accounts);
      expect(await rotation.drawn(4, 1)).to.deep.equal(accounts.slice(4, 5));
      expect(await rotation.drawn(6, 4)).to.deep.equal([]);
      expect(await rotation.undrawn(8)).to.deep.equal(mesh.members.slice(6, 8).map(({ address }) => address));
      expect(await rotation.undrawn(1)).to.deep.equal([mesh.members[6]?.address]);
      expect(await rotation.due()).to.deep.equal([2n, 4n]);
    });

    it("does not exist before the beacon, and none is due without a turn", async () => {
      const mesh = await loadFixture(due);
      const { rotation } = mesh;
      await expect(rotation.due()).to.be.revertedWithCustomError(rotation, "WrongTurn").withArgs(2n, 0n);
      await rotation.freeze();
      for (const call of [() => rotation.due(), () => rotation.drawn(0, 4)]) {
        await expect(call()).to.be.revertedWithCustomError(rotation, "BeaconMissing").withArgs(2n);
      }
    });

    it("of a turn ends with it: the next one requires another freeze and beacon", async () => {
      const mesh = await loadFixture(drawn);
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await expect(mesh.rotation.due()).to.be.revertedWithCustomError(mesh.rotation, "WrongTurn").withArgs(3n, 0n);
      await passProbation(mesh);
      await time.increase(DAY);
      await mesh.rotation.freeze();
      await expect(mesh.rotation.drawn(0, 4))
        .to.be.revertedWithCustomError(mesh.rotation, "BeaconMissing")
        .withArgs(3n);
    });
  });

  describe("size", () => {
    it("is that of the genesis until the swarm changes it, from the next freeze on", async () => {
      const mesh = await loadFixture(frozen);
      const { rotation } = mesh;
      await expect(rotation.connect(mesh.stranger).resize(5, FAR, await resizing(mesh, 5n)))
        .to.emit(rotation, "CommitteeResized")
        .withArgs(5n);
      expect(await rotation.seats()).to.equal(5n);
      expect((await rotation.turn()).seats).to.equal(4n);
      await mesh.ceremony.install(officeOf(mesh, 2n));
      await passProbation(mesh);
      await time.increase(DAY);
      await rotation.freeze();
      expect((await rotation.turn()).seats).to.equal(5n);
    });

    it("is changed once by each statement, only by the swarm, before its expiry, within 4 to 32", async () => {
      const mesh = await loadFixture(due);
      const { rotation } = mesh;
      for (const seats of [0n, 3n, 33n]) {
        await expect(rotation.resize(seats, FAR, await resizing(mesh, seats)))
          .to.be.revertedWithCustomError(rotation, "InvalidSeats")
          .withArgs(seats);
      }
      await expect(rotation.resize(7, FAR, await resizing(mesh, 10n))).to.be.revertedWithCustomError(
        rotation,
        "InvalidSwarmSignature",
      );
      const past = BigInt(await time.latest()) - 1n;
      await expect(rotation.resize(7, past, await resizing(mesh, 7n, past))).to.be.revertedWithCustomError(
        rotation,
        "StatementExpired",
      );
    });

    it("follows the last decision, and earlier ones are invalid, submitted or not", async () => {
      const mesh = await loadFixture(due);
      const { rotation } = mesh;
      const [used, kept] = [await resizing(mesh, 7n), await resizing(mesh, 10n)];
      await rotation.resize(7, FAR, used);
      await rotation.resize(4, FAR, await resizing(mesh, 4n));
      expect(await rotation.decisions()).to.equal(2n);
      for (const [seats, signature] of [
        [7, used],
        [10, kept],
        [12, await resizing(mesh, 12n, FAR, 4n)],
      ] as const) {
        await expect(rotation.resize(seats, FAR, signature)).to.be.revertedWithCustomError(
          rotation,
          "InvalidSwarmSignature",
        );
      }
      expect(await rotation.seats()).to.equal(4n);
    });
  });

  it("continues after a reversion: the next turn has a separate number and beacon", async () => {
    const mesh = await loadFixture(drawn);
    const { rotation, groupKeys } = mesh;
    const beacon = await rotation.lastBeacon();
    await mesh.ceremony.install(officeOf(mesh, 2n));
    await time.increase(PARAMETERS.probationSeconds + 1);
    await groupKeys.revertOffice();
    const until = (await groupKeys.since()) + DAY;
    await expect(rotation.freeze()).to.be.revertedWithCustomError(rotation, "EpochLasts").withArgs(3n, until);
    await time.increaseTo(until);
    await rotation.freeze();
    await mine(FINALITY);
    const next = await beaconOf(mesh);
    await expect(rotation.postBeacon(4n, next.signature))
      .to.emit(rotation, "BeaconPosted")
      .withArgs(4n, next.value, beacon, Object.values(next.signature));
  });
});
