/** Draws and invitations of a mesh that requires attested validators, among candidates that accept every seat. */
import { expect } from "chai";
import { AbiCoder, Wallet, getBytes, id, keccak256 } from "ethers";

import { confirmCall, enforceCall } from "../../src/attestation/ledger/attestation-holds.js";
import { eventDecoder } from "../../src/ledger/events.js";
import { Projection } from "../../src/ledger/projection.js";
import { DeadlineTable, type DeadlineWord } from "../../src/attestation/core/attestation-deadlines.js";
import { dueConfirmation } from "../../src/attestation/node/confirmations.js";
import { staleRanks } from "../../src/committee/node/office/rotation.js";
import { withLog } from "./attestation-log-fixture.js";
import { type CeremonyMesh, STAKE, deployMesh, present, register } from "./ceremony-fixture.js";
import { FAR, SCOPES, connection, openMesh, word } from "./mesh.js";
import { move, use } from "./move-fixture.js";
import { WINDOW, contractsOf, named, signed, takeOfficeByRecovery } from "./recovery-fixture.js";
import { release1 } from "./releases.js";
import {
  refreshAll,
  reshareToAcknowledge,
  startResharing,
  swarmSign,
  takeOffice,
  takeTurn,
} from "./rotation-fixture.js";
import { POLICY } from "./shard-map-fixture.js";

const APPRAISAL = "0x821901";
const SEATS = 4;
/** Devices 0 to 4 have a good record, device 5 has failed, and device 6 has none. */
const [GOOD, GATEWAYS] = [5, 7];
const BATCH = { fleetId: 1n, batch: 0n, manifestRoot: word(9), base: 0n, count: BigInt(GATEWAYS) };
const beat = (index: number, issued: number, deadline: number) => ({ index, fleetId: 1, term: 1, issued, deadline });
const TABLE = new DeadlineTable().after(
  Array.from({ length: GOOD + 1 }, (_, index) => beat(index, 1, index < GOOD ? 2 ** 32 - 1 : 1)),
);

/** Registers fleet 1 from the first account, and makes each of its devices a candidate. */
async function addGateways(mesh: CeremonyMesh): Promise<void> {
  const { ethers, networkHelpers } = mesh.chain;
  const fleets = await ethers.getContractAt("FleetRegistry", await mesh.anchor.fleets());
  const { address } = present((await ethers.getSigners())[0], "registrar");
  const terms = { indexes: 256n, candidates: BigInt(GATEWAYS), expiry: FAR, salt: getBytes(word(1)) };
  const scopesHash = getBytes(keccak256(AbiCoder.defaultAbiCoder().encode(["string[]"], [SCOPES])));
  const granted = swarmSign(mesh, fleets, "Grant", { ...terms, registrar: getBytes(address), scopesHash });
  await fleets.giveGrant({ ...terms, registrar: address, scopes: SCOPES }, granted);
  await fleets.registerFleet(1, SCOPES, POLICY, BATCH.manifestRoot, 0, GATEWAYS);
  for (let index = 0; index < GATEWAYS; index++) {
    const wallet = new Wallet(id(`gateway ${index}`), ethers.provider);
    await networkHelpers.setBalance(wallet.address, 10n * STAKE);
    const values = { account: getBytes(wallet.address), index, expiry: FAR };
    const admission = swarmSign(mesh, mesh.registry, "DeviceAdmission", values);
    await mesh.registry.connect(wallet).admitDevice(BATCH, index, FAR, admission);
    mesh.members.push({ wallet, secret: 0n });
    await register(mesh, { wallet, secret: 0n });
  }
}

