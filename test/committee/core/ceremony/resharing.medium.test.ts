import { expect } from "chai";
import * as fc from "fast-check";

import type { GroupKeys } from "../../../../src/base/crypto/outcome.js";
import { combinePartials } from "../../../../src/base/crypto/threshold-bls.js";
import { CeremonyError } from "../../../../src/committee/core/ceremony/errors.js";
import type { HeldShares } from "../../../../src/committee/core/ceremony/state.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { World, type Behaviour, type WorldSetup } from "./world.js";

/** A committee with its shares after a ceremony. */
interface InOffice {
  readonly accounts: readonly string[];
  readonly keys: GroupKeys;
  readonly held: ReadonlyMap<number, HeldShares>;
}

const MESSAGE = new Uint8Array(32).fill(3);
/** Number of the last account in the simulation. */
const LAST_ACCOUNT = 0x5f;

function honest(n: number, changed: Readonly<Record<number, Behaviour>> = {}): Behaviour[] {
  return Array.from({ length: n }, (_, i) => changed[i] ?? "honest");
}

function outcomeOf(world: World): InOffice {
  expect(world.ledger.phase).to.equal("active");
  const { attempt } = world.ledger;
  const signed = world.players.flatMap(({ signature }) => (signature?.effect.attempt === attempt ? [signature] : []));
  const outcomes = signed.map(({ effect }) => effect.outcome);
  for (const outcome of outcomes) expect(outcome).to.deep.equal(outcomes[0]);
  const seated = world.players.find(({ engine }) => engine.view.phase === "active")?.engine.view.seated ?? [];
  return { accounts: seated, keys: outcomes[0] as GroupKeys, held: world.held() };
}

function generate(n: number, seed: string): InOffice {
  const world = new World({ n, behaviours: honest(n), seed });
  world.run();
  return outcomeOf(world);
}

function reshare(
  before: InOffice,
  setup: Omit<WorldSetup, "kind" | "incumbents" | "incumbentShares"> & { readonly ceremony: bigint },
): World {
  const { accounts, keys, held } = before;
  const shares = new Map([...held].map(([seat, own]) => [accounts[seat - 1] as string, own.shares]));
  const world = new World({ ...setup, kind: "resharing", incumbents: { accounts, keys }, incumbentShares: shares });
  world.run();
  return world;
}

function sign({ held }: InOffice, seats: readonly number[]): { seat: number; signature: Uint8Array }[] {
  return seats.map((seat) => {
    const { shares } = held.get(seat) as HeldShares;
    return { seat, signature: blstBls.sign(shares.g1, MESSAGE) };
  });
}

function expectSameKeys(after: InOffice, before: InOffice): void {
  expect(after.keys.bls).to.deep.equal(before.keys.bls);
  expect(after.keys.ed25519).to.deep.equal(before.keys.ed25519);
  const { t } = quorumOf(after.keys.verificationKeys.length);
  const seats = [...after.held.keys()];
  expect(seats.length).to.be.at.least(t);
  expect(blstBls.verify(before.keys.bls, MESSAGE, combinePartials(sign(after, seats.slice(-t)), blstBls))).to.equal(
    true,
  );
}

