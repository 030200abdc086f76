/**
 * FROST nonce commitments that members send in advance for this device's next certificate
 * (docs/protocol/certificates.md, section 3). With commitments from t members, issuance takes one round trip.
 * Commitments are public and single-use: a request that reuses them gets new commitments in reply.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, text, tuple } from "../../base/encoding/reader.js";
import { MAXIMUM_AHEAD_LENGTH, MAXIMUM_MESSAGES, encodeAhead } from "../../ca/core/ahead.js";
import { type CommitmentAnswer, readCommitment } from "../../committee/core/api.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import type { NonceCommitment } from "../../base/crypto/frost.js";

/** Commitments to include in a request. */
export interface AheadPlan {
  /** Seats of the signers. */
  readonly seats: ReadonlySet<number>;
  /** For each message, the commitments of all signers in ascending order of seat. */
  readonly commitments: readonly (readonly NonceCommitment[])[];
  /** Query parameter for one of the signers. */
  parameterFor(seat: number): string;
}

/**
 * Plans a signature by the first t members with commitments for this many messages; undefined if there are too few, or
 * if they do not fit into a request's header.
 */
export function planAhead(
  given: readonly { readonly member: CommitteeMember; readonly ahead: readonly CommitmentAnswer[] }[],
  t: number,
  messages: number,
): AheadPlan | undefined {
  const isUsable = ({ member, ahead }: (typeof given)[number]): boolean =>
    ahead.length >= messages && ahead.every(({ seat }) => seat === member.seat);
  const chosen = given
    .filter(isUsable)
    .slice(0, t)
    .sort((a, b) => a.member.seat - b.member.seat);
  if (chosen.length < t) return undefined;
  const commitments = Array.from({ length: messages }, (_, which) =>
    chosen.map(({ ahead }) => {
      const { seat, hiding, binding } = ahead[which] as CommitmentAnswer;
      return { seat, hiding, binding };
    }),
  );
  const parameters = new Map(
    chosen.map(({ member, ahead }) => [
      member.seat,
      encodeAhead(
        commitments.map((all, which) => ({ session: (ahead[which] as CommitmentAnswer).session, commitments: all })),
      ),
    ]),
  );
  if ([...parameters.values()].some(({ length }) => length > MAXIMUM_AHEAD_LENGTH)) return undefined;
  return {
    seats: new Set(parameters.keys()),
    commitments,
    parameterFor: (seat) => parameters.get(seat) ?? "",
  };
}

const LIMITS = { maximumLength: 65_536, maximumDepth: 5 } as const;
const readStored = tuple({
  office: text("generation and epoch", (name) => name.length <= 50),
  members: list(tuple({ account: bytes(20), ahead: list(readCommitment, 1, MAXIMUM_MESSAGES) }), 0, MAXIMUM_COMMITTEE),
});

/** Stores unused commitments of members on disk, since the next renewal may run in another process. */
export class CommitmentStore {
  readonly #path: string;
  /** Commitments keyed by the member's account in hex. */
  readonly #given = new Map<string, readonly CommitmentAnswer[]>();
  #office = "";

  constructor(path: string) {
    this.#path = path;
  }

  /** An unreadable file is treated as missing: the next answers replace it. */
  static async open(path: string): Promise<CommitmentStore> {
    const store = new CommitmentStore(path);
    const content = await readIfPresent(path, LIMITS.maximumLength);
    try {
      if (content === undefined) return store;
      const { office, members } = readStored(decodeCbor(content, "commitments", LIMITS), "commitments");
      store.#office = office;
      for (const { account, ahead } of members) store.#given.set(bytesToHex(account), ahead);
    } catch {
      store.#given.clear();
    }
    return store;
  }

  /** Returns a member's commitments, if they belong to this key generation and epoch (`office`). */
  of(office: string, { account }: CommitteeMember): readonly CommitmentAnswer[] {
    return office === this.#office ? (this.#given.get(bytesToHex(account)) ?? []) : [];
  }

  /** Removes all commitments before they are used, and accepts new ones for this office. */
  begin(office: string): void {
    this.#given.clear();
    this.#office = office;
  }

  keep({ account }: CommitteeMember, ahead: readonly CommitmentAnswer[]): void {
    if (ahead.length > 0) this.#given.set(bytesToHex(account), ahead);
  }

  async save(): Promise<void> {
    const members = [...this.#given].map(([account, ahead]) => [
      hexToBytes(account),
      ahead.map(({ seat, session, hiding, binding }) => [seat, session, hiding, binding]),
    ]);
    await writeAtomically(this.#path, encodeCbor([this.#office, members]));
  }
}
