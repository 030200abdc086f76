/** A thief who has the group keys, and signs whatever it can against a recovery. */
import { expect } from "chai";
import { ZeroAddress, getBytes, id, toBeHex } from "ethers";

import { credentialKeyHash } from "../../src/attestation/core/anonymous/credential.js";
import { setKeyData } from "../../src/attestation/ledger/anonymous-credentials.js";
import { signatureBytes } from "../../src/ledger/points.js";
import { Dealer } from "../attestation/anonymous/dealer.js";
import { type CeremonyMesh, type Member, STAKE, deployMesh, register } from "./ceremony-fixture.js";
import { FAR, signaturesOf, startRekey } from "./generations-fixture.js";
import { Stage, WINDOW, contractsOf, named, passWindow, signed, takeOfficeByRecovery } from "./recovery-fixture.js";
import {
  deployInOffice,
  handOver,
  newKeysToAcknowledge,
  passEpoch,
  passProbation,
  postHead,
  refreshAll,
  resize,
  swarmSign,
} from "./rotation-fixture.js";
import { savedInOffice } from "./saved-meshes.js";
import { saveTransactionTime } from "./savings.js";

const accountsOf = (members: readonly Member[]) => members.map(({ wallet }) => wallet.address);

async function newAccounts(mesh: CeremonyMesh, count = 4): Promise<Member[]> {
  const { ethers, networkHelpers } = mesh.chain;
  const members = Array.from({ length: count }, (_, i) => {
    const wallet = new ethers.Wallet(id(`account ${mesh.members.length + i}`), ethers.provider);
    return { wallet, secret: 0n } as unknown as Member;
  });
  for (const account of accountsOf(members)) await networkHelpers.setBalance(account, 10n * STAKE);
  mesh.members.push(...members);
  return members;
}

function admit(mesh: CeremonyMesh, account: string) {
  const values = { account: getBytes(account), operator: getBytes(id(account)), expiry: FAR };
  return mesh.registry.admit(account, id(account), FAR, swarmSign(mesh, mesh.registry, "Admission", values));
}

function remove(mesh: CeremonyMesh, account: string) {
  const values = { account: getBytes(account), replacement: getBytes(ZeroAddress), expiry: FAR };
  return mesh.registry.remove(account, ZeroAddress, FAR, swarmSign(mesh, mesh.registry, "Removal", values));
}

async function request(mesh: CeremonyMesh, members: readonly Member[]) {
  const { recovery } = await contractsOf(mesh);
  await recovery.requestRecovery(...(await signed(mesh, { isCompromised: true, members: named(mesh, members) })));
  return recovery;
}

async function declare(mesh: CeremonyMesh, members: readonly Member[]): Promise<void> {
  const { recovery } = await contractsOf(mesh);
  for (const { wallet } of members) await recovery.connect(wallet).declareCompromise(1);
}

/** Sets the parameter `admission` in the anchor's storage, since a genesis with it needs 31 members. */
async function openAdmission({ chain: { networkHelpers }, anchor }: CeremonyMesh): Promise<void> {
  const address = await anchor.getAddress();
  const word = BigInt(await networkHelpers.getStorageAt(address, 9));
  await networkHelpers.setStorageAt(address, 9, toBeHex(word | (1n << 8n), 32));
  expect((await anchor.parameters()).admission).to.equal(1n);
}

/** The thief replaces all candidates by its own, which get every seat at the next handover. */
async function captureSeats(mesh: CeremonyMesh) {
  const honest = mesh.seated;
  const own = await newAccounts(mesh);
  for (const account of accountsOf(honest)) await remove(mesh, account);
  for (const member of own) {
    await admit(mesh, member.wallet.address);
    await register(mesh, member);
  }
  await refreshAll(mesh);
  await handOver(mesh);
  await passProbation(mesh);
  expect([...(await mesh.groupKeys.committee())]).to.have.members(accountsOf(own));
  return { honest, own };
}

/** Deploys the contracts of a move that the root CA has signed, and has the group keys name them. */
async function prepareMove(from: CeremonyMesh): Promise<CeremonyMesh> {
  const next = await deployMesh(4, 4, 4, { from });
  const successor = { chainId: 31337n, anchor: next.anchor.target as string, meshId: from.meshId, expiry: FAR };
  const values = { ...successor, anchor: getBytes(successor.anchor) };
  await from.anchor.nameSuccessor(successor, swarmSign(from, from.anchor, "Successor", values));
  await next.registry.adopt(100);
  for (const member of from.seated) await register(next, member);
  return next;
}

