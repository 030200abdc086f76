/** A committee of threshold ECDSA in one process, with a clock and a network that tests control. */
import { createHash, generateKeyPairSync, type KeyObject, randomBytes, sign as signWith, verify } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import type { Engine } from "../../../../src/base/crypto/ecdsa/engine.js";
import { Member, type MemberOptions } from "../../../../src/base/crypto/ecdsa/member.js";
import { sign, type Signed } from "../../../../src/base/crypto/ecdsa/owner.js";
import { Peers } from "../../../../src/base/crypto/ecdsa/peers.js";
import { shareKey } from "../../../../src/base/crypto/ecdsa/proposer.js";
import { keyIdOf, makeTerm } from "../../../../src/base/crypto/ecdsa/term.js";
import type {
  CurveName,
  Fault,
  KeyShare,
  MemberHost,
  SharedKey,
  Term,
  Transport,
} from "../../../../src/base/crypto/ecdsa/types.js";
import { loadEcdsaEngine } from "../../../../src/base/runtime/ecdsa-engine.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";

export const engine = await loadEcdsaEngine();
export const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));
export const sha256 = (data: Uint8Array): Uint8Array => new Uint8Array(createHash("sha256").update(data).digest());
export const OWNER = "owner";

export class Committee {
  readonly term: Term;
  readonly seats: readonly number[];
  readonly members = new Map<number, Member>();
  /** Long-lived keys, which stand for TLS keys. */
  readonly identities = new Map<number, { publicKey: KeyObject; privateKey: KeyObject }>();
  /** The disks: shares by seat and key identifier. */
  readonly stored = new Map<string, KeyShare>();
  /** The only sharing under which members sign, and which they hand over. */
  key!: SharedKey;
  /** The committee to which members deal; this one for a new key. */
  next: Committee = this;
  previous: SharedKey | undefined;
  /** Returns the digest that a member derives from a subject. */
  digestOf = sha256;
  time = 0;

  constructor(curve: CurveName, sizes: number | Pick<Term, "n" | "f" | "t">, options: Partial<MemberOptions> = {}) {
    const { n, f, t } = typeof sizes === "number" ? quorumOf(sizes) : sizes;
    const isSignedBy: Term["isSignedBy"] = (seat, message, signature) =>
      verify(null, message, this.identities.get(seat)?.publicKey as KeyObject, signature);
    this.term = makeTerm({ curve, name: random(8), n, f, t, isSignedBy });
    this.seats = Array.from({ length: n }, (_, i) => i + 1);
    for (const seat of this.seats) {
      this.identities.set(seat, generateKeyPairSync("ed25519"));
      this.restart(seat, options);
    }
  }

  member(seat: number): Member {
    return this.members.get(seat) as Member;
  }

  signAs(seat: number, message: Uint8Array): Uint8Array {
    return signWith(null, message, this.identities.get(seat)?.privateKey as KeyObject);
  }

  shareOf(seat: number, key = this.key): KeyShare {
    const share = this.stored.get(`${seat}/${bytesToHex(keyIdOf(key))}`);
    if (share === undefined) throw refused("no-share", `seat ${seat} has no share`, "Hand the key over.");
    return share;
  }

  hostOf(seat: number): MemberHost {
    let signing: KeyShare | undefined;
    return {
      approveSigning: (_, subject) => {
        if (signing?.key.commitments !== this.key.commitments) signing = { ...this.shareOf(seat), key: this.key };
        return { share: signing, digest: this.digestOf(subject) };
      },
      approveDealing: () => ({ to: this.next.term, share: this.next.previous && this.shareOf(seat) }),
      approveReceiving: () => ({ previous: this.previous }),
      storeShare: (_, __, share) => {
        this.stored.set(`${seat}/${bytesToHex(keyIdOf(share.key))}`, share);
        return keyIdOf(share.key);
      },
    };
  }

  /** Starts a new process for the seat, with its disk. */
  restart(seat: number, options: Partial<MemberOptions> = {}): void {
    const signAsSeat = (message: Uint8Array): Uint8Array => this.signAs(seat, message);
    const now = (): number => this.time;
    const host = this.hostOf(seat);
    this.members.set(seat, new Member({ engine, random, now, term: this.term, seat, signAsSeat, host, ...options }));
  }

  readonly deliver: Transport = (seat, request) => this.member(seat).answer(OWNER, request);

  /** A new owner or proposer, and the faults that it records. */
  peers(ask: Transport = this.deliver, own: Engine = engine): Peers & { readonly faults: Fault[] } {
    const faults: Fault[] = [];
    const onFault = (fault: Fault): void => void faults.push(fault);
    return Object.assign(new Peers({ engine: own, term: this.term, ask, now: () => this.time, onFault }), { faults });
  }

  /** Makes a new key, or takes over that of `from`. Returns the seats that have voted. */
  async share(receivers: Peers = this.peers(), from?: Committee, dealers = from?.peers()): Promise<number[]> {
    (from ?? this).next = this;
    this.previous = from?.key;
    const { key, votes } = await shareKey({
      receivers,
      from: from && dealers && { dealers, key: from.key },
      subject: random(8),
      isVote: (_, voted, vote) => equalBytes(vote, keyIdOf(voted)),
    });
    this.key = key;
    return [...votes.keys()];
  }

  sign(peers: Peers, message: Uint8Array, signal?: AbortSignal): Promise<Signed> {
    return sign(peers, { key: this.key, subject: message, message }, signal);
  }
}

/** A committee that holds a new key. */
export async function committeeWithKey(...options: ConstructorParameters<typeof Committee>): Promise<Committee> {
  const committee = new Committee(...options);
  await committee.share();
  return committee;
}
