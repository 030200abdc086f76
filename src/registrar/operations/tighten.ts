/** Turns the stricter rules on for a fleet. */
import { toHex0x } from "../../base/encoding/hex.js";
import { batchNames } from "../../fleet/batch-folder.js";
import { sendFirstBootProof } from "../../fleet/first-boot-proof.js";
import { batchesFolder } from "../../fleet/registrar-folder.js";
import { tightenFleet, tighteningOf } from "../../fleet/tightening.js";
import type { Fleet } from "../../ledger/projection.js";
import { openBatch } from "../batches.js";
import type { Connection } from "../connections.js";
import { ownFleet } from "../own-fleet.js";
import { type Confined, expectWhole } from "../requests.js";
import type { RegistrarSession } from "../session.js";

export interface TightenRequest extends Confined {
  readonly fleet: number;
  /** Called after all checks, unless the fleet is tightened already. If it throws, nothing is changed. */
  readonly confirm?: (() => Promise<void>) | undefined;
}

export type TightenResult = {
  readonly fleet: number;
  /** Whether the fleet was tightened before this call. */
  readonly already: boolean;
  /** The accounts of the members that lack the record. A quorum has it. */
  readonly missed: readonly string[];
};

/**
 * Tightens a fleet permanently: a TLS handshake no longer replaces an agent's key, and first-boot codes work only in
 * first-boot batches. `register`, `onboard` and `fleet run` do so by themselves. Call it to end the wait of an older
 * fleet whose EST clients this locks out.
 * @throws SwarmkeepError `no-such-fleet`, `not-registrar`, `too-few-parts`, `too-few-validators`
 * @example
 * ```ts
 * await tighten(session, { fleet });
 * (await tighten(session, { fleet })).already; // => true
 * ```
 */
export async function tighten(session: RegistrarSession, request: TightenRequest): Promise<TightenResult> {
  const fleet = expectWhole(request.fleet, "fleet", undefined, 1);
  return session.connected(async ({ ledger, validators }) => {
    const registered = await ownFleet(session, ledger, request, fleet);
    const { isTightened, missed } = await tighteningOf(await validators(), fleet);
    if (isTightened === true) return { fleet, already: true, missed };
    await request.confirm?.();
    await proveFirstBootBatches(session, { ledger, validators }, registered);
    const given = await tightenFleet(ledger, await validators(), session.registrar.wallet, registered);
    return {
      fleet,
      already: false,
      missed: given.flatMap(({ account, error }) => (error === undefined ? [] : account)),
    };
  });
}

/** Batches from before 0.6.0 have no proof at the members. It keeps their EST codes valid, and shows their class. */
async function proveFirstBootBatches(
  { registrar }: RegistrarSession,
  connection: Connection,
  fleet: Fleet,
): Promise<void> {
  const roots = new Set(fleet.batches.map(({ manifestRoot }) => manifestRoot));
  for (const name of await batchNames(batchesFolder(registrar))) {
    // A damaged batch, perhaps of another fleet, must not keep this one unprotected.
    const batch = await openBatch(registrar, name, {}).catch(() => undefined);
    if (batch?.facts.firstBoot !== undefined && roots.has(toHex0x(batch.facts.manifestRoot)))
      await sendFirstBootProof(connection.ledger, await connection.validators(), batch);
  }
}
