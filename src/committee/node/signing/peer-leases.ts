/** Stores the instance leases of other validators, and answers their queries (docs/protocol/http.md, section 2). */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { verifyEvidence } from "../../core/evidence.js";
import { type ShownLease, decodeLease, encodeLeaseAnswer } from "../../core/instance-lease.js";
import { type Caller, expectValidator } from "../network/caller.js";
import { seatOf } from "../office/committee.js";
import type { InstanceLeaseOptions } from "./instance-lease.js";

/** Milliseconds for which members remember a query. */
const ASKED = 30_000;

type Options = Pick<InstanceLeaseOptions, "store" | "signingStatus" | "signatures" | "separator" | "clock">;

export class PeerLeases {
  readonly #options: Options;
  /** The last query of each other validator, and its time. */
  readonly #asking = new Map<string, { readonly shown: ShownLease; readonly at: number }>();

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * Processes the lease of another validator. @returns the response
   * @throws Refusal; SwarmkeepError `not-a-validator`, `bad-presence`, `statement-unknown`
   */
  async receive(body: Uint8Array, caller: Caller): Promise<Uint8Array> {
    const { store, signingStatus, signatures, separator } = this.#options;
    const { account, tlsKey } = expectValidator(caller);
    const lease = decodeLease(body, separator);
    const isOwn = equalBytes(lease.account, fromHex0x(account));
    if (!isOwn || !verifyEvidence(tlsKey, lease.message, lease.signature, signatures)) {
      throw new SwarmkeepError(`the instance lease does not belong to its sender ${account}`, {
        kind: "refused",
        code: "bad-presence",
        advice: "Send your own instance lease, signed with the TLS key of this connection.",
        details: { account },
      });
    }
    const isMember =
      signingStatus.committee !== undefined && seatOf(signingStatus.committee.accounts, account) !== undefined;
    if (lease.isClaim && !isMember) {
      throw new SwarmkeepError(`${account} is not in office according to the blocks that this validator has read`, {
        kind: "refused",
        code: "statement-unknown",
        advice: "Send it again when this member has read further blocks.",
        details: { account },
      });
    }
    const known = store.known(account);
    const isSame = known !== undefined && known.number === lease.number && equalBytes(known.nonce, lease.nonce);
    // A query repeats the last number claimed from its data folder, so an equal number is up to date.
    const isNewer =
      known === undefined || lease.number > known.number || (!lease.isClaim && lease.number === known.number);
    if (!lease.isClaim) this.#remember(account, { encoded: body, tlsKey });
    const keep = (): Promise<void> =>
      store.keep(account, { number: lease.number, nonce: lease.nonce, encoded: body, tlsKey });
    if (!isNewer && !isSame) {
      // A claim under a new TLS key is stored despite its lower number, because a thief of the old key may have claimed
      // a number that the validator never reaches.
      if (lease.isClaim && !equalBytes(known.tlsKey, tlsKey)) await keep();
      return encodeLeaseAnswer(known);
    }
    if (!lease.isClaim) return encodeLeaseAnswer(null);
    if (!isSame) await keep();
    // Returns the last query, from which the signing process learns about a waiting copy. A query starts no dispute.
    return encodeLeaseAnswer(this.#lastAsking(account) ?? null);
  }

  #remember(account: string, shown: ShownLease): void {
    const at = this.#options.clock.now();
    for (const [name, asked] of this.#asking) if (at - asked.at > ASKED) this.#asking.delete(name);
    this.#asking.set(account.toLowerCase(), { shown, at });
  }

  #lastAsking(account: string): ShownLease | undefined {
    const asked = this.#asking.get(account.toLowerCase());
    return asked !== undefined && this.#options.clock.now() - asked.at <= ASKED ? asked.shown : undefined;
  }
}
