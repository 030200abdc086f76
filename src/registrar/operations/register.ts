/** Puts a batch on the ledger: as a new fleet, or appended to one. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type BatchFolder, noBatch, openBatchFolder } from "../../fleet/batch-folder.js";
import { range, rebaseBatch, writeProvisioning } from "../../fleet/factory.js";
import { expectSoundBatch } from "../../fleet/former-ca/compromised-keys.js";
import { nextBase, placeOf } from "../../fleet/registrar.js";
import { confirmBatchScopes } from "../batch-scopes.js";
import { batchPath, provisioningContext } from "../batches.js";
import { appendToFleet, completeRegistration, foundFleet, termsOf } from "../registration.js";
import { conflict, expectWhole, isWithin } from "../requests.js";
import type { RegistrarSession } from "../session.js";
import { tightenFounded } from "../unasked-tightening.js";
import type { RegisterRequest, RegisterResult } from "./register-types.js";

/**
 * Registers a batch, completes its deliveries, and sends its keys and names to the validators. For a new fleet, it then
 * waits until the registration is final, and tightens the fleet. A repeated call pays nothing, and completes an
 * interrupted one.
 * @throws SwarmkeepError `no-batch`, `base-moved`, `no-grant`, `grant-used-up`, `no-such-fleet`, `x509-not-offered`,
 *   `fleet-missing`, `serial-taken`, `scope-overlap`, `option-unused`, `compromised-key`, `folder-locked`,
 *   `folder-outdated`; errors of the ledger
 * @example
 * ```ts
 * await provision(session, { batch: "meters", scope: "geo:u33d", identityKeys: 3 });
 * const { fleet, count } = await register(session, { batch: "meters", terms: { quota: 8 } });
 * count; // => 3
 * await provision(session, { batch: "meters-2", scope: "geo:u33d", identityKeys: 1 });
 * (await register(session, { batch: "meters-2", fleet })).batchNumber; // => 1
 * (await register(session, { batch: "meters-2", fleet })).gasUsed; // => null
 * ```
 */
export function register(session: RegistrarSession, request: RegisterRequest): Promise<RegisterResult> {
  return session.inSteps(async (steps) => {
    const result = await putOnLedger(steps, request);
    if (request.fleet !== undefined) return result;
    return { ...result, warnings: [...result.warnings, ...(await tightenFounded(steps, request.batch, result))] };
  });
}

/** @internal The part of `register` that needs a folder turn. Its caller has to tighten a new fleet. */
export async function putOnLedger(session: RegistrarSession, request: RegisterRequest): Promise<RegisterResult> {
  const { batch: name, fleet } = request;
  const terms = termsOf(request.terms ?? {});
  if (fleet !== undefined) expectWhole(fleet, "fleet");
  if (fleet !== undefined && request.terms !== undefined)
    throw conflict("terms apply only to a new fleet", "Leave out the terms, or the fleet.");
  if (!isWithin(request, fleet)) throw outsideFleets(fleet);
  return session.inTurn((turn) =>
    turn.connected(async (connection) => {
      const { ledger } = connection;
      const provisioning = await provisioningContext(ledger);
      const path = batchPath(turn.registrar, name);
      const found = await openBatchFolder(path);
      // Ask the ledger before renumbering: after a crash or a restore, the folder may not show that the batch is
      // registered.
      const known = await placeOf(ledger, found);
      const owner = (known ?? found.facts.registered)?.fleetId;
      if (!isWithin(request, owner)) throw noBatch(path);
      if (owner === undefined) await expectSoundBatch(turn.folder, found);
      let batch: BatchFolder = found;
      if (request.rebase === true && owner === undefined) {
        const base = await nextBase(ledger);
        if (base !== found.facts.base) batch = await rebaseBatch(found, base, provisioning);
      }
      const step = { turn, connection, name, batch, known };
      const { registered, warnings } =
        fleet === undefined ? await foundFleet(step, terms) : await appendToFleet(step, fleet);
      const { facts, file } = registered.batch;
      await writeProvisioning(file, await batch.records(), facts, provisioning, range(facts.deliveries));
      const result = await completeRegistration(step, registered);
      // The new fleet's group may contain the scope of an earlier batch, whose devices have yet to enrol.
      const ofScopes = terms.allowOverlap === true ? await confirmBatchScopes(turn).catch(unconfirmed) : [];
      return { ...result, warnings: [...new Set([...warnings, ...ofScopes])] };
    }),
  );
}

/** The batch is registered by now, so a fault of another one must not fail the command. */
function unconfirmed(error: unknown): string[] {
  if (!(error instanceof SwarmkeepError)) throw error;
  return [`the scopes of earlier batches wait for \`swarmkeep fleet run\`: ${error.message}`];
}

function outsideFleets(fleet: number | undefined): SwarmkeepError {
  const problem = fleet === undefined ? "cannot found a fleet" : `has no fleet ${fleet}`;
  return new SwarmkeepError(`a request that is limited to some fleets ${problem}`, {
    kind: "usage",
    code: "unknown-fleet",
    advice: "Give the number of one of these fleets.",
  });
}
