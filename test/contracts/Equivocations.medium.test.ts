import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { AbiCoder, ZeroAddress, getBytes, hexlify } from "ethers";

import { evidenceDigest } from "../../src/committee/core/evidence.js";
import { domainSeparator, type StatementName } from "../../src/base/statements/eip712.js";
import {
  DAY,
  PARAMETERS,
  connection,
  gasOf,
  officeOf,
  opened,
  registrationOf,
  rootSign,
  secretOf,
  tlsKeyOf,
  word,
  type Mesh,
  type Signer,
} from "./mesh.js";
import { move, prepare, reportTwoHeads, use } from "./move-fixture.js";
import { tlsPinOf } from "./tls-key.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, time } = networkHelpers;

/** A report with both signatures verified. The reporter is reimbursed for at most this gas. */
const REPORT_CEILING = 190_000n;

const STAKE = PARAMETERS.minimumStake;
const LOST = (STAKE * BigInt(PARAMETERS.slashBps)) / 10_000n;
const KIND = { drlHead: 1, checkpoint: 2, committeeList: 3, activation: 4, beacon: 5 } as const;
const EQUIVOCATION = 3n;
const TLS_KEY = 0x71504n;
const OTHER_KEY = 0x71505n;
const TLS_SECRET = secretOf(TLS_KEY);
const OTHER_SECRET = secretOf(OTHER_KEY);

type Values = Record<string, bigint | Uint8Array>;

function keyOf(secret: Uint8Array) {
  const point = p256.getPublicKey(secret, false);
  return { keyX: hexlify(point.subarray(1, 33)), keyY: hexlify(point.subarray(33)) };
}

/** The first member, with a TLS key of the test. */
async function registered(): Promise<Mesh> {
  const mesh = await opened();
  const [offender] = mesh.members;
  if (offender === undefined) throw new Error("no members");
  const registration = await registrationOf(mesh, offender.address, secretOf(500n), TLS_KEY);
  await mesh.registry.connect(offender).register(registration, { value: STAKE });
  return mesh;
}

async function inUse(): Promise<Mesh> {
  return use(await opened());
}

async function currentTick(mesh: Mesh): Promise<bigint> {
  return (BigInt(await time.latest()) - (await mesh.anchor.start())) / BigInt(PARAMETERS.tickSeconds);
}

function head(number: bigint, root: bigint): Values {
  return { number, root: getBytes(word(root)), words: 1n, issued: 1_000n, expires: 2_000n, blockNumber: 10n };
}

function checkpoint(number: bigint, hash: bigint): Values {
  return { number, blockNumber: 10n, blockHash: getBytes(word(hash)) };
}

function beacon(epoch: bigint, previous: bigint): Values {
  return { epoch, previous: getBytes(word(previous)), blockNumber: 10n, prevrandao: getBytes(word(6n)) };
}

function activation(epoch: bigint, qualified: bigint, root: bigint): Values {
  const at = (value: bigint): Uint8Array => getBytes(word(value));
  return {
    generation: 1n,
    epoch,
    qualified: at(qualified),
    verificationRoot: at(root),
    blsKeyHash: at(3n),
    edKey: at(4n),
  };
}

const NAMES: Record<number, StatementName> = { 1: "DrlHead", 2: "Checkpoint", 4: "Activation", 5: "Beacon" };

/** A vote with its evidence, signed by `secret`. */
async function vote(mesh: Mesh, kind: number, values: Values, secret = TLS_SECRET) {
  const accepting: Record<number, keyof Mesh & ("ceremony" | "rotation")> = { 4: "ceremony", 5: "rotation" };
  const contract = mesh[accepting[kind] ?? "revocations"];
  const digest = await mesh.digest(contract, NAMES[kind] as StatementName, values);
  const part = new Uint8Array(96).fill(7);
  const separator = domainSeparator({
    chainId: mesh.chainId,
    verifyingContract: getBytes(await mesh.registry.getAddress()),
    meshId: getBytes(mesh.meshId),
  });
  const message = evidenceDigest(separator, digest, part);
  const [r, s] = rootSign(secret, message);
  const fields = AbiCoder.defaultAbiCoder().encode(
    Object.values(values).map((value) => (value instanceof Uint8Array ? "bytes32" : "uint256")),
    Object.values(values),
  );
  return { fields, partialHash: ethers.keccak256(part), r, s };
}

async function report(mesh: Mesh, kind: number, one: Values, other: Values) {
  return { kind, ...keyOf(TLS_SECRET), first: await vote(mesh, kind, one), second: await vote(mesh, kind, other) };
}

