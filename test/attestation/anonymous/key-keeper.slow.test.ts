/** Members generate one key for each committee, although f of them are absent or dishonest. */
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { claimOf, decodeCredentialKey } from "../../../src/attestation/core/anonymous/credential.js";
import { type Blinding, blind, unblind } from "../../../src/attestation/core/anonymous/credential-issuance.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import {
  type KeyRound,
  checkContribution,
  contribute,
  contributionToSign,
  receive,
} from "../../../src/attestation/core/anonymous/key-dealing.js";
import {
  type Complaint,
  type Contribution,
  decodeContribution,
  decodeKeyDealings,
  decodeProposalAnswer,
  encodeContribution,
  encodeKeyDealings,
  encodeKeyProposal,
  encodeProposalAnswer,
} from "../../../src/attestation/core/anonymous/messages.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { MAXIMUM_PROPOSALS } from "../../../src/committee/core/proposal-limit.js";
import { DealingFiles } from "../../../src/attestation/node/anonymous/dealing-files.js";
import { TestMesh } from "../../device/mesh-fixture.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { POLICY, random } from "./dealer.js";
import type { FinalisedBlock } from "../../../src/committee/node/signing-status.js";
import { CredentialMembers } from "./members.js";

describe("the key for anonymous credentials", () => {
  let world: CredentialMembers;
  /** A request does not depend on the key. */
  let blinding: Blinding;
  before(() => void (blinding = blind(claimOf(POLICY, 1), random)));
  beforeEach(async () => void (world = await CredentialMembers.of(await TestMesh.create(4))));
  afterEach(() => world.close());
  after(removeScratchFolders);

  /** Expects that the shares of these seats make a credential under the newest key on the ledger. */
  function expectIssuing(...seats: readonly number[]): void {
    const sign = (seat: number) => world.member(seat).keeper.current().shares.sign(blinding.claim, blinding.request);
    const key = decodeCredentialKey(world.keys.at(-1)?.key as Uint8Array);
    const parts = seats.map((seat) => ({ seat, part: sign(seat) }));
    expect(unblind(key, blinding, parts)).not.to.equal(undefined);
  }

  const contributionOf = (seat: number, round = world.round()): Contribution =>
    contribute(round, world.member(seat), blstBls, random);

  /** A signed contribution whose share of z for `victim` is wrong. */
  function cheating(dealer: number, victim: number, round: KeyRound = world.round()): Contribution {
    const { dealt } = contributionOf(dealer, round);
    const at = dealt.length - 64 * (5 - victim) + 31;
    dealt[at] = (dealt[at] as number) ^ 1;
    return {
      dealer,
      dealt,
      signature: blstBls.sign(world.member(dealer).secret, contributionToSign(round, dealer, dealt)),
    };
  }

  function letCheat(dealer: number, victim: number): void {
    world.member(dealer).lie = async (asked, honest) =>
      asked.path.startsWith(ATTESTATION_PATH.credentialContribution)
        ? encodeContribution(cheating(dealer, victim))
        : honest(asked);
  }

  async function dealersOfNewest(seat: number) {
    const dealings = await world.member(seat).keeper.dealings(world.keys.at(-1)?.dealingsHash as Uint8Array);
    const { excluded, contributions } = decodeKeyDealings(dealings);
    return { excluded, dealers: contributions.map(({ dealer }) => dealer) };
  }

  /** Sends a proposal of seat 1 to seat 2. */
  function propose(
    contributions: readonly Contribution[],
    excluded: number[] = [],
    complaint: Complaint | null = null,
  ) {
    const body = encodeKeyProposal({
      ...world.round(),
      dealings: encodeKeyDealings({ excluded, contributions }),
      complaint,
    });
    return world.member(2).answer({ path: ATTESTATION_PATH.credentialKey, body }, world.member(1).caller);
  }

  it("is dealt once for each committee, and its dealings replace the previous ones", async () => {
    await world.run(12);
    expect(world.keys).to.have.length(1);
    expectIssuing(1, 2, 4);
    world.nextEpoch();
    expect(await codeOf(() => world.member(1).keeper.current())).to.equal("credential-key-pending");
    await world.run(12);
    expect(world.keys.map(({ epoch }) => epoch)).to.deep.equal([1, 2]);
    expect(world.keys[1]?.key).not.to.deep.equal(world.keys[0]?.key);
    expectIssuing(2, 3, 4);
    expect(await readdir(world.member(1).folder)).to.have.length(1);
  });

  it("is dealt without the first member in turn, which gets its shares later although a member lies to it", async () => {
    world.member(3).isUp = false;
    await world.run();
    expectIssuing(1, 2, 4);
    world.member(3).isUp = true;
    world.member(1).lie = async () => Uint8Array.of(1, 2, 3);
    await world.run(1);
    expectIssuing(2, 3, 4);
    expect(world.keys).to.have.length(1);
  });

  it("is opened once for a signed proposal, whose shares a member forgets when it leaves office", async () => {
    await world.run(1);
    const member = world.member(2);
    const contributions = [1, 2, 3].map((seat) => contributionOf(seat));
    const isOpened = async (): Promise<boolean> => {
      const before = member.verified;
      expect(decodeProposalAnswer(await propose(contributions))).to.have.length(96);
      return member.verified > before;
    };
    expect([await isOpened(), await isOpened()]).to.deep.equal([true, false]);
    Object.assign(member.status, { committee: undefined });
    await member.keeper.advance({ timestamp: 5 } as FinalisedBlock);
    Object.assign(member.status, { committee: world.committee });
    expect(await isOpened()).to.equal(true);
  });

  it("is not dealt by fewer than t members", async () => {
    for (const seat of [1, 2]) world.member(seat).isUp = false;
    await world.run();
    expect(world.keys).to.deep.equal([]);
    world.member(1).isUp = true;
    await world.run();
    expectIssuing(1, 3, 4);
  });

  it("is proposed after pauses that double up to 300 s, and without them in the next committee", async () => {
    for (const seat of [1, 2, 4]) world.member(seat).isUp = false;
    const attempts: number[] = [];
    let block = 0;
    world.has = async () => (attempts.push(block), true);
    for (; block < 200; block++) await world.run(1);
    world.nextEpoch();
    for (; block < 202; block++) await world.run(1);
    // Blocks are 5 s apart, and each pause begins with the block after an attempt.
    expect(attempts).to.deep.equal([1, 4, 9, 18, 35, 68, 129, 190, 201]);
  });

  it("is available after a restart, also with a damaged file", async () => {
    await world.run();
    const { folder } = world.member(2);
    for (const name of await readdir(folder)) await writeFile(join(folder, name), "damaged");
    for (const member of world.members) member.start();
    await world.run(1);
    expectIssuing(1, 2, 3);
    expect(world.keys).to.have.length(1);
  });

  for (const [name, answer] of Object.entries({
    garbage: () => Uint8Array.of(0xff),
    "the dealings of another member": () => encodeContribution(contributionOf(2)),
    "dealings for another key": () => encodeContribution(contributionOf(1, { ...world.round(), number: 9 })),
  })) {
    it(`is dealt although a member answers with ${name}`, async () => {
      world.member(1).lie = async () => answer();
      await world.run(4);
      expect((await dealersOfNewest(2)).dealers).to.deep.equal([2, 3, 4]);
      expectIssuing(2, 3, 4);
    });
  }

  it("is dealt without a member whose bad share is reported in time", async () => {
    letCheat(1, 2);
    await world.run();
    expect(world.keys).to.have.length(1);
    expect((await dealersOfNewest(2)).dealers).to.deep.equal([2, 3, 4]);
    expectIssuing(2, 3, 4);
  });

  it("is replaced once if an absent member finds a bad share later, and its dealer is excluded", async () => {
    letCheat(1, 4);
    world.member(4).isUp = false;
    await world.run();
    expect(await dealersOfNewest(2)).to.deep.equal({ excluded: [], dealers: [1, 2, 3] });
    world.member(4).isUp = true;
    await world.run(12);
    expect(world.keys).to.have.length(2);
    expect(await dealersOfNewest(2)).to.deep.equal({ excluded: [1], dealers: [2, 3, 4] });
    expectIssuing(2, 3, 4);
  });

  /** The true opening of a good share, and a made-up opening under which the share is bad. */
  function falseComplaints(round: KeyRound, accused: Contribution, seat: number): Complaint[] {
    const checked = checkContribution(round, accused, blstBls);
    const [x, y, z] = checked.scalars;
    const spoilt = { ...checked, scalars: [{ ...x, commitments: y.commitments }, y, z] as const };
    const holders = [world.member(seat), { seat, secret: world.member(2).secret }];
    return holders.map((holder) => receive(round, spoilt, holder, random) as Complaint);
  }

  it("is not replaced without the proof of a bad share", async () => {
    const round = world.round();
    await world.run();
    const accused = world
      .member(2)
      .keeper.current()
      .contributions.find(({ dealer }) => dealer === 3) as Contribution;
    const others = [1, 2, 4].map((seat) => contributionOf(seat));
    expect(await codeOf(propose(others))).to.equal("credential-dealings");
    for (const complaint of falseComplaints(round, accused, 1)) {
      expect(await codeOf(propose(others, [3], complaint))).to.equal("credential-dealings");
    }
  });

  it("keeps a dealer about which a member complains falsely", async () => {
    const own = async () => world.member(3).keeper.contribution(1, 1);
    world.member(1).lie = async (asked, honest) => {
      if (asked.path !== ATTESTATION_PATH.credentialKey) return honest(asked);
      return encodeProposalAnswer(falseComplaints(world.round(), decodeContribution(await own()), 1)[0] as Complaint);
    };
    await world.run(4);
    expect((await dealersOfNewest(2)).dealers).to.deep.equal([1, 2, 3]);
  });

  it("is not signed unless t members have signed their dealings", async () => {
    await world.run(1);
    const [a, b, c] = [1, 2, 3].map((seat) => contributionOf(seat)) as [Contribution, Contribution, Contribution];
    const forged = contribute(world.round(), { seat: 3, secret: world.member(1).secret }, blstBls, random);
    const copied = {
      ...a,
      dealt: b.dealt,
      signature: blstBls.sign(world.member(1).secret, contributionToSign(world.round(), 1, b.dealt)),
    };
    for (const contributions of [
      [a, b],
      [a, b, forged],
      [copied, b, c],
    ]) {
      expect(await codeOf(propose(contributions))).to.equal("credential-dealings");
    }
    expect(await codeOf(propose([a, a, b]))).to.equal("malformed");
    expect(await codeOf(propose([a, b, c], [4]))).to.equal("credential-dealings");
    expect(await readdir(world.member(2).folder)).to.deep.equal([]);
    expect(decodeProposalAnswer(await propose([cheating(1, 2), b, c]))).to.include({
      dealer: 1,
      receiver: 2,
      scalar: 2,
    });
    expect(decodeProposalAnswer(await propose([a, b, c]))).to.have.length(96);
    expect(await readdir(world.member(2).folder)).to.have.length(1);
  });

  it("is dealt among members only, for the next number and the current epoch", async () => {
    await world.run(1);
    const contribution = (query: string) => ({ path: `${ATTESTATION_PATH.credentialContribution}?${query}` });
    const dealings = { path: `${ATTESTATION_PATH.credentialDealings}/${"0".repeat(64)}` };
    const [member, { caller }] = [world.member(2), world.member(1)];
    for (const asked of [contribution("epoch=1&number=1"), dealings, { path: ATTESTATION_PATH.credentialKey }]) {
      expect(await codeOf(member.answer(asked))).to.equal("not-a-validator");
      expect(await codeOf(member.answer(asked, { ...caller, account: "0x12" } as never))).to.equal("not-a-member");
    }
    for (const asked of [contribution("epoch=2&number=1"), contribution("epoch=1&number=2"), dealings]) {
      expect(await codeOf(member.answer(asked, caller))).to.equal("credential-key-pending");
    }
    expect(await codeOf(member.answer(contribution("epoch=x"), caller))).to.equal("bad-request");
    expect(await codeOf(member.answer({ path: `${ATTESTATION_PATH.credentialDealings}/../x` }, caller))).to.equal(
      "malformed",
    );
  });

  it("has a limit of stored proposals for each member", async () => {
    const files = new DealingFiles(await scratchFolder());
    const write = (proposer: number, content: number) => files.write(world.round(), proposer, Uint8Array.of(content));
    for (let i = 0; i < MAXIMUM_PROPOSALS; i++) await write(1, i);
    expect(await codeOf(write(1, 200))).to.equal("too-many-proposals");
    await write(1, 0);
    await write(2, 200);
  });
});
