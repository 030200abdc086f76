/** Scenario: governance statements of the swarm, each approved by operators on their own machines. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { readDeliveredTrust } from "../../src/ca/client/provisioning/delivered-keys.js";
import { openDevice } from "../../src/device/open.js";
import { newestCeremony } from "../../src/ledger/newest-ceremony.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { quorumOf } from "../../src/base/statements/quorum.js";
import { SUCCESSOR } from "../../src/operator/proposals/kinds/successor.js";
import { approveAt, storeApprovals } from "./approvals.js";
import { OfflineVerifier, makeFleet, openFrom } from "./devices.js";
import { RARE_HEADS, ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { command, succeed } from "./processes.js";
import type { ValidatorProcess } from "./validator-process.js";
import { PASSPHRASE, eventually } from "./waiting.js";
import { codeOf } from "../errors.js";

describe("governance of a swarm of processes", () => {
  let mesh: ScenarioMesh;
  let newcomer: ValidatorProcess;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    // Not a shared mesh: its keys are replaced, and it ends with a successor.
    mesh = await ScenarioMesh.found({ validators: 4, parameters: RARE_HEADS });
    newcomer = await mesh.makeValidator(mesh.size + 1, await freePorts(3));
    await mesh.fund([newcomer.place.account]);
  });
  after(async () => {
    await newcomer?.kill();
    await mesh?.close();
  });

  const mine = (name: string): string => join(mesh.folder, name);
  const operator = (): string => `--data=${join(mesh.folder, "operator")}`;

  function approve(seat: number, statement: string): Promise<string> {
    const { folder } = mesh.validator(seat).place;
    return succeed(["validator", "approve", `--data=${folder}`, `--statement=${statement}`, "--yes"]);
  }

  /** Submits a statement and expects the swarm not to sign it. */
  async function refused(name: string, statement: string): Promise<string> {
    const { code, stderr } = await command(["mesh", name, operator(), `--statement=${statement}`]).ended;
    expect(code, stderr).to.be.greaterThan(0);
    return stderr;
  }

  it("admits a validator only after a quorum of operators has approved it; it registers with its stake", async () => {
    const { registry } = mesh.ledger.contracts;
    const { t } = quorumOf(mesh.size);
    const { account, folder } = newcomer.place;
    const statement = mine("admission.json");
    // A validator's operator proposes and submits, without the founder's folder.
    const admit = ["mesh", "admit", `--data=${mesh.validator(2).place.folder}`, `--mesh=${mesh.meshFile}`];
    const { name } = JSON.parse(await readFile(join(folder, "member.json"), "utf8")) as { name: string };
    const proposed = await succeed([...admit, `--member=${join(folder, "member.json")}`, `--out=${statement}`]);
    expect(proposed).to.include(`operator "${name}"`).and.include(`--statement ${statement} --mesh ${mesh.meshFile}`);
    await approveAt(mesh.validators.slice(0, t - 1), statement);
    expect(await refused("admit", statement)).to.include("not-approved");

    // An approval is for the complete statement, so an approval of another expiry is not sufficient.
    const other = mine("other.json");
    const proposal = JSON.parse(await readFile(statement, "utf8")) as { expiry: number };
    await writeFile(other, JSON.stringify({ ...proposal, expiry: proposal.expiry + 1 }));
    await approve(t, other);
    expect(await refused("admit", statement)).to.include("not-approved");

    await approve(t, statement);
    const look = ["validator", "approve", `--statement=${statement}`, "--data"];
    expect(await succeed([...look, mesh.validator(t).place.folder])).to.match(/^Approved\.$/m);
    expect(await succeed([...look, mesh.validator(t + 1).place.folder])).to.match(/^Not approved yet/m);
    await succeed([...admit, `--statement=${statement}`]);
    await newcomer.start();
    await eventually("the newcomer is a candidate", async () =>
      (await registry.eligibleAmong([account])) === 1n ? true : undefined,
    );
    expect((await registry.candidates()).map((one) => one.toLowerCase())).to.include(account.toLowerCase());
    // No file of this reader has the name: the validator reports it.
    const status = await succeed(["mesh", "status", `--data=${mine("nothing")}`, `--mesh=${mesh.meshFile}`]);
    expect(status).to.match(new RegExp(`^validator +${account} .* operator "${name}"`, "im"));
  });

  /** Returns whether the newest ceremony is active or abandoned. */
  async function isOver(): Promise<boolean> {
    const { ceremony } = mesh.ledger.contracts;
    return ((await newestCeremony(ceremony))?.status.phase ?? 0n) >= 5n;
  }

  it("generates new group keys signed by the old ones; a device that was offline follows from its old bundle, without the root", async () => {
    const { groupKeys } = mesh.ledger.contracts;
    const { t } = quorumOf(mesh.size);
    const old = (await mesh.clients()).trust;
    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 2 }]);
    const away = await openFrom(fleet, 0);
    const awake = await openFrom(fleet, 1);
    const how = { attempts: 20, x509: false } as const;
    await Promise.all([away.agent.enrol(how), awake.agent.enrol(how)]);
    await away.agent.close();

    // A re-key has one attempt, which can fail on a busy machine. In that case the keys are proposed again.
    for (let round = 1; (await groupKeys.generation()) === BigInt(old.generation) && round <= 3; round++) {
      const statement = mine(`rekey-${round}.json`);
      await succeed(["mesh", "rekey", operator(), `--out=${statement}`]);
      await approveAt(mesh.validators.slice(0, t), statement);
      await succeed(["mesh", "rekey", operator(), `--statement=${statement}`]);
      await eventually("the re-key is over", async () => ((await isOver()) ? true : undefined), 240);
    }
    expect(await groupKeys.generation()).to.equal(BigInt(old.generation) + 1n);

    // The root has not certified the new keys yet, so the only proof is the signature by the old keys.
    const back = await openDevice(away.path, PASSPHRASE);
    try {
      expect(back.agent.trust?.generation).to.equal(old.generation);
      const known = await eventually("the new committee has signed its list", async () => {
        await back.agent.refreshBundle();
        return back.agent.trust?.generation === old.generation + 1 ? back.agent.trust : undefined;
      });
      const { generation, keys, former, registry, revocationList } = known;
      const delivered = { registry, revocationList, groupKeys: { generation, keys, former } };
      expect(await readDeliveredTrust(mesh.ledger), "a delivery of now").to.deep.equal(delivered);
      const verifier = new OfflineVerifier(known);
      const before = new OfflineVerifier(old);
      // Certificates of the old keys remain valid until they expire, and a device that does not know the new keys
      // accepts none of theirs.
      expect(await verifier.judge((challenge) => awake.agent.prove(challenge))).to.include({ accepted: true });
      expect((await back.agent.renew(how)).generation).to.equal(old.generation + 1);
      expect((await awake.agent.renew(how)).generation).to.equal(old.generation + 1);
      expect(await verifier.judge((challenge) => back.agent.prove(challenge))).to.include({ accepted: true });
      expect(await before.judge((challenge) => back.agent.prove(challenge))).to.include({ code: "generation-unknown" });
    } finally {
      await back.agent.close();
      await awake.agent.close();
      await mesh.certify();
    }
    expect((await mesh.clients()).trust).to.deep.include({ generation: old.generation + 1 });
  });

  it("cancels an unnecessary recovery with a quorum of operators, and keeps its keys", async () => {
    const { groupKeys, recovery } = mesh.ledger.contracts;
    const { t } = quorumOf(mesh.size);
    const generation = await groupKeys.generation();
    const statement = mine("objection.json");
    const early = await command(["mesh", "cancel-recovery", operator(), `--out=${statement}`]).ended;
    expect(early.stderr).to.include("has not requested");
    const files = mesh.validators.map(({ place }) => join(place.folder, "member.json"));
    await succeed(["mesh", "recover", operator(), "--member", ...files]);
    expect((await command(["mesh", "recover", operator()]).ended).stderr).to.include("may cancel request 1");

    await succeed(["mesh", "cancel-recovery", operator(), `--out=${statement}`]);
    await storeApprovals(mesh.validators.slice(0, t - 1), statement);
    expect(await refused("cancel-recovery", statement)).to.include("not-approved");
    await approve(t, statement);
    await succeed(["mesh", "cancel-recovery", operator(), `--statement=${statement}`]);
    expect(await recovery.queryFilter(recovery.filters.RecoveryCancelled(1))).to.have.length(1);
    expect((await command(["mesh", "recover", operator()]).ended).stderr).to.include(
      "the committee cancelled request 1",
    );
    const again = await command(["mesh", "cancel-recovery", operator(), `--out=${statement}`]).ended;
    expect(again.stderr).to.include("already cancelled request 1");
    expect(await groupKeys.generation()).to.equal(generation);
  });

  it("gets new keys from the root CA if more than a third of the members declare theirs compromised; a device accepts them only from its owner", async () => {
    const { groupKeys } = mesh.ledger.contracts;
    const { f } = quorumOf(mesh.size);
    const { generation } = (await mesh.clients()).trust;
    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    const device = await openFrom(fleet, 0);
    await device.agent.enrol({ attempts: 20, x509: false });
    await device.agent.close();
    const old = await readFile(join(device.path, "bundle.cbor"));

    const files = mesh.validators.map(({ place }) => join(place.folder, "member.json"));
    await succeed(["mesh", "recover", operator(), "--compromised", "--member", ...files]);
    const early = await command(["mesh", "recover", operator()]).ended;
    expect(early.stderr).to.include("TooFewDeclarations");
    const declare = (folder: string): Promise<string> =>
      succeed(["validator", "declare-compromise", `--data=${folder}`, `--mesh=${mesh.meshFile}`]);
    await Promise.all(mesh.validators.slice(0, f + 1).map(({ place }) => declare(place.folder)));
    await succeed(["mesh", "recover", operator()]);
    for (let round = 1; (await groupKeys.generation()) === BigInt(generation) && round <= 3; round++) {
      await succeed(["mesh", "recover", operator()]);
      await eventually("the recovery's ceremony is over", async () => ((await isOver()) ? true : undefined), 240);
    }
    expect(await groupKeys.generation()).to.equal(BigInt(generation) + 1n);
    const [, fingerprint = ""] = /SHA-256 ([0-9a-f]{64})/.exec(await mesh.certify()) ?? [];

    const back = await openDevice(device.path, PASSPHRASE);
    expect(await back.agent.refreshBundle()).to.equal(false);
    expect(back.agent.trust?.generation).to.equal(generation);
    await back.agent.close();
    await succeed(["device", "recover", `--data=${device.path}`, `--fingerprint=${fingerprint}`]);
    const again = await openDevice(device.path, PASSPHRASE);
    const certificate = await again.agent.enrol({ attempts: 20, x509: false });
    const backwards = await codeOf(again.agent.adoptBundle(old));
    await again.agent.close();
    expect([certificate.generation, backwards]).to.deep.equal([generation + 1, "generation-old"]);
  });

  it("refuses to propose an impossible committee size, or any size for a permanent committee", async () => {
    const refusal = async (seats: string): Promise<string> =>
      (await command(["mesh", "resize", operator(), `--seats=${seats}`, `--out=${mine("resize.json")}`]).ended).stderr;
    for (const seats of ["3", "33", "seven"]) expect(await refusal(seats)).to.include("from 4 to 32");
    expect(await refusal("8")).to.include("founded without epochs");
  });

  it("approves no move unchecked, reports a false successor, and withdraws its naming", async () => {
    const { chainId, anchor } = mesh.ledger.mesh;
    const meshId = await mesh.ledger.contracts.anchor.meshId();
    const [statement, nextAnchor] = [mine("move.json"), Wallet.createRandom().address];
    const terms = { nextChainId: chainId, nextAnchor, nextMeshId: meshId, expiry: 5_000_000_000n };
    await writeFile(statement, SUCCESSOR.format({ meshId, chainId, anchor, ...terms }));
    const words = ["validator", "approve", `--data=${mesh.validator(1).place.folder}`, `--statement=${statement}`];
    expect((await command([...words, "--yes"]).ended).stderr).to.include("Add --mesh");
    // Stands for stolen shares.
    await storeApprovals(mesh.validators, statement);
    await succeed(["mesh", "succeed", operator(), `--statement=${statement}`]);
    expect(await succeed(["mesh", "status", operator()])).to.include(`${nextAnchor} is named, but`);

    const abandon = ["mesh", "migrate", "--abandon", operator(), `--out=${statement}`];
    expect((await command([...abandon, "--wait=1s"]).ended).stderr).to.include("migration-waits");
    await storeApprovals(mesh.validators, statement);
    expect(await succeed(abandon)).to.include(`--abandoned ${nextAnchor}`);
  });

  it("names its successor, which is permanent if it is on another chain", async () => {
    const { anchor } = mesh.ledger.contracts;
    const { t } = quorumOf(mesh.size);
    const file = mine("next-mesh.json");
    const statement = mine("successor.json");
    const here = JSON.parse(await readFile(mesh.meshFile, "utf8")) as object;
    const elsewhere = { ...here, meshId: `0x${"5e".repeat(32)}` };
    await writeFile(file, JSON.stringify(elsewhere));
    const onItself = await command(["mesh", "succeed", operator(), `--successor=${file}`, `--out=${statement}`]).ended;
    expect(onItself.code).to.be.greaterThan(0);
    expect(onItself.stderr).to.include("cannot be its own successor");
    const next = { ...elsewhere, anchor: Wallet.createRandom().address };
    await writeFile(file, JSON.stringify(next));
    const propose = () => succeed(["mesh", "succeed", operator(), `--successor=${file}`, `--out=${statement}`]);
    expect(await propose()).not.to.contain("replaces an earlier proposal");
    expect(await propose()).to.contain("replaces an earlier proposal");
    const approve = ["validator", "approve", `--data=${mesh.validator(1).place.folder}`, `--statement=${statement}`];
    expect(await succeed([...approve, `--mesh=${mesh.meshFile}`, "--yes"])).to.include("only announced");
    await storeApprovals(mesh.validators.slice(0, t), statement);
    await succeed(["mesh", "succeed", operator(), `--statement=${statement}`]);
    expect((await anchor.successor()).meshId).to.equal(next.meshId);
    expect(await refused("succeed", statement)).to.include("StatementUsed");
    await writeFile(file, JSON.stringify({ ...next, chainId: "2" }));
    await propose();
    await approveAt(mesh.validators.slice(0, t), statement);
    await succeed(["mesh", "succeed", operator(), `--statement=${statement}`]);
    expect((await anchor.successor()).chainId).to.equal(2n);
    expect(await refused("succeed", statement)).to.include("SuccessorAlreadyNamed");
  });
});
