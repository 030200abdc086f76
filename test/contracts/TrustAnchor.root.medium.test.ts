/** Renewal and replacement of the root on the contracts: who can do and cancel what. */
import { expect } from "chai";
import { ZeroAddress, concat, getBytes, hexlify, keccak256 } from "ethers";

import { rootKeyOf } from "../../src/ledger/moves/root-signature.js";
import { recoveryDigest } from "../../src/operator/mesh/recovery.js";
import {
  FAR,
  GROUP_SECRET,
  type Mesh,
  PARAMETERS,
  ROOT_SECRET,
  blsSign,
  connection,
  deployMesh,
  genesisDigest,
  genesisOf,
  officeOf,
  rootPoint,
  rootSign,
  secretOf,
  submit,
  word,
} from "./mesh.js";
import { adoptAll, begin, deploySuccessor, install, nameSuccessor, prepare, register, use } from "./move-fixture.js";

const { loadFixture, time } = connection.networkHelpers;
const [SECOND, THIRD] = [secretOf(0x2222n), secretOf(0x3333n)];
const CERTIFICATE = "0x3001";
const certificateHash = getBytes(keccak256(CERTIFICATE));

async function inOffice(): Promise<Mesh> {
  const mesh = await deployMesh(connection, 1n, { isGenuine: true });
  await submit(mesh, await genesisOf(mesh));
  await install(mesh, officeOf(mesh));
  return use(mesh);
}

const HONEST = { number: 1, old: ROOT_SECRET, next: SECOND, swarm: GROUP_SECRET, isSpare: false, expiry: FAR };

async function replace(mesh: Mesh, changes: Partial<typeof HONEST> & { consent?: Uint8Array; named?: object } = {}) {
  const { number, old, next, swarm, isSpare, expiry, consent = next, named } = { ...HONEST, ...changes };
  const [x, y] = rootPoint(next);
  const values = { number, x: getBytes(x), y: getBytes(y), certificateHash, isSpare: Number(isSpare) };
  const [r, s] = rootSign(old, await mesh.digest(mesh.anchor, "RootSuccession", { ...values, ...named }));
  const digest = await mesh.digest(mesh.anchor, "RootReplacement", { ...values, overlapUntil: 0, expiry });
  const link = { x, y, certificateHash, isSpare, r, s };
  return mesh.anchor.replaceRoot(link, CERTIFICATE, 0, expiry, ...rootSign(consent, digest), blsSign(swarm, digest));
}

async function renew({ anchor, digest }: Mesh, secret: Uint8Array) {
  return anchor.renewRoot(CERTIFICATE, ...rootSign(secret, await digest(anchor, "RootRenewal", { certificateHash })));
}

async function certify({ anchor, digest }: Mesh, secret: Uint8Array) {
  const signed = await digest(anchor, "KeyCertification", { generation: 1, certificateHash });
  return anchor.certifyKeys(1, CERTIFICATE, ...rootSign(secret, signed));
}

async function requestRecovery(mesh: Mesh, secret: Uint8Array, number = 1n) {
  const { getContractAt } = mesh.on.ethers;
  const generations = await (await getContractAt("KeyCeremony", mesh.ceremony.target)).generations();
  const recovery = await getContractAt("Recovery", await (await getContractAt("Generations", generations)).recovery());
  const members = [1, 2, 3, 4].map((i) => ({ account: `0x${String(i).repeat(40)}`, operator: word(100 + i) }));
  const request = { number, generation: 1n, isCompromised: false, members };
  await recovery.requestRecovery(
    request,
    ...rootSign(secret, recoveryDigest(request, getBytes(await recovery.domainSeparator()))),
  );
  return recovery;
}

