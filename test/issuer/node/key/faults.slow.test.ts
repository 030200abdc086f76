import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { publicKeyOfRecord } from "../../../../src/issuer/core/record.js";
import { OWN_BLAMES } from "../../../../src/issuer/node/key/seats.js";
import { seeded } from "../../../base/crypto/ceremony-fixture.js";
import { codeOf } from "../../../errors.js";
import { ISSUER_FAILPOINTS } from "./failpoints.js";
import { KeyMesh, type Link, type Message, type Validator, keyMeshes, lost, newest, shareFiles } from "./key-mesh.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { withoutDiskSynchronisation } from "../../../savings.js";

const KINDS: readonly Message["kind"][] = [
  "getRecords",
  "termKey",
  "dealKey",
  "takeKey",
  "postRecord",
  "dealNonce",
  "sign",
];

/** Changes a byte near the end, where messages have signatures, shares and points. */
function altered(bytes: Uint8Array): Uint8Array {
  return bytes.map((byte, i) => (i === Math.max(0, bytes.length - 5) ? byte ^ 1 : byte));
}

/** Faults of the messages from and to one member. Each is created for one run. */
const FAULTS: Readonly<Record<string, (member: number) => Link>> = {
  dropped: () => lost,
  "dropped after its delivery": () => (_, deliver) => deliver().then(lost),
  repeated: () => async (_, deliver) => {
    const first = await deliver();
    return deliver().catch(() => first);
  },
  altered:
    (member) =>
    async ({ from, body }, deliver) =>
      from === member ? deliver(altered(body)) : altered(await deliver()),
  // Every second peer gets the previous message of that kind, which was valid in its time.
  "sent with two faces": (member) => {
    const [requests, answers] = [new Map<string, Uint8Array>(), new Map<string, Uint8Array>()];
    const swap = (earlier: Map<string, Uint8Array>, kind: string, peer: number, bytes: Uint8Array): Uint8Array => {
      const other = earlier.get(kind) ?? altered(bytes);
      earlier.set(kind, bytes);
      return peer % 2 === 0 ? other : bytes;
    };
    return async ({ from, to, kind, body }, deliver) =>
      from === member ? deliver(swap(requests, kind, to, body)) : swap(answers, kind, from, await deliver());
  },
};

function faulty(member: number, kind: Message["kind"], fault: Link, onHit: () => void = () => undefined): Link {
  return (message, deliver) => {
    if (message.kind !== kind || (message.from !== member && message.to !== member)) return deliver();
    onHit();
    return fault(message, deliver);
  };
}

const provenFaults = (member: Validator): Promise<number> =>
  member.metric('swarmkeep_issuer_faults_total{kind="proven"}');

