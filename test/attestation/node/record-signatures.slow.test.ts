/** A passing record releases a device, so it is logged only if a quorum has appraised the evidence. */
import { expect } from "chai";
import { getBytes, sha256 } from "ethers";

import {
  decodeBatchAnswer,
  decodePendingPage,
  encodeBatchProposal,
  encodePendingPage,
} from "../../../src/attestation/core/attestation-batches.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { attestationLogRoutes } from "../../../src/attestation/node/log-routes.js";
import { leafOf } from "../../../src/attestation/node/record-summary.js";
import { CLOCK_SKEW_SECONDS } from "../../../src/base/statements/cose.js";
import { ATTESTATION_REASON, decodeAttestationRecord } from "../../../src/ca/core/attestation-record.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { PARAMETERS } from "../../contracts/mesh.js";
import { codeOf } from "../../errors.js";
import { type LogMember, LogWorld, signedRecord } from "./log-world.js";
import { payloadAt } from "./payloads.js";

const POLICY = "0x821901";
const OF_DEVICE = { index: 1, policy: getBytes(sha256(POLICY)) };
const OTHER_SECRET = new Uint8Array(32).fill(1);

describe("passing attestation records", () => {
  let world: LogWorld;

  /** Makes a member report these pending records to the others. */
  function reports(member: LogMember, payloads: readonly Uint8Array[], signatures?: readonly Uint8Array[]): void {
    member.lie = (honest) => async (path, body) =>
      path.startsWith(ATTESTATION_PATH.pending)
        ? encodePendingPage({ payloads, next: null, ...(signatures && { signatures }) })
        : honest(path, body);
  }
  const forged = (payload: Uint8Array): Uint8Array =>
    decodeAttestationRecord(signedRecord(payload, OTHER_SECRET)).signature;
  const sizes = (): number[] => world.members.map(({ pending }) => pending.size);

  beforeEach(async () => {
    world = await LogWorld.open();
    await world.log.connect(world.mesh.registrar).changePolicy(1, POLICY);
    await world.read();
    await world.attest([1, 2, 3], { ...OF_DEVICE, reason: ATTESTATION_REASON.measurement, detail: "pcr4" });
    await world.interval();
    expect(await world.log.isHeld(1)).to.equal(true);
  });
  afterEach(async () => {
    await world.close();
    await removeScratchFolders();
  });

  it("releases no device by a record that t - 1 members have invented", async () => {
    const invented = await world.attest([1, 2], OF_DEVICE);
    for (const seat of [1, 2]) reports(world.member(seat), [invented], [forged(invented)]);
    for (let turn = 0; turn < 4; turn++) await world.interval();
    expect(await world.log.isHeld(1)).to.equal(true);

    const previousHead = getBytes((await world.log.head()).digest);
    for (const { keeper, readBlock: policyBlock } of world.members.slice(2)) {
      const proposal = encodeBatchProposal({ number: 2, previousHead, policyBlock, payloads: [invented] });
      expect(decodeBatchAnswer(await keeper.sign(proposal))).to.deep.equal({ unknown: [0] });
    }
  });

  it("releases no device by an invented failure that is dated ahead, and whose deadline has not come yet", async () => {
    const failure = { ...OF_DEVICE, reason: ATTESTATION_REASON.measurement, detail: "pcr4" };
    const invented = payloadAt(world.now + CLOCK_SKEW_SECONDS, failure);
    await world.attestAll([1, 2], [invented]);
    const previousHead = getBytes((await world.log.head()).digest);
    const { keeper, readBlock: policyBlock } = world.member(3);
    const proposal = encodeBatchProposal({ number: 2, previousHead, policyBlock, payloads: [invented] });
    expect(decodeBatchAnswer(await keeper.sign(proposal))).to.deep.equal({ unknown: [0] });
  });

  it("releases a device whose signature one honest member has, after restarts and beside a silent signer", async () => {
    const payload = await world.record(OF_DEVICE);
    await world.attestAll([1, 2, 3], [payload]);
    world.member(1).side = 1;
    const honest = world.members.slice(1);
    await world.interval(honest);
    expect(await world.log.isHeld(1), "without the signature").to.equal(true);

    await world.member(3).signatures.take(signedRecord(payload));
    for (const member of honest) await member.restart();
    await world.read(honest);
    await world.interval(honest);
    await world.interval(honest);
    expect(await world.log.isHeld(1)).to.equal(false);
  });

  it("releases a device although a signer reports a false signature and refuses the batch", async () => {
    const payload = await world.attest([1, 2, 3], OF_DEVICE);
    const other = await world.attest([1, 2], OF_DEVICE);
    const page = encodePendingPage({ payloads: [other], next: null, signatures: [forged(other)] });
    world.member(1).lie = () => async (_path, body) => (body === undefined ? page : Promise.reject(new Error("no")));
    await world.interval(world.members.slice(1));
    await world.interval(world.members.slice(1));
    expect([await world.log.isHeld(1), world.member(2).pending.has(leafOf(payload))]).to.deep.equal([false, false]);
    expect((await world.log.head()).records).to.equal(2n);
  });

  it("releases a device that returns no signature, if t signers report its record", async () => {
    await world.attestAll([1, 2, 3], [await world.record(OF_DEVICE)]);
    await world.interval();
    expect(await world.log.isHeld(1)).to.equal(false);
  });

  it("discards a record that only f + 1 members have signed once its head has expired, also beside a silent member", async () => {
    await world.attest([1, 2], OF_DEVICE);
    world.member(4).side = 1;
    await world.interval();
    expect(sizes()).to.deep.equal([1, 1, 0, 0]);
    await world.mesh.on.networkHelpers.time.increase(PARAMETERS.headLifetimeSeconds + 60);
    await world.read();
    expect(sizes()).to.deep.equal([0, 0, 0, 0]);
  });

  it("logs a record by f + 1 reports and stores no signature at older contracts, where older members may run", async () => {
    for (const { signatures } of world.members) signatures.areRequired = async () => false;
    const payload = await world.attest([1, 2, 3], OF_DEVICE);
    expect(decodePendingPage(world.member(2).keeper.pendingPage(0))).to.deep.equal({ payloads: [payload], next: null });
    reports(world.member(1), []);
    world.member(1).side = 1;
    await world.interval(world.members.slice(1));
    await world.interval(world.members.slice(1));
    expect(await world.log.isHeld(1)).to.equal(false);
  });

  it("does not restore a logged record whose signature arrived during its removal", async () => {
    const member = world.member(1);
    const payload = await world.attest([1], OF_DEVICE);
    const { signature } = decodeAttestationRecord(signedRecord(payload));
    await Promise.all([member.pending.remove(2, [payload]), member.pending.addSignature(leafOf(payload), signature)]);
    await member.restart();
    expect(member.pending.size).to.equal(0);
  });

  it("does not acknowledge a signature that it could not store, also if the device repeats it", async () => {
    const { journal, signatures } = world.member(1);
    const record = signedRecord(await world.attest([1], OF_DEVICE));
    await journal.close();
    for (let i = 0; i < 2; i++) expect(await codeOf(signatures.take(record))).to.equal("journal-closed");
  });

  it("takes only valid signatures of pending records, and limits the forgeries from one address", async () => {
    const member = world.member(1);
    const route = attestationLogRoutes(member, member.status).find(({ path }) => path === ATTESTATION_PATH.record);
    const send = (body: Uint8Array, address = "127.0.0.1"): Promise<unknown> =>
      codeOf((async () => route?.handle({ body, peer: { address } } as never, { kind: "anyone" } as never))());
    const payload = await world.record(OF_DEVICE);
    expect([await send(signedRecord(payload)), member.pending.size]).to.deep.equal(["done", 0]);
    expect(await send(payload)).to.equal("malformed");

    await member.pending.add(payload);
    for (let i = 0; i < 20; i++) expect(await send(signedRecord(payload, OTHER_SECRET))).to.equal("bad-signature");
    expect(await send(signedRecord(payload, OTHER_SECRET))).to.equal("too-many-requests");
    expect(member.pending.hasSignature(leafOf(payload))).to.equal(false);
    expect(await send(signedRecord(payload), "127.0.0.2")).to.equal("done");
    expect(member.pending.hasSignature(leafOf(payload))).to.equal(true);
  });
});