/** A committee of candidates that are no devices, which has decided that validators have to be attested. */
async function requiring() {
  const mesh = await deployMesh(SEATS);
  await takeOffice(mesh, await mesh.runToAcknowledge());
  await addGateways(mesh);
  await refreshAll(mesh);
  const { ethers } = mesh.chain;
  const log = await ethers.deployContract("AttestationLog", [mesh.anchor]);
  const sender = present(mesh.members[0], "member").wallet;
  const send = (data: string | undefined) => sender.sendTransaction({ to: log.target, data: present(data, "call") });
  const append = async ({ root: deadlines }: DeadlineTable): Promise<void> => {
    const head = await log.head();
    const [number, previousHead, root] = [head.number + 1n, getBytes(head.digest), getBytes(word(1))];
    const values = { number, previousHead, root, records: 1, deadlines, policyBlock: 1 };
    await log.append(number, previousHead, root, 1, deadlines, 1, swarmSign(mesh, log, "AttestationBatch", values));
  };
  const decide = async (fleetId: number): Promise<void> => {
    const values = { fleetId, decision: (await log.decisions()) + 1n, expiry: FAR };
    await log.requireAttestedValidators(fleetId, FAR, swarmSign(mesh, log, "AttestedValidators", values));
  };
  /** The state that members compute from the events. */
  const projected = async (): Promise<Projection> => {
    const { anchor, registry, rotation } = mesh;
    const addresses = { anchor: anchor.target, registry: registry.target, rotation: rotation.target };
    const followed = { ...addresses, attestations: log.target } as Record<string, string>;
    const decode = eventDecoder(followed as never);
    const projection = new Projection();
    for (const one of await ethers.provider.getLogs({ address: Object.values(followed), fromBlock: 0 })) {
      projection.apply(decode({ ...one, address: one.address.toLowerCase(), logIndex: one.index }));
    }
    return projection;
  };
  /** The devices that have a weight; negative numbers for the other candidates. */
  const weighted = async (): Promise<number[]> => {
    const weights = await Promise.all(mesh.members.map((_, rank) => mesh.rotation.weightOf(rank)));
    return weights.flatMap((weight, rank) => (weight === 0n ? [] : [rank - SEATS]));
  };
  const confirm = async () =>
    send(dueConfirmation(await projected(), TABLE, await mesh.chain.networkHelpers.time.latest()));
  /** Updates the weights that members take for stale, which have to be all. */
  const refresh = async (): Promise<void> => {
    await mesh.rotation.refresh(staleRanks(await projected()));
    expect(staleRanks(await projected())).to.deep.equal([]);
    await expect(refreshAll(mesh)).to.be.revertedWithCustomError(mesh.rotation, "NothingStale");
  };
  await log.changePolicy(1, APPRAISAL);
  await append(TABLE);
  await decide(1);
  const gateways = mesh.members.slice(SEATS).map(({ wallet }) => wallet.address);
  return { mesh, log, gateways, send, append, decide, projected, weighted, confirm, refresh };
}

describe("a draw among candidates that have to be attested", () => {
  it("gives a weight to gateways with a good record only, as long as the requirement lasts", async () => {
    const { log, send, append, decide, projected, weighted, confirm, refresh } = await requiring();
    await confirm();
    expect(dueConfirmation(await projected(), TABLE, 2)).to.equal(undefined);
    const again = send(confirmCall(TABLE, TABLE.words[0] as DeadlineWord, [0, 5, 6, 200]));
    await expect(again, "confirmed, failed, silent, no candidate").to.be.revertedWithCustomError(
      log,
      "NothingToEnforce",
    );
    await refresh();
    expect(await weighted()).to.deep.equal([0, 1, 2, 3, 4]);

    for (const [issued, deadline, expected] of [
      [2, 2, [0, 2, 3, 4]],
      [3, 2 ** 32 - 1, [0, 1, 2, 3, 4]],
    ] as const) {
      const table = TABLE.after([beat(1, issued, deadline)]);
      await append(table);
      await send(enforceCall(table, [{ word: table.words[0] as DeadlineWord }]));
      await refresh();
      expect(await weighted()).to.deep.equal(expected);
    }
    const outdated = send(confirmCall(TABLE, TABLE.words[0] as DeadlineWord, [0]));
    await expect(outdated).to.be.revertedWithCustomError(log, "WrongDeadlines");

    await log.changePolicy(1, "0x");
    await refresh();
    expect(await weighted(), "without a policy").to.have.length(SEATS + GATEWAYS);
    await log.changePolicy(1, APPRAISAL);
    await refresh();
    expect(await weighted(), "with records of an earlier term").to.deep.equal([]);
    await decide(0);
    await refresh();
    expect(await weighted()).to.have.length(SEATS + GATEWAYS);
  });

  it("invites no others, although their weights are stale and seats stay empty", async () => {
    const { mesh, gateways, confirm } = await requiring();
    await confirm();
    await takeTurn(mesh);
    await startResharing(mesh);
    const invited = new Set<string | undefined>();
    for (let window = 0; window < 4; window++) {
      for (const member of await mesh.invited()) invited.add(member?.wallet.address);
      await mesh.advanceLate();
    }
    expect([...invited]).to.have.members(gateways.slice(0, GOOD));
    const silent = present(mesh.members.at(-1), "gateway without a record");
    await expect(mesh.accept(1, silent)).to.be.revertedWithCustomError(mesh.ceremony, "NotSeated");
  });

  it("invites no others from among the candidates without a weight, and hands the keys to attested ones", async () => {
    const { mesh, gateways, confirm, refresh } = await requiring();
    await confirm();
    await refresh();
    await takeTurn(mesh);
    expect((await mesh.rotation.undrawn(20)).map(BigInt)).to.deep.equal([0n, 0n, 0n, 0n, 0n, 0n]);
    await takeOffice(mesh, await reshareToAcknowledge(mesh));
    expect(gateways.slice(0, GOOD)).to.include.members([...(await mesh.groupKeys.committee())]);
  });
});

