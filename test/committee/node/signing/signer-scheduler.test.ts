/** Which members sign a certificate. */
import { mock } from "node:test";

import { expect } from "chai";

import { PATH } from "../../../../src/committee/core/api.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import { signByCommittee } from "../../../../src/committee/node/signing/frost-signing.js";
import { SignerScheduler } from "../../../../src/committee/node/signing/signer-scheduler.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { ed25519Holder } from "../../../ca/core/fixtures.js";
import { estWorld } from "../../../est/node/est-world.js";
import { type TestMember, fourMembers } from "../../../ca/node/four-members.js";

describe("the scheduler of signers", () => {
  let now: number;
  beforeEach(() => void (now = 0));
  afterEach(() => mock.timers.reset());
  after(removeScratchFolders);

  it("spreads signing evenly over the members, skipping a failed one during its backoff", async () => {
    const world = await estWorld([ed25519Holder()]);
    const members = fourMembers(world);
    await world.close();
    mock.timers.enable({ apis: ["setTimeout"] });
    const signing = { ...(members[0] as TestMember), scheduler: new SignerScheduler([2, 3, 4], 1, () => now) };
    const asked: number[] = [];
    for (const member of members) {
      Object.assign(member.topics, { [FROST_KIND.est]: () => ({ message: Uint8Array.of(0x30) }) });
      member.onCall = (path) => void (path === PATH.frostCommit && asked.push(member.signer.seat));
    }
    /** Returns the requests to each other member for six signatures. */
    async function load(): Promise<number[]> {
      const order = { kind: FROST_KIND.est, number: 0, request: undefined, inTurns: true };
      asked.length = 0;
      for (let i = 0; i < 6; i++) await signByCommittee(signing, order, new AbortController().signal);
      return [2, 3, 4].map((seat) => asked.filter((one) => one === seat).length);
    }
    expect(await load()).to.deep.equal([4, 4, 4]);
    (members[2] as TestMember).isAway = true;
    expect(await load()).to.deep.equal([6, 1, 6]);
    (members[2] as TestMember).isAway = false;
    expect(await load()).to.deep.equal([6, 0, 6]);
    now = 5_000;
    expect(await load()).to.deep.equal([4, 4, 4]);
  });

  it("backs off from a slow signer, and for twice as long if it then fails", async () => {
    const scheduler = new SignerScheduler([2, 3, 4], 1, () => now);
    const respond = (seat: number, milliseconds: number) =>
      scheduler.timed(
        seat,
        Promise.resolve().then(() => (now += milliseconds)),
      );
    const firsts = (): Set<number | undefined> => new Set([1, 2, 3].map(() => scheduler.next(1)[0]));
    await respond(2, 100);
    await respond(3, 800);
    await respond(4, 4_000);
    expect(firsts()).to.deep.equal(new Set([2, 3]));
    now += 5_000;
    scheduler.failed(4);
    now += 9_999;
    expect(firsts()).to.deep.equal(new Set([2, 3]));
    now += 1;
    expect(firsts()).to.deep.equal(new Set([2, 3, 4]));
  });
});
