/** Keys whose shares are only for attested machines, from their creation through rotations, restores and a handover. */
import { generateKeyPairSync } from "node:crypto";
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";
import { getBytes, sha256 } from "ethers";

import type { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { idleAttested } from "../../../src/commands/custody/attested-options.js";
import { isAccepted } from "../../../src/custody/client/candidates.js";
import { judgeCandidates } from "../../../src/custody/client/choosing.js";
import { type KeyAccess, type Rotation, followed, storedRecord } from "../../../src/custody/client/custody-keys.js";
import { attestationWarnings, keyStanding } from "../../../src/custody/client/key-standing.js";
import { CustodyKeys } from "../../../src/custody/client/library.js";
import type { KeySettings } from "../../../src/custody/client/new-key.js";
import { readRequirement } from "../../../src/custody/client/requirement-files.js";
import { labelOf } from "../../../src/custody/client/restoring/labels.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { addVersion } from "../../../src/custody/client/whole-key/adding.js";
import { WholeKey } from "../../../src/custody/client/whole-key/whole-key.js";
import { targetsOf } from "../../../src/custody/core/address.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { secretOf } from "../../contracts/mesh.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { asRecovery, recoveryFile } from "./approving.js";
import {
  type AttestedWorld,
  NEXT_APPRAISAL,
  OTHER_FLEETS_DEVICE,
  REQUIREMENT,
  SERVERS,
  attestedWorld,
} from "./attested-world.js";
import { codeOf } from "./custodian-servers.js";
import { ageDecrypt } from "../../../src/base/runtime/age.js";
import { KEEPER_KEY } from "./keeper.js";

const HOUR = 3_600;
const NEXT_REQUIREMENT = { fleet: 1, policy: getBytes(sha256(NEXT_APPRAISAL)) };

describe("keys for attested machines", () => {
  withoutDiskSynchronisation();
  let world: AttestedWorld;
  let name: string;
  let count = 0;

  const keysOf = (access: KeyAccess) => new CustodyKeys({ ...access, close: async () => undefined });
  /** Custodians 0 to 2, and 3 on standby. */
  const settings = (): KeySettings => ({
    custodians: [0, 1, 2].map((i) => world.named(i)),
    standby: [world.named(3)],
    deletionDelay: HOUR,
    onlyAttested: REQUIREMENT,
  });
  const create = (changes: Partial<KeySettings> = {}, access = world.owner) =>
    keysOf(access).create(name, { ...settings(), ...changes });
  const rotate = (rotation: Partial<Rotation> = {}, access = world.owner) =>
    new WholeKey(access, name).rotate({ without: [], ...rotation });
  const candidates = () => Array.from({ length: SERVERS }, (_, i) => ({ ...world.target(i), operator: "registrar" }));
  const storedKeys = (): number[] => Array.from({ length: SERVERS }, (_, i) => world.server(i).vault?.known.size ?? 0);
  const replacing = (i: number, by: number, device: number | undefined): Partial<Rotation> => ({
    without: [world.target(i).pin],
    custodians: [{ ...world.target(by, device), shares: 1 }],
  });
  const requirementAt = async ({ folder }: KeyAccess) =>
    readRequirement(folder, (await storedRecord(folder, name)).plan.keyId);
  const warnings = async (): Promise<string[]> =>
    (await attestationWarnings(world.owner)).flatMap(({ key, warning }) => (key === name ? warning.message : []));

  async function expectRefusal(work: Promise<unknown>, code: string, text: string): Promise<void> {
    const error = await work.then(
      () => expect.fail(`no refusal with ${code}`),
      (thrown: SwarmkeepError) => thrown,
    );
    expect(error.code, error.message).to.equal(code);
    expect(`${error.message} ${error.advice}`).to.contain(text);
  }

  /** Has both recovery files approve a change an hour ago. */
  async function approve(rotation: Partial<Rotation>, on = world.owner): Promise<void> {
    world.clock.behind = 1_000 * (HOUR + 1);
    for (const number of [1, 2]) {
      await asRecovery(on, name, recoveryFile(world.owner, name, number), (access) =>
        new WholeKey(access, name).request({ without: [], ...rotation }),
      );
    }
    world.clock.behind = 0;
  }

  before(async () => (world = await attestedWorld()));
  beforeEach(async () => {
    name = `key-${++count}`;
    await world.reset();
  });
  after(() => world?.close());

  it("warns of a held custodian, a used standby and a changed policy in the checks of the agent", async () => {
    // The agent examines one of the keys with the same custodians, so no other test may have these.
    await create({ standby: [world.named(5)] });
    expect(await warnings()).to.deep.equal([]);
    await world.hold(1);
    expect(await warnings()).to.deep.equal([
      `the custodian ${world.server(1).endpoint} of ${name} should have no share: its device is on hold for a failed or missed attestation`,
    ]);
    await world.server(0).caretaker?.look();
    expect(await warnings()).to.deep.equal([
      `${name} has no standby custodian left, so the next machine that fails keeps its share`,
    ]);
    await world.setPolicy("0x");
    expect((await warnings())[0]).to.contain("fleet 1 has no appraisal policy");
  });

  it("names the vouching device of every custodian and standby in the plan of an attested key", async () => {
    const { plan } = await create();
    expect(targetsOf(plan).map(({ device }) => device)).to.deep.equal([10, 11, 12, 13]);
    expect(await requirementAt(world.owner)).to.deep.equal(REQUIREMENT);
  });

  it("gives no share to a custodian or standby that shows a copied record or voucher", async () => {
    const before = storedKeys();
    const forged = world.voucher(2, 14, world.record(14), 12);
    for (const copy of [world.record(14), world.voucher(4), forged]) {
      await world.show(2, copy);
      await expectRefusal(
        create(),
        "custodian-unattested",
        `${world.server(2).endpoint}: it shows an attestation record`,
      );
    }
    await world.show(2, world.voucher(2));
    await world.show(3, world.voucher(4));
    await expectRefusal(
      create(),
      "custodian-unattested",
      `(${world.server(3).endpoint}: it shows an attestation record`,
    );
    expect(storedKeys()).to.deep.equal(before);
  });

  it("gives no share of an attested key to a machine without a current pass in the named fleet and policy", async () => {
    const now = Math.floor(Date.now() / 1_000);
    const vouching = (changes: object, secret?: Uint8Array) => world.voucher(1, 11, world.record(11, changes, secret));
    const cases: [Uint8Array | undefined, string][] = [
      [undefined, "no machine vouches for it"],
      [vouching({ reason: 4, detail: "x".repeat(128) }), "its machine has failed its attestation"],
      [vouching({ expires: now - 1 }), "has expired"],
      [vouching({}, secretOf(8n)), "is not valid in this mesh"],
      [Uint8Array.of(0x82, 1, 2), "is not valid in this mesh"],
      [vouching({ policy: NEXT_REQUIREMENT.policy }), "device 11 has passed another policy"],
      [world.voucher(1, OTHER_FLEETS_DEVICE), "device 512 is not in fleet 1"],
      [world.voucher(1, 10), "device 10 vouches for several custodians"],
    ];
    for (const [shown, reason] of cases) {
      await world.show(1, shown);
      await expectRefusal(create(), "custodian-unattested", reason);
    }
    await world.show(1, world.voucher(1));
    const custodians = [world.named(0), world.named(1, 15), world.named(2)];
    await expectRefusal(create({ custodians }), "custodian-unattested", "device 11 vouches for it, not device 15");
  });

  it("gives no share of an attested key to a held, suspended or revoked device, although its record is valid", async () => {
    await world.hold(3);
    await expectRefusal(create(), "custodian-unattested", `(${world.server(3).endpoint}: its device is on hold for`);
    await world.reset();
    await world.suspend(0);
    await expectRefusal(create(), "custodian-unattested", "its registrar has put its device on hold");
    await world.reset();
    await world.revoke(2);
    await expectRefusal(create(), "custodian-unattested", "its device is revoked");
  });

  it("creates no attested key without a standby, a mesh, a ledger or the fleet's current policy", async () => {
    await expectRefusal(create({ standby: [] }), "standby-missing", "--standby");
    await expectRefusal(create({}, world.withoutMesh), "attestation-unchecked", "keys init --mesh");
    expect(await codeOf(create({}, world.withMesh(world.owner, { chainId: 5n as never })))).to.equal("wrong-chain");
    await expectRefusal(create({ onlyAttested: NEXT_REQUIREMENT }), "policy-changed", `1:${sha256("0x821901")}`);
    await expectRefusal(
      create({ onlyAttested: { ...REQUIREMENT, fleet: 9 } }),
      "policy-changed",
      "no appraisal policy",
    );
  });

  it("chooses only vouched candidates for an attested key, with a standby of the same operator", async () => {
    await world.show(0, world.record(11));
    await world.hold(4);
    const chosen = (custodians: number) =>
      keysOf(world.owner).create(name, { custodians, candidates: candidates(), onlyAttested: REQUIREMENT });
    await expectRefusal(chosen(5), "custodians-few", "4 of 5 custodians were found");
    await expectRefusal(chosen(4), "standby-missing", "fewer custodians");
    await world.show(0, world.voucher(0, 15));
    const { plan } = await chosen(3);
    expect(targetsOf(plan).map(({ device }) => device)).to.have.members([11, 12, 13, 15]);
  });

  it("chooses no held candidate for an ordinary key, and lists each candidate's attestation", async () => {
    await world.show(0, undefined);
    await world.show(1, world.record(11));
    await world.hold(2);
    await world.suspend(3);
    const offers = candidates().map((_, i) => world.target(i, 10 + i));
    const { plan } = await keysOf(world.owner).create(name, { custodians: 3, candidates: offers });
    expect(targetsOf(plan).map(({ device }) => device)).to.have.members([10, 11, 14, 15]);
    const { candidates: judged } = await judgeCandidates(world.owner, { candidates: offers });
    const listed = judged.map(
      ({ examined, attestation, verdict }) => `${examined.target.device} ${attestation} ${verdict}`,
    );
    expect(listed).to.have.members([
      "10 none behind",
      "11 unvouched behind",
      "12 vouched unusable",
      "13 vouched unusable",
      "14 vouched behind",
      "15 vouched behind",
    ]);
  });

  it("warns that --attested has no effect unless a candidate's pass has raised its trust", async () => {
    const warningAfter = async (policy: Uint8Array) => {
      const accepted = { device: 10n, accepted: new Set([bytesToHex(policy)]), trust: world.trust };
      const isAttestedBy = (shown: Uint8Array, nowSeconds: number) => isAccepted(shown, { ...accepted, nowSeconds });
      const judged = await judgeCandidates(world.owner, { candidates: [{ ...world.target(0, 10), isAttestedBy }] });
      return idleAttested({ attested: [bytesToHex(policy)] }, judged.candidates)?.message;
    };
    expect(await warningAfter(NEXT_REQUIREMENT.policy)).to.contain("no candidate shows a current pass");
    expect(await warningAfter(REQUIREMENT.policy)).to.equal(undefined);
  });

  it("imports a key only to attested machines, and repeats the import only with the same requirement", async () => {
    const pem = generateKeyPairSync("ed25519").privateKey.export({ format: "pem", type: "pkcs8" });
    const importing = (changes = {}) =>
      keysOf(world.owner).import(name, Buffer.from(pem), { ...settings(), kind: "ed25519", ...changes });
    await world.show(0, undefined);
    await expectRefusal(importing(), "custodian-unattested", "no machine vouches for it");
    await world.show(0, world.voucher(0));
    await importing();
    await importing();
    expect(await requirementAt(world.owner)).to.deep.equal(REQUIREMENT);
    await expectRefusal(importing({ onlyAttested: NEXT_REQUIREMENT }), "key-exists", "--only-attested");
  });

  it("admits only vouched custodians and standby custodians in the rotations of an attested key", async () => {
    await create();
    await rotate();
    await world.show(4, world.record(14));
    await expectRefusal(rotate(replacing(0, 4, 14)), "custodian-unattested", "does not vouch for its pin");
    await expectRefusal(rotate({ mandate: { standby: [world.target(4, 14)] } }), "custodian-unattested", "its pin");
    await expectRefusal(rotate(replacing(0, 5, undefined)), "custodian-unattested", `as ${world.named(5, 15)}.`);
    await expectRefusal(rotate({ custodians: [{ ...world.target(0), shares: 1 }] }), "custodian-unattested", "#10");
    await world.show(5, world.voucher(5, 11));
    await expectRefusal(rotate(replacing(0, 5, 11)), "custodian-unattested", "device 11 vouches for several");
    await world.hold(3);
    await expectRefusal(rotate(replacing(0, 3, 13)), "custodian-unattested", "on hold");
    expect((await rotate()).plan.version, "beside a held standby").to.equal(3);
  });

  it("refuses to refresh the share of a failed machine, and removes one while another has failed too", async () => {
    await create();
    for (const i of [0, 1, 3]) await world.hold(i);
    await expectRefusal(rotate(), "custodian-unattested", world.server(1).endpoint);
    await approve(replacing(0, 4, 14));
    const { plan } = await rotate(replacing(0, 4, 14));
    expect(plan.custodians.map(({ device }) => device)).to.deep.equal([11, 12, 14]);
  });

  it("follows a fleet's new policy only after the customer has named it", async () => {
    await create();
    await world.setPolicy(NEXT_APPRAISAL);
    await expectRefusal(rotate(), "policy-changed", `--only-attested 1:${sha256(NEXT_APPRAISAL)}`);
    await expectRefusal(rotate({ onlyAttested: NEXT_REQUIREMENT }), "custodian-unattested", "after a restart");
    expect(await requirementAt(world.owner)).to.deep.equal(REQUIREMENT);
    for (const i of [0, 1, 2])
      await world.show(i, world.voucher(i, 10 + i, world.record(10 + i, { policy: NEXT_REQUIREMENT.policy })));
    await rotate({ onlyAttested: NEXT_REQUIREMENT });
    expect(await requirementAt(world.owner)).to.deep.equal(NEXT_REQUIREMENT);
  });

  it("adds a requirement to a key only if its standby qualifies too, and removes it on request", async () => {
    const [custodians, standby] = [[0, 1, 2].map((i) => world.named(i, 10 + i)), [world.named(3, 13)]];
    await create({ custodians, standby, onlyAttested: undefined });
    await world.show(3, undefined);
    await expectRefusal(rotate({ onlyAttested: REQUIREMENT }), "custodian-unattested", world.server(3).endpoint);
    await world.show(3, world.voucher(3));
    await rotate({ onlyAttested: REQUIREMENT });
    await world.show(0, undefined);
    expect(await codeOf(rotate())).to.equal("custodian-unattested");
    await rotate({ onlyAttested: null });
    expect((await rotate()).plan.version).to.equal(4);
  });

  it("keeps the requirement of attested machines in a client that is restored from before the key", async () => {
    const backup = join(await scratchFolder(), "backup");
    await cp(world.owner.folder.path, backup, { recursive: true });
    await create();
    const restored = world.withMesh(world.owner, {}, backup);
    await world.show(4, undefined);
    const custodians = [world.named(4, 14)];
    await expectRefusal(keysOf(restored).rotate(name, { custodians }), "custodian-unattested", "--vouch-for PIN");
  });

  it("regains a requirement that is newer than its backup, although a custodian replays an older label", async () => {
    const [custodians, standby] = [[0, 1, 2].map((i) => world.named(i, 10 + i)), [world.named(3, 13)]];
    const { keyId } = (await create({ custodians, standby, onlyAttested: undefined })).plan;
    const asked = { keyId, labelled: 0, sealed: null };
    const older = await world.owner.custodians.exchangeLabel(world.target(0), asked);
    const backup = join(await scratchFolder(), "backup");
    await cp(world.owner.folder.path, backup, { recursive: true });
    await rotate({ onlyAttested: REQUIREMENT });
    const { holdings } = world.server(0).custodian as Custodian;
    const honest = holdings.label;
    holdings.label = async () => older;
    await world.show(1, undefined);
    const refused = rotate({}, world.withMesh(world.owner, {}, backup)).finally(() => (holdings.label = honest));
    await expectRefusal(refused, "custodian-unattested", world.server(1).endpoint);
  });

  it("keeps the requirement in the labels that a restored client stores after a repair", async () => {
    const [custodians, standby] = [[0, 1, 2].map((i) => world.named(i, 10 + i)), [world.named(3, 13)]];
    await create({ custodians, standby, onlyAttested: undefined });
    const backup = join(await scratchFolder(), "backup");
    await cp(world.owner.folder.path, backup, { recursive: true });
    await rotate({ onlyAttested: REQUIREMENT });
    await world.hold(1);
    await world.server(0).caretaker?.look();
    const restored = world.withMesh(world.owner, {}, backup);
    await followed(restored, name, await storedRecord(restored.folder, name), { ifLost: true });
    await keysOf(restored).names();
    expect((await labelOf(restored, await storedRecord(restored.folder, name)))?.requirement).to.deep.equal(
      REQUIREMENT,
    );
  });

  it("raises the number of shares of no held custodian in an attested key", async () => {
    await create({ custodians: [0, 1, 2, 4].map((i) => world.named(i)), threshold: 3 });
    await world.hold(0);
    const custodians = [{ ...world.target(0, 10), shares: 2 }];
    await expectRefusal(rotate({ custodians }), "custodian-unattested", world.server(0).endpoint);
  });

  it("stores no requirement with a change unless it names the fleet's current policy", async () => {
    await create();
    const change = { policy: { dailyLimit: 5 }, onlyAttested: NEXT_REQUIREMENT };
    await expectRefusal(rotate(change), "policy-changed", "the appraisal policy of fleet 1");
  });

  it("shows the custodians of an attested key, and gives out no share, while the ledger refuses calls", async () => {
    const record = await create();
    const restore = world.refuseCalls();
    try {
      const { custodians, warnings: found } = await keyStanding(world.owner, name, record);
      expect(custodians.map(({ attestation }) => attestation.state)).to.deep.equal(Array(4).fill("unchecked"));
      expect(found.map(({ code }) => code)).to.deep.equal(["attestation-unchecked"]);
      expect(await codeOf(rotate())).to.equal("attestation-unchecked");
    } finally {
      restore();
    }
  });

  it("chooses no custodians for an ordinary key while the ledger does not say which are on hold", async () => {
    await world.hold(2);
    const offers = candidates().map((_, i) => world.target(i, 10 + i));
    const restore = world.refuseCalls();
    try {
      const creation = keysOf(world.owner).create(name, { custodians: 3, candidates: offers });
      expect(await codeOf(creation)).to.equal("attestation-unchecked");
    } finally {
      restore();
    }
  });

  it("refuses to rotate a key whose stored requirement is damaged, until the customer names it again", async () => {
    const { plan } = await create();
    await writeFile(join(world.owner.folder.path, "attested", bytesToHex(plan.keyId)), "1:0x12");
    await expectRefusal(rotate(), "requirement-damaged", "--only-attested");
    await rotate({ onlyAttested: REQUIREMENT });
    expect(await requirementAt(world.owner)).to.deep.equal(REQUIREMENT);
  });

  it("neither adds nor refreshes a version of an attested transit key while one of its machines is held", async () => {
    await create();
    await addVersion(world.owner, name);
    await world.hold(2);
    const version = new WholeKey(world.owner, `${name}@2`);
    await expectRefusal(version.rotate({ without: [] }), "custodian-unattested", world.server(2).endpoint);
    await expectRefusal(version.rotate({ without: [], onlyAttested: null }), "requirement-of-subkey", "main key");
    await expectRefusal(addVersion(world.owner, name), "custodian-unattested", world.server(2).endpoint);
  });

  it("hands an attested key over with its requirement, despite a held custodian and a changed policy", async () => {
    await create();
    await addVersion(world.owner, name);
    for (const i of [0, 3]) await world.hold(i);
    await world.setPolicy(NEXT_APPRAISAL);
    const handover = { customer: world.heir.folder.identity.pin };
    await approve(handover, world.heir);
    expect((await rotate(handover, world.heir)).plan.customer).to.deep.equal(handover.customer);
    expect(await world.heir.folder.names()).to.include(`${name}@3`);
    expect(await requirementAt(world.heir)).to.deep.equal(REQUIREMENT);
  });

  it("takes the requirement of attested machines from a recovery file that is added to another client", async () => {
    await create();
    await keysOf(world.heir).add(name, await keysOf(world.owner).export(name));
    const encrypted = await readFile(recoveryFile(world.owner, name));
    expect(await codeOf(keysOf(world.heir).add(name, encrypted))).to.equal("recovery-encrypted");
    await keysOf(world.heir).add(name, await ageDecrypt(encrypted, KEEPER_KEY, name));
    expect(await requirementAt(world.heir)).to.deep.equal(REQUIREMENT);
  });
});
