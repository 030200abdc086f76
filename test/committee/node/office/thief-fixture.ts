/** A thief of t shares that has every seat of its ceremonies, so that the contracts accept any outcome from it. */
import { Wallet, getBytes, hexlify, id } from "ethers";

import { commit, ed, encodeScalar, g1 } from "../../../../src/base/crypto/group.js";
import { type GroupKeys, outcomeHash, qualifiedHash, verificationRoot } from "../../../../src/base/crypto/outcome.js";
import {
  type CeremonyMesh,
  type Derived,
  STAKE,
  g1StructOf,
  present,
  register,
} from "../../../contracts/ceremony-fixture.js";
import { FAR, generationsOf, signaturesOf, startRekey } from "../../../contracts/generations-fixture.js";
import { activate, passEpoch, startResharing, swarmSign, takeTurn } from "../../../contracts/rotation-fixture.js";

const SEATS = [1, 2, 3, 4];

/** Returns the shares and keys of the polynomial `constant` + x. */
export function invented(constant: bigint): Pick<Derived, "shares" | "keys"> {
  const scalarOf = (seat: number): bigint => constant + BigInt(seat);
  const keysOf = (seat: number) => ({
    g1: g1.encode(commit(g1, scalarOf(seat))),
    ed25519: ed.encode(commit(ed, scalarOf(seat))),
  });
  const shareOf = (seat: number) => ({ g1: encodeScalar(scalarOf(seat)), ed25519: encodeScalar(scalarOf(seat)) });
  const verificationKeys = SEATS.map((seat) => ({ seat, ...keysOf(seat) }));
  return {
    shares: new Map(SEATS.map((seat) => [seat, shareOf(seat)])),
    keys: { bls: keysOf(0).g1, ed25519: keysOf(0).ed25519, verificationKeys },
  };
}

export class Thief {
  readonly #mesh: CeremonyMesh;
  readonly #stolen: Derived;
  /** The sharing that the verification root in office commits to. */
  #committed: Derived;

  constructor(mesh: CeremonyMesh) {
    this.#mesh = mesh;
    this.#committed = this.#stolen = present(mesh.incumbents, "committee").derived;
  }

  /** Admits four candidates at the end of the epoch. Their stakes win most draws. */
  async plantCandidates(): Promise<void> {
    const mesh = this.#mesh;
    const { registry, chain, members } = mesh;
    await passEpoch(mesh);
    const ranks = SEATS.map((_, i) => members.length + i);
    for (const rank of ranks) {
      const member = { wallet: new Wallet(id(`thief ${rank}`), chain.ethers.provider), secret: 0n };
      const { address } = member.wallet;
      const values = { account: getBytes(address), operator: getBytes(id(address)), expiry: FAR };
      await registry.admit(address, id(address), FAR, swarmSign(mesh, registry, "Admission", values));
      await chain.networkHelpers.setBalance(address, 200n * STAKE);
      await register(mesh, member);
      await registry.connect(member.wallet).addStake({ value: 130n * STAKE });
      members.push(member);
    }
  }

  /** Freezes in a block whose beacon, which the thief foresees, gives every seat to its candidates. */
  async #winDraw(): Promise<void> {
    const mesh = this.#mesh;
    const { networkHelpers } = mesh.chain;
    const own = mesh.members.slice(-SEATS.length).map(({ wallet }) => wallet.address);
    for (;;) {
      const before = await networkHelpers.takeSnapshot();
      await takeTurn(mesh);
      if ((await mesh.rotation.drawn(0, SEATS.length)).every((account) => own.includes(account))) return;
      await before.restore();
      await networkHelpers.mine(1);
    }
  }

  /** Draws the next committee, and has the committee in office deal to it. */
  async dealHandover(isMalformed = false): Promise<void> {
    const mesh = this.#mesh;
    await this.#winDraw();
    await startResharing(mesh);
    await mesh.seatAll();
    this.#use(this.#committed);
    if (isMalformed) await mesh.deal(1, mesh.spoilCommitment(1, "g1", 1, new Uint8Array(48).fill(0xff)));
    await mesh.dealAll();
    await mesh.advance();
    this.#use(this.#stolen);
  }

  /** Completes a handover with the true group keys, and the verification keys of the polynomial `constant` + x. */
  async handOver(constant: bigint, isMalformed = false): Promise<void> {
    await this.dealHandover(isMalformed);
    const sharing = invented(constant);
    const { verificationKeys } = sharing.keys;
    await activate(
      this.#mesh,
      await this.#acknowledge(this.#stolen.shares, { ...this.#stolen.keys, verificationKeys }),
    );
    this.#committed = { ...this.#stolen, ...sharing };
  }

  /** Re-keys with the verification keys of the dealings, another BLS key, and an Ed25519 key that is not a point. */
  async rekey(): Promise<void> {
    const mesh = this.#mesh;
    const before = await startRekey(mesh);
    await mesh.seatAll();
    await mesh.dealAll();
    await mesh.advance();
    const { shares, keys } = invented(7n);
    const dealt = (await mesh.derive()).keys;
    const own = await this.#acknowledge(shares, { ...dealt, bls: keys.bls, ed25519: new Uint8Array(32).fill(0xff) });
    const { activation, succession } = await signaturesOf(mesh, before, own);
    await (await generationsOf(mesh)).activateRekey(mesh.id, 1, own.outcome, activation, succession);
  }

  async #acknowledge(shares: Derived["shares"], keys: GroupKeys): Promise<Derived> {
    const mesh = this.#mesh;
    const qualified = qualifiedHash(mesh.id, mesh.attempt, [1, 2, 3]);
    const hash = outcomeHash(qualified, keys);
    await mesh.acknowledge(SEATS, hash);
    await mesh.advance();
    const outcome = {
      verificationRoot: hexlify(verificationRoot(keys.verificationKeys)),
      blsKey: g1StructOf(keys.bls),
      edKey: hexlify(keys.ed25519),
    };
    return { keys, shares, qualified, outcome, outcomeHash: hash };
  }

  #use(derived: Derived): void {
    this.#mesh.incumbents = { ...present(this.#mesh.incumbents, "committee"), derived };
  }
}