async function contradictingHeads(mesh: Mesh) {
  const number = await currentTick(mesh);
  return report(mesh, KIND.drlHead, head(number, 1n), head(number, 2n));
}

async function expectBalanced(mesh: Mesh) {
  const rest = (await mesh.registry.totalStake()) + (await mesh.registry.totalBurnt());
  expect(await ethers.provider.getBalance(mesh.registry)).to.equal(rest);
}

describe("equivocation", () => {
  it("slashes and jails an equivocating member, and refunds at most the reporter's gas", async () => {
    const mesh = await loadFixture(registered);
    const account = mesh.members[0]?.address as string;
    const reporter = mesh.registry.connect(mesh.stranger);
    const evidence = await contradictingHeads(mesh);
    const before = await ethers.provider.getBalance(mesh.stranger);
    const sent = await reporter.reportEquivocation(evidence);
    const receipt = await sent.wait();
    if (receipt === null) throw new Error("no receipt");
    await expect(sent)
      .to.emit(mesh.registry, "Slashed")
      .withArgs(account, EQUIVOCATION, LOST, STAKE - LOST);
    await expect(sent)
      .to.emit(mesh.registry, "Jailed")
      .withArgs(account, BigInt(await time.latest()) + BigInt(PARAMETERS.unbondingSeconds));

    const spent = receipt.gasUsed * receipt.gasPrice;
    const paid = (await ethers.provider.getBalance(mesh.stranger)) - before + spent;
    expect(paid).to.be.greaterThan(0n);
    expect(paid).to.be.at.most(spent);
    await expect(sent).to.emit(mesh.registry, "ReporterPaid").withArgs(mesh.stranger.address, paid);
    expect(await mesh.registry.totalBurnt()).to.equal(LOST - paid);
    expect(receipt.gasUsed).to.be.at.most(REPORT_CEILING);
    await expectBalanced(mesh);
  });

  it("does not refund a reporting contract for padding in its call", async () => {
    const mesh = await loadFixture(registered);
    const reporter = await ethers.deployContract("PaddingReporter", [mesh.registry]);
    const evidence = await contradictingHeads(mesh);
    const receipt = await (await reporter.report(evidence, 300_000)).wait();
    if (receipt === null) throw new Error("no receipt");
    const { baseFeePerGas } = (await ethers.provider.getBlock(receipt.blockNumber))!;
    const paid = await ethers.provider.getBalance(reporter);
    expect(paid).to.be.greaterThan(0n);
    // The transaction may do other things as well.
    expect(paid).to.be.at.most((REPORT_CEILING - 21_000n) * (baseFeePerGas ?? 0n));
    expect(await mesh.registry.totalBurnt()).to.equal(LOST - paid);
    await expectBalanced(mesh);
  });

  it("does not refund a reporting account for padding in its transaction", async () => {
    const mesh = await loadFixture(registered);
    const evidence = await contradictingHeads(mesh);
    const { data, to } = await mesh.registry.reportEquivocation.populateTransaction(evidence);
    expect(data.length / 2 - 1).to.equal(900);
    const paidFor = async (padded: string): Promise<bigint> => {
      const again = await networkHelpers.takeSnapshot();
      const sent = await mesh.stranger.sendTransaction({ to, data: padded });
      const receipt = await sent.wait();
      const block = await ethers.provider.getBlock(receipt?.blockNumber ?? 0);
      const lost = LOST - (await mesh.registry.totalBurnt());
      await again.restore();
      return lost / (block?.baseFeePerGas ?? 1n);
    };
    const gas = await paidFor(data);
    expect(await paidFor(data + "00".repeat(10_000))).to.equal(gas);
  });

  it("accepts conflicting checkpoints, activations and beacons as evidence of equivocation", async () => {
    const mesh = await loadFixture(registered);
    const number = await currentTick(mesh);
    for (const [kind, one, other] of [
      [KIND.checkpoint, checkpoint(number, 1n), checkpoint(number, 2n)],
      [KIND.activation, activation(2n, 5n, 1n), activation(2n, 5n, 2n)],
      [KIND.beacon, beacon(2n, 1n), beacon(2n, 2n)],
    ] as const) {
      const snapshot = await networkHelpers.takeSnapshot();
      await mesh.registry.reportEquivocation(await report(mesh, kind, one, other));
      await expectBalanced(mesh);
      await snapshot.restore();
    }
  });

  it("punishes the same equivocation only once", async () => {
    const mesh = await loadFixture(registered);
    const evidence = await contradictingHeads(mesh);
    await mesh.registry.reportEquivocation(evidence);
    const swapped = { ...evidence, first: evidence.second, second: evidence.first };
    for (const again of [evidence, swapped]) {
      await expect(mesh.registry.reportEquivocation(again)).to.be.revertedWithCustomError(
        mesh.registry,
        "AlreadyPunished",
      );
    }
    expect((await mesh.registry.validator(mesh.members[0]?.address as string)).stake).to.equal(STAKE - LOST);
  });

  it("refuses two votes that do not conflict as evidence", async () => {
    const mesh = await loadFixture(registered);
    await time.increase(PARAMETERS.tickSeconds);
    const number = await currentTick(mesh);
    for (const harmless of [
      await report(mesh, KIND.drlHead, head(number, 1n), head(number, 1n)),
      await report(mesh, KIND.drlHead, head(number, 1n), head(number - 1n, 2n)),
      await report(mesh, KIND.activation, activation(2n, 5n, 1n), activation(2n, 6n, 2n)),
    ]) {
      await expect(mesh.registry.reportEquivocation(harmless)).to.be.revertedWithCustomError(
        mesh.registry,
        "NoEquivocation",
      );
    }
  });

  it("accepts evidence only for numbered statements with exactly their fields", async () => {
    const mesh = await loadFixture(registered);
    const evidence = await contradictingHeads(mesh);
    for (const kind of [0, KIND.committeeList, 6, 255]) {
      await expect(mesh.registry.reportEquivocation({ ...evidence, kind }))
        .to.be.revertedWithCustomError(mesh.registry, "NotOrdered")
        .withArgs(kind, 192n);
    }
    const longer = { ...evidence.first, fields: `${evidence.first.fields}00` };
    await expect(mesh.registry.reportEquivocation({ ...evidence, first: longer }))
      .to.be.revertedWithCustomError(mesh.registry, "NotOrdered")
      .withArgs(KIND.drlHead, 193n);
  });

  it("refuses evidence unless both votes have valid low-s signatures by one key", async () => {
    const mesh = await loadFixture(registered);
    const number = await currentTick(mesh);
    const evidence = await contradictingHeads(mesh);
    const { second } = evidence;
    const order = p256.Point.CURVE().n;
    for (const forged of [
      await vote(mesh, KIND.drlHead, head(number, 2n), OTHER_SECRET),
      { ...second, partialHash: word(1n) },
      { ...second, fields: (await vote(mesh, KIND.drlHead, head(number, 3n))).fields },
      { ...second, s: word(order - BigInt(second.s)) },
      { ...second, r: word(0n) },
    ]) {
      await expect(mesh.registry.reportEquivocation({ ...evidence, second: forged })).to.be.revertedWithCustomError(
        mesh.registry,
        "InvalidEvidence",
      );
    }
  });

  it("refuses evidence against an unregistered key", async () => {
    const mesh = await loadFixture(registered);
    const number = await currentTick(mesh);
    const evidence = {
      kind: KIND.drlHead,
      ...keyOf(OTHER_SECRET),
      first: await vote(mesh, KIND.drlHead, head(number, 1n), OTHER_SECRET),
      second: await vote(mesh, KIND.drlHead, head(number, 2n), OTHER_SECRET),
    };
    await expect(mesh.registry.reportEquivocation(evidence))
      .to.be.revertedWithCustomError(mesh.registry, "NothingAtStake")
      .withArgs(ethers.ZeroAddress);
  });

  it("slashes an equivocating member even after it has replaced its key and begun to exit", async () => {
    const mesh = await loadFixture(registered);
    const [offender] = mesh.members;
    if (offender === undefined) throw new Error("no members");
    const evidence = await contradictingHeads(mesh);
    const own = mesh.registry.connect(offender);
    await own.update(await tlsKeyOf(mesh, offender.address, OTHER_KEY), "validator.example:8443", "geo:u33dc");
    await own.exit();
    await networkHelpers.time.increase(DAY - 60n);
    await mesh.registry.reportEquivocation(evidence);
    expect(await mesh.registry.tlsPinOwner(tlsPinOf(TLS_SECRET))).to.equal(offender.address);
    expect((await mesh.registry.validator(offender.address)).stake).to.equal(STAKE - LOST);
  });

  it("refuses evidence of equivocation that is too old", async () => {
    const mesh = await loadFixture(registered);
    const heads = await contradictingHeads(mesh);
    await time.increase(DAY + BigInt(PARAMETERS.tickSeconds));
    await expect(mesh.registry.reportEquivocation(heads)).to.be.revertedWithCustomError(
      mesh.registry,
      "EvidenceExpired",
    );
    // For activations, evidence is valid for the last epochs, at any time.
    for (let epoch = 2n; epoch <= 3n; epoch++) await mesh.ceremony.install(officeOf(mesh, epoch));
    const old = await report(mesh, KIND.activation, activation(1n, 5n, 1n), activation(1n, 5n, 2n));
    await expect(mesh.registry.reportEquivocation(old))
      .to.be.revertedWithCustomError(mesh.registry, "EvidenceExpired")
      .withArgs(1n, 3n);
    await mesh.registry.reportEquivocation(
      await report(mesh, KIND.activation, activation(2n, 5n, 1n), activation(2n, 5n, 2n)),
    );
  });

  it("refuses evidence for a future tick or epoch", async () => {
    const mesh = await loadFixture(registered);
    const tick = (await currentTick(mesh)) + 2n;
    // Otherwise the real clock could reach that tick.
    await time.setNextBlockTimestamp((await time.latest()) + 1);
    for (const number of [tick, 2n ** 64n - 1n]) {
      await expect(
        mesh.registry.reportEquivocation(await report(mesh, KIND.drlHead, head(number, 1n), head(number, 2n))),
      ).to.be.revertedWithCustomError(mesh.registry, "EvidenceTooEarly");
    }
    // The beacon of the next epoch is signed in the current one.
    for (const epoch of [3n, 2n ** 64n - 1n]) {
      await expect(
        mesh.registry.reportEquivocation(await report(mesh, KIND.beacon, beacon(epoch, 1n), beacon(epoch, 2n))),
      )
        .to.be.revertedWithCustomError(mesh.registry, "EvidenceTooEarly")
        .withArgs(epoch, 2n);
    }
    await mesh.registry.reportEquivocation(await report(mesh, KIND.beacon, beacon(2n, 1n), beacon(2n, 2n)));
  });

  it("slashes a member at most once per jail term", async () => {
    const mesh = await loadFixture(registered);
    const { address } = mesh.members[0] as Signer;
    const number = await currentTick(mesh);
    const evidence = (root: bigint) => report(mesh, KIND.checkpoint, checkpoint(number, root), checkpoint(number, 9n));
    await mesh.registry.reportEquivocation(await contradictingHeads(mesh));
    const { jailedUntil } = await mesh.registry.validator(address);
    const more = await evidence(1n);
    await expect(mesh.registry.reportEquivocation(more))
      .to.be.revertedWithCustomError(mesh.registry, "AlreadyJailed")
      .withArgs(address, jailedUntil);
    expect((await mesh.registry.validator(address)).stake).to.equal(STAKE - LOST);
    // Signatures during the jail term are punished again after it.
    await time.increaseTo(jailedUntil);
    const late = await currentTick(mesh);
    await mesh.registry.reportEquivocation(
      await report(mesh, KIND.checkpoint, checkpoint(late, 1n), checkpoint(late, 2n)),
    );
    expect((await mesh.registry.validator(address)).stake).to.be.lessThan(STAKE - LOST);
  });

  it("holds a member liable for a replaced key only for the time before the replacement", async () => {
    const mesh = await loadFixture(registered);
    const offender = mesh.members[0] as Signer;
    await time.increase(10n * BigInt(PARAMETERS.tickSeconds));
    const own = mesh.registry.connect(offender);
    await own.update(await tlsKeyOf(mesh, offender.address, OTHER_KEY), "validator.example:8443", "geo:u33dc");
    const replaced = BigInt(await time.latest());
    const before = await currentTick(mesh);
    await time.increase(10n * BigInt(PARAMETERS.tickSeconds));
    const after = before + 1n;
    await expect(mesh.registry.reportEquivocation(await report(mesh, KIND.drlHead, head(after, 1n), head(after, 2n))))
      .to.be.revertedWithCustomError(mesh.registry, "KeyReplaced")
      .withArgs(replaced);

    // The key was in use in epoch 1, in which the beacon of epoch 2 is signed.
    await mesh.ceremony.install(officeOf(mesh, 2n));
    await expect(mesh.registry.reportEquivocation(await report(mesh, KIND.beacon, beacon(3n, 1n), beacon(3n, 2n))))
      .to.be.revertedWithCustomError(mesh.registry, "KeyReplaced")
      .withArgs(replaced);
    const signed = await report(mesh, KIND.beacon, beacon(2n, 1n), beacon(2n, 2n));
    const snapshot = await networkHelpers.takeSnapshot();
    await mesh.registry.reportEquivocation(signed);
    await snapshot.restore();

    // In a mesh with a permanent committee epochs do not end, but the stake of that time becomes free.
    await time.increase(DAY);
    await expect(mesh.registry.reportEquivocation(signed)).to.be.revertedWithCustomError(
      mesh.registry,
      "EvidenceExpired",
    );
  });

  it("punishes an equivocation only at the contracts that the mesh used at that time", async () => {
    const from = await loadFixture(inUse);
    const next = await prepare(from);
    const before = await currentTick(from);
    const judged = (moved: bigint) =>
      expect(reportTwoHeads(next, 1, before))
        .to.be.revertedWithCustomError(next.registry, "JudgedBefore")
        .withArgs(from.registry.target, moved);
    await judged(0n);
    await next.groupKeys.takeOver();
    await judged((await next.groupKeys.move()).time);
    await time.increase(2n * BigInt(PARAMETERS.tickSeconds));
    await reportTwoHeads(next, 1, await currentTick(next));
    expect((await next.registry.validator(next.members[1] as Signer)).stake).to.equal(STAKE - LOST);
    await reportTwoHeads(from, 1, before);
    expect((await from.registry.validator(from.members[1] as Signer)).stake).to.equal(STAKE - LOST);
  });

  it("lets no TLS key cost the stake at contracts that the mesh has left, except for the time before the move", async () => {
    const from = await loadFixture(inUse);
    const offender = from.members[0] as Signer;
    const own = await registrationOf(from, offender.address, secretOf(500n), TLS_KEY);
    await from.registry.connect(offender).update(own.tlsKey, own.endpoint, own.scope);
    const next = await move(from);
    await time.increase(2n * BigInt(PARAMETERS.tickSeconds));
    await expect(reportTwoHeads(from, 1, await currentTick(from)))
      .to.be.revertedWithCustomError(from.registry, "KeyReplaced")
      .withArgs((await next.groupKeys.move()).time);

    // The epoch of these contracts never ends.
    const [first, second] = [
      await vote(from, KIND.beacon, beacon(1n, 1n)),
      await vote(from, KIND.beacon, beacon(1n, 2n)),
    ];
    const evidence = { kind: KIND.beacon, ...keyOf(TLS_SECRET), first, second };
    expect(await from.registry.reportEquivocation.staticCall(evidence)).to.be.greaterThan(0n);
    await time.increase(PARAMETERS.unbondingSeconds);
    await expect(from.registry.reportEquivocation(evidence)).to.be.revertedWithCustomError(
      from.registry,
      "EvidenceExpired",
    );
  });

  it("excludes a jailed member from draws until it has served its term and asked for release", async () => {
    const mesh = await loadFixture(registered);
    const [offender] = mesh.members;
    if (offender === undefined) throw new Error("no members");
    const own = mesh.registry.connect(offender);
    expect(await mesh.registry.eligibleAmong([offender.address, ZeroAddress, offender.address])).to.equal(0b101n);
    const never = await next();
    await expect(own.unjail()).to.be.revertedWithCustomError(mesh.registry, "NotReleased").withArgs(0n, never);
    await mesh.registry.reportEquivocation(await contradictingHeads(mesh));
    const { jailedUntil } = await mesh.registry.validator(offender.address);
    expect(await mesh.registry.eligibleAmong([offender.address])).to.equal(0n);
    const early = await next();
    await expect(own.unjail()).to.be.revertedWithCustomError(mesh.registry, "NotReleased").withArgs(jailedUntil, early);
    await time.increaseTo(jailedUntil);
    expect(await mesh.registry.eligibleAmong([offender.address])).to.equal(0n);
    await expect(own.unjail()).to.emit(mesh.registry, "Unjailed").withArgs(offender.address);
    expect(await mesh.registry.eligibleAmong([offender.address])).to.equal(1n);
    expect(await gasOf(own.addStake({ value: 1n }))).to.be.greaterThan(0n);
  });

  /** Returns the time of the next block, which is then independent of the clock. */
  async function next(): Promise<bigint> {
    const second = BigInt(await time.latest()) + 1n;
    await time.setNextBlockTimestamp(second);
    return second;
  }
});