describe("the P-256 issuer's key with faults", () => {
  const open = keyMeshes();

  withoutDiskSynchronisation();

  for (const [name, fault] of Object.entries(FAULTS)) {
    it(`is handed over and signs if each message of a member is ${name}`, async () => {
      const mesh = await open(KeyMesh.certified(5));
      for (const [round, kind] of KINDS.entries()) {
        // Seats by turn, so that the faulty member proposes first, and an honest one has a repair to lead.
        const ids = [1, 2, 3, 4 + (round % 2)];
        const first = (4 - ((mesh.epoch + 2) % 4)) % 4 || 4;
        const bad = 1;
        [ids[0], ids[first - 1]] = [ids[first - 1] as number, bad];
        let hits = 0;
        mesh.link = faulty(bad, kind, fault(bad), () => hits++);
        mesh.rotate(ids);
        mesh.passProbation();
        const honest = mesh.office.filter(({ id }) => id !== bad);
        await mesh.untilHeld(honest);
        await codeOf(mesh.at(bad).sign());
        for (const member of honest) await member.sign();
        expect(hits, kind).to.be.above(0);
        // With the faulty member gone, all three others are needed: none of them has excluded another.
        mesh.link = ({ from, to }, deliver) => (from === bad || to === bad ? lost() : deliver());
        await honest[round % 3]?.sign();
      }
    });
  }

  for (const failpoint of ISSUER_FAILPOINTS) {
    it(`survives members that are killed at ${failpoint}, one after the other and all at once`, async () => {
      const mesh = await open();
      const key = publicKeyOfRecord(newest(mesh.at(1)));
      // The turn of the first proposer moves on with each epoch.
      for (const ids of [[1], [1], [1, 2, 3, 4]]) {
        const victims = ids.map((id) => mesh.at(id));
        for (const victim of victims) victim.diesAt = failpoint;
        mesh.rotate([1, 2, 3, 4]);
        mesh.passProbation();
        for (let passed = 0; victims.some(({ diesAt }) => diesAt !== undefined); passed++) {
          expect(passed, "seconds until each was killed").to.be.below(120);
          await mesh.run(1);
          for (const victim of victims) if (!victim.isUp) await victim.start();
        }
        await mesh.untilHeld();
        await mesh.run(2);
        for (const member of mesh.office) {
          expect((await member.stolen()).filter(({ record }) => record.epoch < mesh.epoch)).to.deep.equal([]);
          expect(publicKeyOfRecord(newest(member))).to.deep.equal(key);
        }
        await mesh.at(1).sign();
      }
    });
  }

  it("is generated although every member is killed with its share on disk", async () => {
    const mesh = await open(KeyMesh.start());
    for (const member of mesh.office) member.diesAt = "issuer.after-share";
    await mesh.until("all are killed", () => mesh.office.every(({ isUp }) => !isUp));
    for (const member of mesh.office) await member.start();
    await mesh.untilHeld();
    expect(shareFiles(mesh)).to.deep.equal([2, 2, 2, 2]);
    mesh.certify(newest(mesh.at(1)));
    await mesh.run(1);
    expect(shareFiles(mesh)).to.deep.equal([1, 1, 1, 1]);
    await mesh.at(1).sign();
  });

  it("signs after all members restart from their folders, and repairs a share whose erasure was interrupted", async () => {
    const mesh = await open();
    await mesh.at(1).sign();
    const { folder } = mesh.at(2);
    const share = join(folder, readdirSync(folder).find((name) => name.endsWith(".share")) as string);
    writeFileSync(share, new Uint8Array(statSync(share).size));
    for (const id of [2, 3, 4]) await mesh.at(id).start();
    await mesh.at(1).sign();
    expect(mesh.at(2).states).to.deep.equal(["handing-over"]);
    await mesh.untilHeld();
    await mesh.at(2).sign();
    expect(await provenFaults(mesh.at(1))).to.equal(0);
  });

  it("is found again if the proposer shows the signed record only to former members, who erase their shares", async () => {
    const mesh = await open(KeyMesh.certified(8));
    let proposer: number | undefined;
    mesh.link = ({ kind, from, to }, deliver) => {
      if (kind === "takeKey") proposer ??= from;
      return (kind === "postRecord" && from === proposer && to > 4) || to === proposer ? lost() : deliver();
    };
    mesh.rotate([5, 6, 7, 8]);
    mesh.passProbation();
    await mesh.until("the old shares are erased", () => shareFiles(mesh).slice(0, 4).join() === "0,0,0,0");
    const honest = mesh.office.filter(({ id }) => id !== proposer);
    expect(honest.flatMap(({ states }) => states)).to.deep.equal(Array(3).fill("handing-over"));
    await mesh.untilHeld(honest);
    await honest[0]?.sign();
  });

  /** Has member 4 propose a handover that leaves out another member, while nobody else acts. */
  async function proposeWithout(mesh: KeyMesh, left: number): Promise<void> {
    const proposer = mesh.at(4);
    for (const name of readdirSync(proposer.folder)) writeFileSync(join(proposer.folder, name), "");
    await proposer.start();
    mesh.link = ({ from, to }, deliver) => (from === 4 && to === left ? lost() : deliver());
    await proposer.keys.advance();
    await mesh.clock.advance(15_000);
    await proposer.keys.advance();
    expect(proposer.states).to.deep.equal(["ready"]);
  }

  it("signs with an earlier record if a proposer's later ones leave out an honest member", async () => {
    const mesh = await open();
    for (let i = 0; i < 5; i++) await proposeWithout(mesh, 3);
    expect(shareFiles(mesh)).to.deep.equal([6, 6, 1, 1]);
    await mesh.at(4).kill();
    let orders = 0;
    mesh.link = ({ kind }, deliver) => ((orders += Number(kind === "dealNonce")), deliver());
    await mesh.at(1).sign();
    expect(orders, "two signers for each of two records").to.equal(4);
    await mesh.at(1).sign();
    expect(orders, "the record that worked comes first").to.equal(6);
  });

  it("is repaired by an owner if each honest member has a share, but no record has t honest holders", async () => {
    const mesh = await open();
    mesh.rotate([1, 2, 3, 4]);
    await proposeWithout(mesh, 3);
    await proposeWithout(mesh, 1);
    await mesh.at(4).kill();
    await mesh.run(30);
    for (const id of [1, 2, 3]) expect(mesh.at(id).states).to.deep.equal(["ready"]);
    const before = mesh.at(2).shareFiles;
    expect(await codeOf(mesh.at(2).sign())).to.equal("issuer-signing-failed");
    await mesh.run(60);
    for (const id of [1, 2, 3]) await mesh.at(id).sign();
    expect(mesh.at(2).shareFiles, "one repair").to.equal(before + 1);
  });

  it("blames less often than the signers allow, so that a cheater cannot hide behind their refusals", async () => {
    const mesh = await open();
    let [isDown, blames] = [true, 0];
    // While member 4 is down, each signature needs member 2, which sends wrong parts and no testimony.
    mesh.link = async ({ to, kind }, deliver) => {
      if (to === 3 && kind === "testify") blames++;
      if ((to === 4 && isDown) || (to === 2 && kind === "testify")) return lost();
      return to === 2 && kind === "sign" ? altered(await deliver()) : deliver();
    };
    for (let i = 0; i < OWN_BLAMES.burst; i++)
      expect(await codeOf(mesh.at(1).sign())).to.equal("issuer-signing-failed");
    expect(await codeOf(mesh.at(1).sign())).to.equal("too-many-requests");
    expect(blames).to.equal(OWN_BLAMES.burst);
    isDown = false;
    await mesh.clock.advance(1_000 / OWN_BLAMES.perSecond);
    await mesh.at(1).sign();
  });

  it("uses no nonce after the wall clock has jumped, as when a machine resumes from a snapshot", async () => {
    const mesh = await open();
    const codes: string[] = [];
    mesh.link = async ({ kind }, deliver) => {
      if (kind !== "sign") return deliver();
      mesh.suspended += 30_000;
      mesh.clock.set(mesh.clock.now() + 30_000);
      codes.push(await codeOf(deliver()));
      return lost();
    };
    await codeOf(mesh.at(1).sign());
    expect(codes).to.deep.equal(["ecdsa-nonce-gone", "ecdsa-nonce-gone"]);
  });

  it("asks again members that are slightly behind, and names their refusal if it stays", async () => {
    const mesh = await open();
    const { topic } = mesh.at(1);
    const refuse = (code: string): void => {
      for (const id of [2, 3]) {
        mesh.at(id).topic = () =>
          Promise.reject(new SwarmkeepError(`no, ${code}`, { kind: "refused", code, advice: "None." }));
      }
    };
    refuse("revoked");
    expect(await mesh.at(1).sign().catch(String)).to.include("no, revoked");
    refuse("statement-unknown");
    mesh.clock.sleep = async () => mesh.office.forEach((member) => (member.topic = topic));
    await mesh.at(1).sign();
  });

  // The short form has each kind of fault once.
  const rotations = IS_LONG_RUN ? 50 : 10;
  it(`stays the same through ${rotations} rotations with seeded faults`, async () => {
    const mesh = await open(KeyMesh.certified(7));
    const random = seeded(process.env["SWARMKEEP_SEED"] ?? "1");
    const pick = <T>(items: readonly T[]): T => items[(random(1)[0] as number) % items.length] as T;
    const faults = ["down", "killed", "behind", "reverted", "skipped", ...Object.keys(FAULTS)];
    let unseen = faults;
    for (let rotation = 1; rotation <= rotations; rotation++) {
      const ids = mesh.validators.map(({ id }) => [id, random(1)[0] as number] as const).sort((a, b) => a[1] - b[1]);
      const committee = ids.slice(0, pick([4, 4, 4, 4, 5, 7])).map(([id]) => id);
      const bad = pick([...mesh.office, ...committee.map((id) => mesh.at(id))]);
      const fault = pick(unseen.length > 0 ? unseen : faults);
      unseen = unseen.filter((one) => one !== fault);
      if (fault === "down") await bad.kill();
      if (fault === "killed") bad.diesAt = pick(ISSUER_FAILPOINTS);
      bad.isBehind = fault === "behind";
      const link = FAULTS[fault]?.(bad.id);
      mesh.link = link === undefined ? (_, deliver) => deliver() : faulty(bad.id, pick(KINDS), link);
      mesh.rotate(committee);
      if (fault === "reverted") {
        await mesh.run(pick([1, 8]));
        mesh.revert();
      } else mesh.passProbation();
      if (fault === "skipped") continue;
      const honest = mesh.office.filter((member) => member !== bad);
      await mesh.untilHeld(honest);
      await pick(honest).sign();
      [bad.diesAt, bad.isBehind, mesh.link] = [undefined, false, (_, deliver) => deliver()];
      if (!bad.isUp) await bad.start();
    }
    await mesh.untilHeld();
    await mesh.run(600, 20);
    for (const validator of mesh.validators)
      expect(validator.keys.status().oldShares, `validator ${validator.id}`).to.equal(0);
  });
});
