import { expect } from "chai";

import { type Office, Projection } from "../../../../src/ledger/projection.js";
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import { FROST_KIND, type FrostKind } from "../../../../src/committee/core/member-messages.js";
import type { Committee } from "../../../../src/committee/node/office/committee.js";
import type { TermHooks } from "../../../../src/committee/node/office/office.js";
import { CommitteeTerm, type CommitteeTermOptions } from "../../../../src/committee/node/office/term.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import type { Signer } from "../../../../src/committee/node/signing/signer.js";
import { address } from "../addresses.js";

const nothing = (): void => undefined;
const OFFICE = {} as Office;
const SIGNER = { seat: 1, wipe: nothing } as unknown as Signer;

function committeeOf(epoch: number): Committee {
  const accounts = new Map([1, 2, 3, 4].map((seat) => [seat, address(seat)]));
  return {
    epoch,
    accounts,
    quorum: quorumOf(accounts.size),
    blsKey: { verificationKeys: accounts },
  } as unknown as Committee;
}

describe("modules' hooks for a term of office", () => {
  let signingStatus: SigningStatus;
  let term: CommitteeTerm;
  let parts: TermHooks[];
  let steps: string[];
  let repairs: number;

  const part = (kind: FrostKind): TermHooks => ({
    prepare: async ({ holdsSeat }) => void steps.push(`prepare ${holdsSeat} under ${signingStatus.committee?.epoch}`),
    serve({ committee }) {
      steps.push(`serve ${committee.epoch}`);
      return { [kind]: () => ({ message: Uint8Array.of(kind) }) };
    },
    follow: ({ epoch }) => void steps.push(`follow ${epoch}`),
    leave: () => void steps.push("leave"),
  });

  beforeEach(() => {
    signingStatus = new SigningStatus(new Projection());
    [parts, steps, repairs] = [[part(FROST_KIND.head)], [], 0];
    term = new CommitteeTerm({
      signingStatus,
      source: { block: async () => ({ timestamp: 1 }) },
      account: address(1),
      channel: {},
      hooks: () => parts,
      instanceLease: { begin: nothing },
      repairs: { forget: nothing },
      ownRepair: { begin: () => void repairs++, close: nothing },
      clock: new FakeClock(),
      log: silentLogger,
    } as unknown as CommitteeTermOptions);
  });

  it("calls the hooks prepare, leave, and serve or follow in order when the committee changes", async () => {
    await term.change(committeeOf(1), SIGNER, OFFICE);
    expect(steps.splice(0)).to.deep.equal(["prepare true under undefined", "leave", "serve 1"]);
    await term.change(committeeOf(2), undefined, OFFICE);
    expect(steps).to.deep.equal(["prepare false under 1", "leave", "follow 2"]);
    expect(term.office).to.equal(undefined);
  });

  it("repairs a missing share only in a committee that has verification keys", async () => {
    const unverified = { ...committeeOf(1), blsKey: { verificationKeys: new Map() } } as unknown as Committee;
    await term.change(unverified, undefined, OFFICE);
    expect(repairs).to.equal(0);
    await term.change(committeeOf(2), undefined, OFFICE);
    expect(repairs).to.equal(1);
  });

  it("collects the kinds of message that a member signs from all modules", async () => {
    parts.push({}, part(FROST_KIND.est));
    await term.change(committeeOf(1), SIGNER, OFFICE);
    expect(Object.keys(term.office?.signing.topics ?? {}).map(Number)).to.deep.equal([FROST_KIND.head, FROST_KIND.est]);
  });

  it("does not speak for a replaced committee while the change to the next one fails", async () => {
    let office = OFFICE;
    Object.defineProperty(signingStatus.projection, "office", { get: () => office });
    Object.assign(signingStatus, { silence: undefined, doubts: nothing });
    await term.change(committeeOf(1), SIGNER, office);
    expect(term.speaking).not.to.equal(undefined);
    office = {} as Office;
    parts.push({ prepare: () => Promise.reject(new Error("the disk is full")) });
    await term.change(committeeOf(2), SIGNER, office).catch(nothing);
    expect(term.speaking).to.equal(undefined);
  });

  it("does not start signing if a module fails to prepare for the term", async () => {
    const failure = new Error("the disk is full");
    parts.push({ prepare: () => Promise.reject(failure) });
    expect(await term.change(committeeOf(1), SIGNER, OFFICE).catch((error: unknown) => error)).to.equal(failure);
    expect([signingStatus.signer, term.office]).to.deep.equal([undefined, undefined]);
  });
});
