/** Whether a device is on the revocation list, for `device show`. */
import { join } from "node:path";

import { Refusal } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import type { CommandContext } from "../../terminal/command.js";
import { commandTrust } from "../shared/trust.js";
import { LISTING_FILE, readListing } from "../../device/revocation/own-listing.js";
import { checkNotRevoked, decodeDrlProof } from "../../ca/core/drl.js";
import { fetchNewestProof } from "../certificates/fetch-proof.js";

/** Total timeout for all validators, so that the command finishes quickly on a device without a network. */
export const WAIT_MILLISECONDS = 2_000;

export interface Standing {
  readonly listed: "revoked" | "revoked or held" | undefined;
  /** Time of the head that validators have shown, in seconds since 1970; undefined if none did. */
  readonly checked: number | undefined;
}

/**
 * Combines the revocation status stored in the device's folder with the validators' newest revocation proof.
 * @param asks false uses only the stored status
 */
export async function standingOf(context: CommandContext, index: number, asks: boolean): Promise<Standing> {
  const recorded = await readListing(join(context.dataFolder("device"), LISTING_FILE));
  if (recorded === "revoked") return { listed: recorded, checked: undefined };
  const found = asks ? await ask(context, index) : undefined;
  const isListed = found?.isListed === true || (recorded !== undefined && recorded >= (found?.checked ?? 0));
  return { listed: isListed ? "revoked or held" : undefined, checked: found?.checked };
}

async function ask(
  context: CommandContext,
  index: number,
): Promise<{ isListed: boolean; checked: number } | undefined> {
  let checked: number | undefined;
  try {
    const setting = { ...(await commandTrust(context, {})), signal: AbortSignal.timeout(WAIT_MILLISECONDS) };
    const proof = decodeDrlProof(await fetchNewestProof(setting, index, COSE_ALG.bls));
    checked = proof.head.issued;
    checkNotRevoked(proof, index);
    return { isListed: false, checked };
  } catch (error) {
    const isExpected = error instanceof SwarmkeepError || error instanceof Refusal || error instanceof DOMException;
    if (!isExpected) throw error;
    return checked === undefined ? undefined : { isListed: true, checked };
  }
}
