/** Twins for the clients of EST and ACME, which get no original and so cannot ask for its twin later. */

import { retry } from "../../../base/runtime/retry.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { LeafTwins, Twin } from "./leaf-twins.js";

export type TwinSource = Pick<
  LeafTwins,
  "expectIssuer" | "expectReady" | "expires" | "issuerEnds" | "twinOf" | "chainOf" | "authorities"
>;

/** Offers twins to clients that connect to the Ed25519 port. */
export interface TwinOffer {
  readonly source: TwinSource;
  /** Returns whether the fleet of the device with this index has chosen the P-256 issuer as its default. */
  readonly isDefault: (index: number) => boolean;
}

const ATTEMPTS = { number: 3, pause: 1_000 } as const;

/** Returns a twin, with further attempts while members are busy: most of these clients give up after one error. */
export function patientTwinOf(source: TwinSource, original: Uint8Array, signal: AbortSignal): Promise<Twin> {
  return retry(() => source.twinOf(original), {
    attempts: ATTEMPTS.number,
    delayAfter: (error) => (isTransient(error) ? ATTEMPTS.pause : undefined),
    signal,
  });
}

export function isTransient(error: unknown): boolean {
  return error instanceof SwarmkeepError && error.kind === "network";
}