describe("a thief of the group keys", () => {
  saveTransactionTime();

  it("has no statement accepted from the last declaration of the theft on, while heads are still posted", async () => {
    const mesh = await savedInOffice(4, 8);
    const recovery = await request(mesh, mesh.members.slice(-4));
    await declare(mesh, mesh.seated.slice(0, 1));
    await resize(mesh, 5n);
    await expect(recovery.connect(mesh.memberAt(2).wallet).declareCompromise(1))
      .to.emit(mesh.groupKeys, "KeysDisabled")
      .withArgs(1n);

    for (const statement of [
      () => remove(mesh, mesh.memberAt(1).wallet.address),
      () => admit(mesh, recovery.target as string),
      () => resize(mesh, 6n),
    ]) {
      await expect(statement()).to.be.revertedWithCustomError(mesh.registry, "InvalidSwarmSignature");
    }
    await postHead(mesh);
    // Only a recovery can replace disabled keys, so its request does not expire.
    await mesh.chain.networkHelpers.time.increase(365 * 86_400);
    await recovery.beginRecovery(1);
    await recovery.startRecovery(1);
    await takeOfficeByRecovery(mesh);
    await resize(mesh, 6n);
  });

  it("has none of its keys for anonymous credentials in force after the declaration, the recovery or a move", async () => {
    const mesh = await savedInOffice(4, 8);
    // The whole test has to lie within one period of the keys.
    const { time } = mesh.chain.networkHelpers;
    await time.increase(86_400 - ((await time.latest()) % 86_400));
    const credentials = await mesh.chain.ethers.deployContract("AnonymousCredentials", [mesh.anchor, 86_400]);
    const [dealer, dealingsHash] = [new Dealer(), getBytes(id("dealings"))];
    const setKey = async (number: number): Promise<void> => {
      const values = {
        number,
        epoch: await mesh.groupKeys.epoch(),
        keyHash: credentialKeyHash(dealer.key),
        dealingsHash,
      };
      const signature = signatureBytes(swarmSign(mesh, credentials, "CredentialKey", values) as never);
      const data = setKeyData({ number, dealingsHash, key: dealer.encodedKey, signature });
      await mesh.memberAt(1).wallet.sendTransaction({ to: credentials, data });
    };
    const inForce = () => Promise.all([0, 1, 2, 3].map((number) => credentials.isInForce(number)));
    const recovery = await request(mesh, mesh.members.slice(-4));
    for (const number of [1, 2]) await setKey(number);
    expect(await inForce()).to.deep.equal([false, true, true, false]);
    await declare(mesh, mesh.seated.slice(0, 2));
    expect(await inForce()).to.deep.equal([false, false, false, false]);
    await recovery.beginRecovery(1);
    await recovery.startRecovery(1);
    await takeOfficeByRecovery(mesh);
    await setKey(3);
    expect(await inForce()).to.deep.equal([false, false, false, true]);
    const next = await prepareMove(mesh);
    await next.groupKeys.takeOver();
    expect(await inForce()).to.deep.equal([false, false, false, true]);
    expect(await (await contractsOf(next)).recovery.suspectFrom()).to.equal(await recovery.suspectFrom());
  });

  it("cannot stop a recovery by removing its members between the request and the declarations", async () => {
    const mesh = await savedInOffice(4);
    const fresh = await newAccounts(mesh, 2);
    const members = [...mesh.seated.slice(0, 2), ...fresh];
    const recovery = await request(mesh, members);
    for (const account of accountsOf(fresh)) await admit(mesh, account);
    for (const account of accountsOf(members)) await remove(mesh, account);
    await declare(mesh, mesh.seated);

    await expect(recovery.beginRecovery(1)).to.emit(mesh.registry, "ValidatorReinstated");
    for (const member of fresh) await register(mesh, member);
    await recovery.startRecovery(1);
    await takeOfficeByRecovery(mesh);
    expect([...(await mesh.groupKeys.committee())]).to.have.members(accountsOf(members));
  });

  it("cannot keep the mesh by giving every seat to its own candidates and replacing the keys", async () => {
    const mesh = await savedInOffice(4);
    const { honest, own } = await captureSeats(mesh);
    const { generations } = await contractsOf(mesh);
    const before = await startRekey(mesh);
    const derived = await newKeysToAcknowledge(mesh);
    const { activation, succession } = await signaturesOf(mesh, before, derived);
    await generations.activateRekey(mesh.id, 1, derived.outcome, activation, succession);

    // The request names generation 1, as one does that the re-key has overtaken.
    const recovery = await request(mesh, honest);
    await declare(mesh, honest.slice(0, 2));
    await recovery.beginRecovery(1);
    await recovery.startRecovery(1);
    await takeOfficeByRecovery(mesh);
    expect(await mesh.groupKeys.generation()).to.equal(3n);
    expect(await mesh.registry.eligibleAmong(accountsOf([...honest, ...own]))).to.equal(0b1111n);
    expect([...(await mesh.groupKeys.witnesses())]).to.deep.equal([]);
  });

  it("leaves neither its committee size nor its attestation log to the new keys", async () => {
    const mesh = await savedInOffice(4);
    const { wallet } = mesh.memberAt(1);
    await resize(mesh, 32n);
    const values = { fleetId: 1, decision: 1, expiry: FAR };
    const signature = swarmSign(mesh, { target: wallet.address }, "AttestedValidators", values);
    await mesh.rotation.connect(wallet).followAttestations(1, 1, FAR, signature);
    const recovery = await request(mesh, mesh.seated);
    await declare(mesh, mesh.seated);
    await recovery.beginRecovery(1);
    expect([await mesh.rotation.seats(), await mesh.rotation.attestations()]).to.deep.equal([4n, ZeroAddress]);
  });

  it("does not keep the candidates that it removed out of the draw, with open admission", async () => {
    const mesh = await savedInOffice(4, 6);
    await openAdmission(mesh);
    await refreshAll(mesh);
    const total = await mesh.rotation.totalWeight();
    for (const account of accountsOf(mesh.members)) await remove(mesh, account);
    await refreshAll(mesh);
    const recovery = await request(mesh, mesh.seated);
    await declare(mesh, mesh.seated);
    await recovery.beginRecovery(1);
    expect(await mesh.registry.eligibleAmong(accountsOf(mesh.members))).to.equal(0b111111n);
    await passEpoch(mesh);
    await mesh.rotation.freeze();
    expect(await mesh.rotation.totalWeight()).to.equal(total);
  });

  it("finds a witness of the committee before a handover, with open admission", async () => {
    const mesh = await savedInOffice(4, 8);
    await openAdmission(mesh);
    const before = accountsOf(mesh.seated);
    await refreshAll(mesh);
    await handOver(mesh);
    expect((await mesh.groupKeys.witnesses()).map(({ committee }) => [...committee])).to.deep.equal([before]);
  });

  it("cannot keep its candidates by activating the ceremony of an earlier recovery", async () => {
    const mesh = await savedInOffice(4);
    const { recovery } = await contractsOf(mesh);
    await recovery.requestRecovery(...(await signed(mesh)));
    await passWindow(mesh);
    await recovery.beginRecovery(1);
    await recovery.startRecovery(1);
    await recovery.requestRecovery(...(await signed(mesh, { number: 2n, isCompromised: true })));
    for (const { wallet } of mesh.seated) await recovery.connect(wallet).declareCompromise(2);
    await expect(takeOfficeByRecovery(mesh)).to.be.revertedWithCustomError(
      (await contractsOf(mesh)).generations,
      "RecoveryLapsed",
    );
  });

  it("gains nothing if the root CA names other members after the declaration", async () => {
    const mesh = await savedInOffice(4);
    const { honest, own } = await captureSeats(mesh);
    const recovery = await request(mesh, await newAccounts(mesh));
    await declare(mesh, honest);
    await mesh.chain.networkHelpers.time.increase(40n * WINDOW);
    const again = { number: 2n, members: named(mesh, honest) };
    await expect(recovery.requestRecovery(...(await signed(mesh, again)))).to.be.revertedWithCustomError(
      recovery,
      "KeysAreDeclaredStolen",
    );
    await recovery.requestRecovery(...(await signed(mesh, { ...again, isCompromised: true })));
    await recovery.beginRecovery(2);
    expect(await mesh.registry.eligibleAmong(accountsOf([...honest, ...own]))).to.equal(0b1111n);
  });

  it("cannot shorten the time of the witness that was recorded before its first statement", async () => {
    const mesh = await savedInOffice(4);
    const { time } = mesh.chain.networkHelpers;
    const candidates = async () => (await mesh.groupKeys.witnesses()).map((witness) => witness.candidates);
    const accounts = accountsOf(await newAccounts(mesh));
    await admit(mesh, accounts[0] as string);
    const first = BigInt(await time.latest());
    await time.increaseTo(first + WINDOW - 10n);
    await admit(mesh, accounts[1] as string);
    expect(await candidates()).to.deep.equal([4n]);
    await time.increaseTo(first + WINDOW);
    await admit(mesh, accounts[2] as string);
    await time.increaseTo(first + 2n * WINDOW - 10n);
    await admit(mesh, accounts[3] as string);
    expect(await candidates()).to.deep.equal([4n, 6n]);
    await time.increaseTo(first + 2n * WINDOW);
    expect(await candidates()).to.deep.equal([6n]);
  });

  it("leaves the declaration to an earlier committee if that was recorded shortly before", async () => {
    const mesh = await savedInOffice(4, 8);
    const earlier = mesh.seated;
    await passEpoch(mesh);
    // An honest decision.
    await resize(mesh, 4n);
    for (const { wallet } of earlier) await mesh.registry.connect(wallet).exit();
    await refreshAll(mesh);
    await handOver(mesh);
    await passProbation(mesh);
    const { honest } = await captureSeats(mesh);
    const recovery = await request(mesh, honest);
    await expect(declare(mesh, honest)).to.be.revertedWithCustomError(recovery, "NotInOffice");
    await declare(mesh, earlier.slice(0, 2));
    expect(await mesh.groupKeys.areKeysDisabled()).to.equal(true);
  });

  it("cannot outlast the removal of its candidates by admitting more than one call removes", async () => {
    const mesh = await savedInOffice(4);
    const own = Array.from({ length: 66 }, (_, i) => id(`thief ${i}`).slice(0, 42));
    for (const account of own) await admit(mesh, account);
    const recovery = await request(mesh, mesh.seated);
    await declare(mesh, mesh.seated);
    await recovery.beginRecovery(1);
    expect((await recovery.standing()).stage).to.equal(Stage.Requested);
    await expect(recovery.beginRecovery(1)).to.emit(recovery, "RecoveryBegun");
    for (const account of own) expect(await mesh.registry.candidateOf(id(account))).to.equal(ZeroAddress);
  });

  it("cannot escape the declaration by completing a move that the root CA has signed", async () => {
    const declared = await deployInOffice(4);
    const waiting = await prepareMove(declared);
    await request(declared, declared.seated);
    await declare(declared, declared.seated);
    await expect(waiting.groupKeys.takeOver()).to.be.revertedWithCustomError(waiting.registry, "NotSuccessor");

    const mesh = await savedInOffice(4);
    const { honest } = await captureSeats(mesh);
    const next = await prepareMove(mesh);
    await next.groupKeys.takeOver();
    await request(next, honest);
    await declare(next, honest.slice(0, 2));
    expect(await next.groupKeys.areKeysDisabled()).to.equal(true);
  });

  it("cannot call what only the contracts of the mesh may", async () => {
    const mesh = await savedInOffice(4);
    const { recovery } = await contractsOf(mesh);
    for (const call of [
      () => recovery.adoptTheft(1, 1),
      () => mesh.groupKeys.disableKeys(),
      () => mesh.groupKeys.recordWitness(),
      () => mesh.registry.undoChanges(0, 1),
      () => mesh.rotation.restore(4, ZeroAddress),
      () => mesh.anchor.cancelPendingChanges(),
      () => mesh.anchor.closeAdoption(),
      () => mesh.rotation.closeAdoption(),
    ]) {
      await expect(call()).to.be.revertedWithCustomError(mesh.groupKeys, "WrongCaller");
    }
  });
});

