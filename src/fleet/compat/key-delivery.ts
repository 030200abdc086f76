/** Delivers channel keys in a mesh with members or registrar folders from before version 0.4.0. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { agreedByMoreThan } from "../../base/statements/quorum.js";
import { release } from "../channel-keys/keyed-batch.js";
import { type Holding, missingOf } from "../channel-keys/survey.js";

export interface OutdatedSupply {
  /**
   * Whether to send keys to members older than Swarmkeep 0.4.0. The old message format names no recipient. A dishonest
   * member could thus claim to be outdated, and forward the message that it gets to members that really are, which
   * overwrites their keys. Only a user's command sets this, never a daemon.
   */
  readonly suppliesOutdated?: boolean;
}

/** Returns the recipient that a message names; none for a member that cannot decode one. */
export function recipientOf({ member, isOutdated }: Holding): Uint8Array | undefined {
  return isOutdated ? undefined : fromHex0x(member.account);
}

/**
 * Marks a batch as released, which allows this account to send its keys, if more than f members already store them.
 * That shows that this account sent them with a version before 0.4.0, which wrote no such mark.
 * @returns whether any batch was marked
 */
export async function releaseEarlier(holdings: readonly Holding[], f: number, account: string): Promise<boolean> {
  const witnesses = holdings.filter((one) => !one.isReleased && missingOf(one) === 0);
  const sent = agreedByMoreThan(
    f,
    witnesses.map(({ keyed }) => keyed),
  );
  for (const { batch } of sent) await release(batch, account);
  return sent.length > 0;
}
