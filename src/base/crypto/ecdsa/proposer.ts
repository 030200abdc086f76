/**
 * Coordinates the generation of a shared key, or its resharing to another committee. The coordinator ("proposer")
 * relays dealings and judges complaints, and learns no share.
 */
import { CURVES } from "./curve.js";
import { unseal } from "./dealing.js";
import type { Complaint, KeyDealing, SharingRequest } from "./messages.js";
import { type Peers, Run } from "./peers.js";
import { type CheckedDealing, Sharing } from "./sharing.js";
import { openedSeed, type TermKey } from "./term-keys.js";
import { keyIdOf } from "./term.js";
import type { SharedKey } from "./types.js";

export interface Proposal {
  readonly receivers: Peers;
  /** The holders of the key and their sharing of it, for a handover. They may be the receivers themselves. */
  readonly from?: { readonly dealers: Peers; readonly key: SharedKey } | undefined;
  /**
   * Opaque bytes that state the purpose. The program that runs each dealer and receiver approves or refuses by them.
   */
  readonly subject: Uint8Array;
  /**
   * Whether `vote` is the seat's valid confirmation that it has stored its share (the result of
   * `MemberHost.storeShare`).
   */
  isVote(seat: number, key: SharedKey, vote: Uint8Array): boolean;
}

export interface Shared {
  readonly key: SharedKey;
  /** The votes of at least t receivers, by seat. */
  readonly votes: ReadonlyMap<number, Uint8Array>;
}

type Collected = CheckedDealing & { readonly message: KeyDealing };

/**
 * Shares a key among all receivers that answer. It begins again whenever a dealer is convicted, so that every honest
 * receiver gets a share.
 * @throws TooFewMembers
 */
export async function shareKey({ receivers, from, subject, isVote }: Proposal, signal?: AbortSignal): Promise<Shared> {
  const { engine, term } = receivers;
  const receiving = new Run(receivers, signal);
  const dealing = from === undefined || from.dealers === receivers ? receiving : new Run(from.dealers, signal);
  for (;;) {
    const fetched = await Promise.all(receiving.candidates(term.t).map((seat) => receiving.fetchTermKey(seat)));
    const keys = fetched.filter((key) => key !== undefined).sort((one, other) => one.seat - other.seat);
    if (keys.length < term.t) throw receiving.tooFew(term.t, keys.length);
    const previous = from === undefined ? null : keyIdOf(from.key);
    const order = { previous, subject, receivers: keys.map(({ encoded }) => encoded) };
    const sharing = new Sharing(engine, term, order, from?.key);
    const dealings = await collect(dealing, order, sharing);
    const { key } = sharing.combine(dealings);

    const votes = new Map<number, Uint8Array>();
    const convicted = new Set<number>();
    const request = { order, dealings: dealings.map(({ message }) => message) };
    await Promise.all(
      keys.map((receiver, place) =>
        receiving.ask(receiver.seat, "takeKey", request, ({ kind, value }) => {
          if (kind === "vote") {
            if (isVote(receiver.seat, key, value)) votes.set(receiver.seat, value);
            else receiving.skip(receiver.seat, "its vote is not for this key");
          } else if (isJustified(receivers, sharing, dealings, receiver, place, value)) convicted.add(value.dealer);
          else receiving.convict(receiver.seat, `false complaint about dealer ${value.dealer}`);
        }),
      ),
    );
    for (const seat of convicted) dealing.convict(seat, "it dealt a wrong share of a key");
    if (convicted.size > 0) continue;
    if (votes.size < term.t) throw receiving.tooFew(term.t, votes.size);
    return { key, votes: new Map([...votes].sort(([one], [other]) => one - other)) };
  }
}

/** Returns f + 1 dealings in the order of their seats; a dealer that fails is replaced by the next. */
async function collect(run: Run, order: SharingRequest, sharing: Sharing): Promise<Collected[]> {
  const needed = run.peers.term.f + 1;
  const dealings = new Map<number, Collected>();
  while (dealings.size < needed) {
    const unasked = run.candidates(needed).filter((seat) => !dealings.has(seat));
    await Promise.all(
      unasked.slice(0, needed - dealings.size).map((seat) =>
        run.ask(seat, "dealKey", order, (message) => {
          const dealer = run.verifyTermKey(seat, message.dealer);
          if (dealer !== undefined) dealings.set(seat, { ...sharing.check(dealer, message), message });
        }),
      ),
    );
  }
  return [...dealings.values()].sort((one, other) => one.dealer.seat - other.dealer.seat);
}

/**
 * Returns whether the accused dealer sent a wrong share. It decrypts the proposer's own copy of the dealing, so that
 * the complaining member supplies only the dealer's seat and the revealed seed.
 */
function isJustified(
  { engine, term }: Peers,
  sharing: Sharing,
  dealings: readonly CheckedDealing[],
  receiver: TermKey,
  place: number,
  complaint: Complaint,
): boolean {
  const accused = dealings.find(({ dealer }) => dealer.seat === complaint.dealer);
  const seed = accused && openedSeed(engine, receiver, accused.dealer, complaint.opening);
  if (accused === undefined || seed === undefined) return false;
  const { dealer, dealing, commitments } = accused;
  const envelope = { order: sharing.digest, dealer, salt: dealing.salt, seed };
  const [share] = unseal(engine, envelope, dealing.sealed[place] as Uint8Array, 1) ?? [];
  const curve = CURVES[term.curve];
  return (
    share === undefined ||
    !curve.base(engine, curve.reduce(share)).equals(curve.commitmentAt(commitments, receiver.seat))
  );
}