describe("a thief of the root key", () => {
  saveTransactionTime();

  it("cannot lock the stakes that are left at the contracts from which the mesh has moved", async () => {
    const mesh = await savedInOffice(4);
    const honest = mesh.seated;
    await (await prepareMove(mesh)).groupKeys.takeOver();
    const { recovery } = await contractsOf(mesh);
    const own = await newAccounts(mesh);
    await recovery.requestRecovery(...(await signed(mesh, { members: named(mesh, own) })));
    await passWindow(mesh);
    await recovery.beginRecovery(1);
    for (const member of own) await register(mesh, member);
    await recovery.startRecovery(1);
    await takeOfficeByRecovery(mesh);

    for (const account of accountsOf(honest)) await remove(mesh, account);
    const asked = { number: 2n, generation: 2n, isCompromised: true, members: named(mesh, honest) };
    await recovery.requestRecovery(...(await signed(mesh, asked)));
    await expect(recovery.connect((own[0] as Member).wallet).declareCompromise(2)).to.be.revertedWithCustomError(
      recovery,
      "MeshClosed",
    );
    await recovery.requestRecovery(...(await signed(mesh, { ...asked, number: 3n, isCompromised: false })));
    await passWindow(mesh);
    await recovery.beginRecovery(3);
    await mesh.chain.networkHelpers.time.increase((await mesh.anchor.parameters()).unbondingSeconds);
    for (const { wallet } of honest) {
      await expect(mesh.registry.connect(wallet).withdraw()).to.emit(mesh.registry, "StakeWithdrawn");
    }
  });

  it("cannot have the group keys disabled with a former committee whose record has ended", async () => {
    const mesh = await savedInOffice(4);
    const { honest: former } = await captureSeats(mesh);
    // A witness's record lasts two windows.
    await mesh.chain.networkHelpers.time.increase(2n * WINDOW);
    const recovery = await request(mesh, former);
    await expect(declare(mesh, former)).to.be.revertedWithCustomError(recovery, "NotInOffice");
  });
});