describe("the root on the ledger", () => {
  let mesh: Mesh;
  beforeEach(async () => void (mesh = await loadFixture(inOffice)));
  const refused = (call: Promise<unknown>, error: string) =>
    expect(call).to.be.revertedWithCustomError(mesh.anchor, error);
  const complete = (certificate = CERTIFICATE) => mesh.anchor.completeRootReplacement(certificate);
  const wait = () => time.increase(BigInt(PARAMETERS.recoverySeconds) + 1n);

  it("is renewed by its key, once for each signature", async () => {
    await refused(renew(mesh, SECOND), "InvalidRootSignature");
    await expect(renew(mesh, ROOT_SECRET)).to.emit(mesh.anchor, "RootRenewed").withArgs(0, CERTIFICATE);
    await refused(renew(mesh, ROOT_SECRET), "StatementUsed");
  });

  it("is replaced only by the old key, the new key and the swarm together, and never by an earlier key", async () => {
    await refused(replace(mesh, { old: THIRD }), "InvalidRootSignature");
    await refused(replace(mesh, { consent: THIRD }), "InvalidRootSignature");
    await refused(replace(mesh, { swarm: THIRD }), "InvalidSwarmSignature");
    await refused(replace(mesh, { named: { isSpare: 1 } }), "InvalidRootSignature");
    await refused(replace(mesh, { expiry: 1n }), "StatementExpired");
    await replace(mesh);
    expect([...(await mesh.anchor.currentRoot())]).to.deep.equal([...rootPoint(SECOND), 1n]);
    await refused(replace(mesh), "RootKeyUsed");
    await refused(replace(mesh, { number: 2, old: SECOND, next: ROOT_SECRET }), "RootKeyUsed");
  });

  it("loses every right to its successor, and its waiting recovery ends", async () => {
    const recovery = await requestRecovery(mesh, ROOT_SECRET);
    await replace(mesh);
    await wait();
    await expect(recovery.beginRecovery(1)).to.be.revertedWithCustomError(recovery, "WrongStage");
    const recover = (_: Mesh, secret: Uint8Array) => requestRecovery(mesh, secret, 2n);
    const passOn = (_: Mesh, old: Uint8Array) => replace(mesh, { number: 2, old, next: THIRD });
    for (const right of [renew, certify, recover, passOn]) {
      await refused(right(mesh, ROOT_SECRET), "InvalidRootSignature");
      await right(mesh, SECOND);
    }
  });

  it("is replaced by a spare key after the waiting time, whatever its thief requests", async () => {
    await expect(replace(mesh, { isSpare: true })).to.emit(mesh.anchor, "RootReplacementRequested");
    await refused(complete(), "RootStillWaiting");
    await refused(certify(mesh, SECOND), "InvalidRootSignature");
    await wait();
    await renew(mesh, ROOT_SECRET);
    await requestRecovery(mesh, ROOT_SECRET);
    await refused(complete("0x3002"), "WrongRootCertificate");
    await expect(complete()).to.emit(mesh.anchor, "RootReplaced");
    await refused(complete(), "NoWaitingRoot");
  });

  it("stays if the spare key's request is not completed within 30 days of its wait", async () => {
    await replace(mesh, { isSpare: true });
    const { time } = mesh.on.networkHelpers;
    await time.increaseTo((await mesh.anchor.waitingRoot()).until + 30n * 86_400n);
    expect(BigInt((await mesh.anchor.waitingRoot()).request)).not.to.equal(0n);
    await refused(complete(), "NoWaitingRoot");
  });

  it("stays if the swarm cancels, a recovery begins, or the group keys change", async () => {
    await replace(mesh, { isSpare: true });
    const request = getBytes((await mesh.anchor.waitingRoot()).request);
    const cancellation = await mesh.swarmSign(mesh.anchor, "RootCancellation", { request, expiry: FAR });
    await mesh.anchor.cancelRootReplacement(FAR, cancellation);
    await refused(complete(), "NoWaitingRoot");
    await refused(replace(mesh, { isSpare: true }), "StatementUsed");
    await replace(mesh, { isSpare: true, expiry: FAR - 1n });
    await refused(mesh.anchor.cancelRootReplacement(FAR, cancellation), "InvalidSwarmSignature");
    const recovery = await requestRecovery(mesh, ROOT_SECRET);
    await wait();
    await recovery.beginRecovery(1);
    await refused(complete(), "RootNeededForRecovery");
    await install(mesh, officeOf(mesh, 2n, 2n, THIRD));
    await refused(complete(), "NoWaitingRoot");
  });

  it("voids the old key's move, and moves with the new key", async () => {
    const stale = await prepare(mesh);
    await replace(mesh);
    await nameSuccessor(mesh, stale, FAR - 1n);
    expect((await mesh.anchor.successor()).anchor).to.equal(ZeroAddress);
    await refused(renew(stale, ROOT_SECRET), "AnchorNotInOffice");

    const next = await deploySuccessor(mesh);
    await refused(begin(next), "InvalidRootSignature");
    const genesis = await genesisOf(next, {}, { members: [], registrars: [] });
    await next.anchor.submitGenesis(genesis, ...rootSign(SECOND, await genesisDigest(next, genesis)));
    await nameSuccessor(mesh, next);
    await adoptAll(mesh, next);
    for (let i = 0; i < 3; i++) await register(next, i);
    await next.groupKeys.takeOver();
    const third = { number: 2, old: SECOND, next: THIRD };
    await refused(replace(mesh, third), "AnchorNotInOffice");
    await replace(next, third);
    expect(await mesh.anchor.hasMovedOn()).to.equal(true);
    const key = await rootKeyOf({ ...mesh, provider: mesh.on.ethers.provider }, next.anchor.target as string);
    expect(hexlify(key)).to.equal(concat(["0x04", ...rootPoint(THIRD)]));
  });
});