describe("resharing, simulated", () => {
  it(`keeps both group keys from 4 to ${IS_LONG_RUN ? "7 to 10" : "7"} members and back, with restarts of members`, () => {
    let office = generate(4, "sizes");
    const first = office;
    const sizes = IS_LONG_RUN ? [7, 10, 7, 4] : [7, 4];
    const firstAccounts = IS_LONG_RUN ? [10, 30, 50, 50] : [10, 10];
    for (const [i, n] of sizes.entries()) {
      // Except for the last one, committees have no members in common with the previous one.
      const firstAccount = firstAccounts[i] as number;
      expect(firstAccount + n).to.be.at.most(LAST_ACCOUNT);
      const ceremony = BigInt(i + 2);
      const world = reshare(office, { n, behaviours: honest(n), firstAccount, ceremony, seed: `to ${n}`, crashes: 10 });
      const next = outcomeOf(world);
      expect(next.held.size).to.equal(n);
      expect(world.ledger.slashed).to.deep.equal([]);
      expectSameKeys(next, first);
      office = next;
    }
  });

  it("succeeds with f of the old and f of the new committee unavailable from the start", async () => {
    await fc.assert(
      fc.property(fc.string(), fc.nat(3), fc.nat(3), (seed, old, young) => {
        const before = generate(4, seed);
        const world = reshare(before, {
          n: 4,
          behaviours: honest(4, { [young]: "silent" }),
          incumbentBehaviours: honest(4, { [old]: "silent" }),
          firstAccount: 20,
          ceremony: 2n,
          seed,
        });
        const after = outcomeOf(world);
        expect(after.held.size).to.equal(3);
        expectSameKeys(after, before);
        const named = [{ account: before.accounts[old], offence: "MissingDealing" }];
        expect(world.ledger.slashed).to.deep.equal(named);
      }),
      { numRuns: IS_LONG_RUN ? 3 : 1 },
    );
  });

  const cheats: readonly [Behaviour, string][] = [
    ["bad-g1-share", "BadDealing"],
    ["bad-ed25519-share", "BadDealing"],
    ["garbage-share", "BadDealing"],
    ["wrong-commitment", "BadDealing"],
    ["malformed-g1", "BadDealing"],
    ["malformed-ed25519", "BadDealing"],
    ["other-constant", "MissingDealing"],
    ["copied-key", "MissingDealing"],
    ["never-deals", "MissingDealing"],
  ];
  const before = generate(4, "cheated");
  for (const [cheat, offence] of cheats) {
    it(`${cheat}: only the dishonest old member is identified, and the keys stay`, () => {
      const incumbentBehaviours = honest(4, { 1: cheat });
      const setup = { n: 4, behaviours: honest(4), incumbentBehaviours, firstAccount: 20, ceremony: 2n, seed: cheat };
      const world = reshare(before, setup);
      expect(world.ledger.slashed).to.deep.equal([{ account: before.accounts[1], offence }]);
      expect(world.ledger.attempt).to.equal(1);
      expectSameKeys(outcomeOf(world), before);
    });
  }

  it("a new member with a false complaint is identified, and the dealer is not", () => {
    const behaviours = honest(4, { 2: "false-complaint" });
    const world = reshare(before, { n: 4, behaviours, firstAccount: 20, ceremony: 2n, seed: "false" });
    expect(world.ledger.slashed.map(({ offence }) => offence)).to.deep.equal(["BadComplaint"]);
    expectSameKeys(outcomeOf(world), before);
  });

  it("two colluding members, a bad dealer and a receiver that conceals it, are identified by the others", () => {
    const seven = generate(7, "seven");
    const world = reshare(seven, {
      n: 7,
      // The first new member is the accomplice: it conceals the invalid dealing, and complains about an honest dealer.
      behaviours: honest(7, { 0: "false-complaint" }),
      incumbentBehaviours: honest(7, { 2: "bad-g1-share", 5: "malformed-ed25519" }),
      firstAccount: 20,
      ceremony: 2n,
      seed: "collude",
    });
    const named = world.ledger.slashed.map(({ account, offence }) => `${account} ${offence}`);
    expect(named).to.include.members([`${seven.accounts[2]} BadDealing`, `${seven.accounts[5]} BadDealing`]);
    expect(world.ledger.slashed.filter(({ offence }) => offence === "BadComplaint")).to.have.length(1);
    expect(named).to.have.length(3);
    expectSameKeys(outcomeOf(world), seven);
  });

  it("a completely unavailable new committee leaves the old one in office, which continues to invite", () => {
    const world = reshare(before, {
      n: 4,
      behaviours: honest(4, allSilent(4)),
      firstAccount: 20,
      ceremony: 2n,
      seed: "away",
    });
    expect(world.ledger.phase).to.equal("accept");
    // A member of the old committee ended the windows of absent candidates.
    expect(world.ledger.events.filter(({ name }) => name === "Invited").length).to.be.greaterThan(5);
    expect([...before.held.keys()]).to.have.length(4);
  });

  it("shares of two epochs do not combine: t - 1 of each, or t of both together, form no signature", () => {
    const world = reshare(before, { n: 4, behaviours: honest(4), firstAccount: 20, ceremony: 2n, seed: "mixed" });
    const after = outcomeOf(world);
    const isSigned = (parts: ReturnType<typeof sign>): boolean =>
      blstBls.verify(before.keys.bls, MESSAGE, combinePartials(parts, blstBls));
    expect(isSigned(sign(before, [1, 2, 3]))).to.equal(true);
    expect(isSigned(sign(after, [1, 2, 3]))).to.equal(true);
    for (const [old, young] of [
      [[1], [2, 3]],
      [[1, 2], [3]],
      [[2, 3], [4]],
      [[4], [1, 3]],
    ] as const) {
      expect(isSigned([...sign(before, old), ...sign(after, young)])).to.equal(false);
    }
    expect(isSigned(sign(before, [1, 2]))).to.equal(false);
    expect(isSigned(sign(after, [3, 4]))).to.equal(false);
  });
});

function allSilent(n: number): Record<number, Behaviour> {
  return Object.fromEntries(Array.from({ length: n }, (_, i) => [i, "silent"]));
}

describe("a member that cannot derive the outcome of a ceremony", () => {
  it("reports the failure, and still advances the ceremony after the deadline", () => {
    const { accounts, keys, held } = generate(4, "no outcome");
    const world = new World({
      n: 4,
      behaviours: honest(4),
      seed: "no outcome",
      kind: "resharing",
      ceremony: 2n,
      incumbents: { accounts, keys: { ...keys, bls: keys.verificationKeys[0]?.g1 as Uint8Array } },
      incumbentShares: new Map([...held].map(([seat, own]) => [accounts[seat - 1] as string, own.shares])),
    });
    expect(() => world.run()).to.throw(CeremonyError, "would change the group keys");
    const [{ ledger }, [{ account, engine, read }]] = [world, world.players as [World["players"][number]]];
    ledger.now += 3_600;
    ledger.submit(account, { name: "advance", ceremony: 2n });
    for (const event of ledger.events.slice(read)) engine.apply(event);
    expect(engine.view.phase).to.equal("acknowledge");
    expect(() => engine.step(engine.view.deadline)).to.throw(CeremonyError);
    expect(engine.step(engine.view.deadline + 60).effects).to.deep.equal([{ name: "advance", ceremony: 2n }]);
  });
});
