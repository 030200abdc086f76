/**
 * Keeps expired CRLs from being served. A client would replace its copy with one and then refuse every device, whereas
 * an error makes it or its proxy ask another validator. Expired heads and proofs are served, for verifiers with a grace.
 */
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import type { PublishedFile } from "./x509-files.js";

/** @throws SwarmkeepError `head-stale` (503), the code with which agents refuse such a list themselves */
export function expectUnexpiredList(list: Pick<PublishedFile, "until"> | undefined, clock: Clock): void {
  if (list === undefined || seconds(clock) < list.until) return;
  throw new SwarmkeepError(`this validator's newest revocation list expired at ${when(list.until)}`, {
    kind: "network",
    code: "head-stale",
    advice: "Ask another validator. If none has a valid list, run `swarmkeep mesh status` for the cause.",
  });
}
