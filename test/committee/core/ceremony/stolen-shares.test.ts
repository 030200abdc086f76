/** An attacker that has the ledger's archive, and breaks into members one epoch after another. */
import { expect } from "chai";

import { bytesToNumberBE, equalBytes } from "../../../../src/base/crypto/bytes.js";
import { parseDealing } from "../../../../src/base/crypto/dealing.js";
import { type GroupName, commit, ed, g1, modulo } from "../../../../src/base/crypto/group.js";
import { evaluateCommitments, lagrangeAtZero } from "../../../../src/base/crypto/lagrange.js";
import type { GroupKeys } from "../../../../src/base/crypto/outcome.js";
import { unsealShares } from "../../../../src/base/crypto/sealing.js";
import { type HeldShares, decodeState } from "../../../../src/committee/core/ceremony/state.js";
import { expectNoSecret } from "../../../secrets.js";
import { World } from "./world.js";

const [N, T] = [4, 3];
const behaviours = Array.from({ length: N }, () => "honest" as const);

interface Epoch {
  readonly world: World;
  readonly ceremony: bigint;
  readonly keys: GroupKeys;
  /** The members' one-time receiving keys, copied while the ceremony ran. */
  readonly receivingSecrets: readonly Uint8Array[];
}

/** Runs the key generation, or the handover from `previous` to the same members. */
function nextEpoch(previous?: Epoch): Epoch {
  const ceremony = (previous?.ceremony ?? 0n) + 1n;
  const world = new World({
    n: N,
    behaviours,
    ceremony,
    seed: `epoch ${ceremony}`,
    ...(previous && handover(previous)),
  });
  while (world.ledger.phase !== "deal") world.round();
  const receivingSecrets = disksOf(world).map((disk) => decodeState(disk).receivingSecret as Uint8Array);
  world.run();
  const keys = world.players.find(({ signature }) => signature !== undefined)?.signature?.effect.outcome as GroupKeys;
  return { world, ceremony, keys, receivingSecrets };
}

function handover({ world, keys }: Epoch) {
  const accounts = world.players[0]?.engine.view.seated ?? [];
  const incumbentShares = new Map([...world.held()].map(([seat, own]) => [accounts[seat - 1] as string, own.shares]));
  return { kind: "resharing" as const, incumbents: { accounts, keys }, incumbentShares };
}

const disksOf = (world: World): Uint8Array[] => world.players.map(({ stored }) => stored as Uint8Array);

/** Returns how many of the shares that the ledger has for each seat a secret decrypts. */
function openedBy(secret: Uint8Array, { world, ceremony }: Epoch): number {
  const context = { meshId: world.meshId, contract: world.contract, ceremony, attempt: world.ledger.attempt };
  return world.ledger.events.flatMap((event) => {
    if (event.name !== "Dealt") return [];
    const dealing = parseDealing(event.dealing, ceremony === 1n ? "generation" : "resharing", N, T);
    const shared = dealing.ephemeralKey.multiply(bytesToNumberBE(secret) % g1.order);
    const commitments = dealing.edCommitments.map((point) => ed.decode(point));
    return dealing.sealedShares.filter((sealed, i) => {
      const share = bytesToNumberBE(unsealShares(context, event.dealer, i + 1, shared, sealed).ed25519);
      return share < ed.order && commit(ed, share).equals(evaluateCommitments(ed, commitments, i + 1));
    });
  }).length;
}

/** Interpolates shares, and returns the names of the group keys whose private key results. */
function keysFrom(held: readonly HeldShares[], keys: GroupKeys): GroupName[] {
  const seats = held.map(({ seat }) => seat);
  const secret = (name: GroupName, order: bigint): bigint => {
    const weights = lagrangeAtZero(seats, order);
    const terms = held.map(({ shares }, i) => bytesToNumberBE(shares[name]) * (weights[i] as bigint));
    return modulo(
      terms.reduce((sum, term) => sum + term),
      order,
    );
  };
  const found: GroupName[] = [];
  if (equalBytes(g1.encode(commit(g1, secret("g1", g1.order))), keys.bls)) found.push("g1");
  if (equalBytes(ed.encode(commit(ed, secret("ed25519", ed.order))), keys.ed25519)) found.push("ed25519");
  return found;
}

describe("stolen shares of the group keys", () => {
  let first: Epoch, second: Epoch, third: Epoch;

  before(function () {
    this.timeout(120_000);
    first = nextEpoch();
    second = nextEpoch(first);
    third = nextEpoch(second);
  });

  it("gives neither group key to a thief of t - 1 shares of each of three epochs", () => {
    const sharesOf = ({ world }: Epoch, seats: readonly number[]) =>
      seats.map((seat) => world.held().get(seat) as HeldShares);
    expect(keysFrom(sharesOf(third, [1, 2, 4]), first.keys)).to.deep.equal(["g1", "ed25519"]);

    // Over the epochs, the thief has had every seat.
    const stolen = [...sharesOf(first, [1, 2]), ...sharesOf(second, [2, 3]), ...sharesOf(third, [3, 4])];
    const subsets = stolen.reduce<HeldShares[][]>((all, one) => all.flatMap((set) => [set, [...set, one]]), [[]]);
    const tried = subsets.filter((set) => set.length > 0 && new Set(set.map(({ seat }) => seat)).size === set.length);
    expect(tried).to.have.length(35);
    expect(tried.flatMap((set) => keysFrom(set, first.keys))).to.deep.equal([]);
  });

  it("opens no dealing in the ledger's archive with what a member stores after a ceremony", () => {
    for (const epoch of [first, second]) {
      expect(openedBy(epoch.receivingSecrets[0] as Uint8Array, epoch), "with the erased key").to.be.at.least(T);
      for (const disk of [...disksOf(epoch.world), ...disksOf(third.world)]) {
        expectNoSecret(disk, epoch.receivingSecrets);
      }
      const [disk = new Uint8Array()] = disksOf(epoch.world);
      const words = new TextDecoder().decode(disk).match(/[\da-f]{64}/g) ?? [];
      expect(words).to.have.length.above(1);
      for (const word of words) expect(openedBy(Buffer.from(word, "hex"), epoch)).to.equal(0);
      expect(openedBy(third.receivingSecrets[0] as Uint8Array, epoch), "with a later receiving key").to.equal(0);
    }
  });
});
