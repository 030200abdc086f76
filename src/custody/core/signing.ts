/** A signature by a custody key, combined by the client: two rounds with `threshold` shares. */
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import type { SigningSession } from "../../base/crypto/frost.js";
import { type Committed, combineFrost } from "../../committee/core/frost-combiner.js";
import { gather } from "../../committee/core/gather.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { expectKind } from "./plan.js";
import { type KeyRecord, signingKey } from "./record.js";
import type { Selection } from "./selection.js";
import { type ShareHolder, asTooFew, holdersToAsk } from "./share-holders.js";

export interface SigningRounds {
  readonly signatures: DeviceSignatures;
  /** Round one: requests the commitments of a share to nonces for the message. */
  commit(holder: ShareHolder, signal: AbortSignal): Promise<Committed[number]>;
  /** Round two: requests the share's part of the signature, 32 bytes. */
  share(holder: ShareHolder, session: Uint8Array, signing: SigningSession): Promise<Uint8Array>;
  /** Called for each excluded share with the reason. */
  leftOut?(holder: ShareHolder, error: unknown): void;
  readonly selection?: Selection;
  readonly signal?: AbortSignal;
}

/**
 * Signs `message` and verifies the signature, 64 bytes. A custodian that does not answer or sends an invalid part costs
 * another round.
 * @throws SwarmkeepError `custody-kind`; `custody-too-few` with what each custodian that did not sign has said; the
 *   signal's abort reason
 */
export async function signWithShares(
  record: KeyRecord,
  message: Uint8Array,
  rounds: SigningRounds,
): Promise<Uint8Array> {
  expectKind(record.plan, "ed25519");
  const key = signingKey(record);
  const { signal } = rounds;
  const { members, ...options } = holdersToAsk(record, rounds.selection);
  try {
    const { signatures } = await combineFrost<ShareHolder, Committed[number]>({
      key,
      messages: [message],
      commit: (exclude) =>
        gather({
          members: members.filter(({ seat }) => !exclude.has(seat)),
          ...options,
          ask: (holder, abort) => rounds.commit(holder, abort),
          ...(signal === undefined ? {} : { signal }),
        }),
      committed: (part) => [part],
      share: (holder, _, session, signing) => rounds.share(holder, session, signing),
      ...(rounds.leftOut === undefined ? {} : { leftOut: rounds.leftOut.bind(rounds) }),
      signal,
    });
    const [signature] = signatures;
    if (signature !== undefined && rounds.signatures.verifyEd25519(key.groupKey, message, signature)) return signature;
  } catch (error) {
    throw asTooFew(record, error);
  }
  throw new SwarmkeepError("the combined signature does not verify", {
    kind: "internal",
    code: "custody-signature",
    advice: "Report this error: each partial signature was valid.",
  });
}