describe("the requirement of attested validators", () => {
  it("reaches the draw from no other contract than the log for which the swarm has signed", async () => {
    const { mesh, log } = await withLog(connection);
    const signature = await mesh.swarmSign(log, "AttestedValidators", { fleetId: 0, decision: 1, expiry: FAR });
    const direct = mesh.rotation.followAttestations(0, 1, FAR, signature);
    await expect(direct).to.be.revertedWithCustomError(mesh.rotation, "InvalidSwarmSignature");
    await log.requireAttestedValidators(0, FAR, signature);
    expect(await mesh.rotation.attestations()).to.equal(log.target);
  });

  it("outlasts a move, and applies to the draw of release 1 only after one", async () => {
    const first = await use(await openMesh(connection, 1n, { deploy: release1(connection) }));
    const log = await connection.ethers.deployContract("AttestationLog", [first.anchor]);
    await log.connect(first.registrar).changePolicy(1, APPRAISAL);
    const decide = async (decision: number) => {
      const signature = await first.swarmSign(log, "AttestedValidators", { fleetId: 1, decision, expiry: FAR });
      await log.requireAttestedValidators(1, FAR, signature);
    };
    const hasWeight = async ({ rotation }: typeof first) => (await rotation.currentWeightOf(0)).weight > 0n;
    await decide(1);
    expect(await hasWeight(first)).to.equal(true);
    const second = await move(first);
    expect(await hasWeight(second)).to.equal(true);
    await decide(2);
    expect(await hasWeight(second)).to.equal(false);
    const third = await move(second);
    expect([await third.rotation.attestations(), await hasWeight(third)]).to.deep.equal([log.target, false]);
  });
});

describe("a thief of the group keys that changes the fleet of attested validators", () => {
  it("cannot keep honest gateways from being confirmed again, by confirming them for another fleet", async () => {
    const { mesh, log, gateways, send, append, decide } = await requiring();
    const fleets = await mesh.chain.ethers.getContractAt("FleetRegistry", await mesh.anchor.fleets());
    await fleets.registerFleet(1, SCOPES, POLICY, word(10), 256, 1);
    await log.changePolicy(2, APPRAISAL);
    for (const fleetId of [2, 1]) {
      const table = new DeadlineTable().after([{ ...beat(0, 1, 2 ** 32 - 1), fleetId }]);
      await append(table);
      await decide(fleetId);
      await send(confirmCall(table, table.words[0] as DeadlineWord, [0]));
    }
    expect(await log.attestedOperatorOf(gateways[0] as string)).not.to.equal(word(0));
  });

  it("has that undone once the theft is declared, but not the decisions before and after it", async () => {
    const { mesh, log, decide, projected } = await requiring();
    const refused = () => expect(log.undoStolenDecisions()).to.be.revertedWithCustomError(log, "NothingToUndo");
    await mesh.chain.networkHelpers.time.increase(2n * WINDOW);
    for (const fleetId of [0, 1, 0, 1, 0]) await decide(fleetId);
    await refused();
    const { recovery } = await contractsOf(mesh);
    const members = named(mesh, mesh.seated);
    await recovery.requestRecovery(...(await signed(mesh, { isCompromised: true, members })));
    for (const { wallet } of mesh.seated) await recovery.connect(wallet).declareCompromise(1);

    await log.undoStolenDecisions();
    expect([await log.validatorFleet(), (await projected()).attestation.validatorFleet]).to.deep.equal([1n, 1n]);
    await refused();
    await recovery.beginRecovery(1);
    await recovery.startRecovery(1);
    await takeOfficeByRecovery(mesh);
    await decide(0);
    await refused();
  });
});

describe("gateways that the root CA names in a recovery of stolen keys", () => {
  it("stay eligible if a registrar of the thief holds them", async () => {
    const mesh = await deployMesh(SEATS);
    await takeOffice(mesh, await mesh.runToAcknowledge());
    await addGateways(mesh);
    const { recovery } = await contractsOf(mesh);
    await recovery.requestRecovery(...(await signed(mesh, { isCompromised: true })));
    for (const { wallet } of mesh.seated) await recovery.connect(wallet).declareCompromise(1);
    await recovery.beginRecovery(1);
    await mesh.revocations.hold(BATCH, [0], [2 ** GATEWAYS - 1]);
    const gateways = mesh.members.slice(SEATS).map(({ wallet }) => wallet.address);
    expect(await mesh.registry.eligibleAmong(gateways)).to.equal(0b1111000n);
  });
});
