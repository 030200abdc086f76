/** Puts a batch on the ledger: as a new fleet, or appended to one. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type BatchFolder, noBatch, openBatchFolder } from "../../fleet/batch-folder.js";
import { range, rebaseBatch, writeProvisioning } from "../../fleet/factory.js";
import { nextBase, placeOf } from "../../fleet/registrar.js";
import { batchPath, provisioningContext } from "../batches.js";
import { appendToFleet, completeRegistration, foundFleet, termsOf } from "../registration.js";
import { type Confined, conflict, expectWhole, isWithin } from "../requests.js";
import type { RegistrarSession } from "../session.js";

/** The policy of a new fleet, which cannot be changed later. */
export interface FleetTerms {
  /** The number of the grant to use, if there are several. */
  readonly grant?: number | undefined;
  /** By default the scope of the batch. */
  readonly scopes?: readonly string[] | undefined;
  /** The longest lifetime of certificates; by default that of the batch. */
  readonly maximumLifetimeSeconds?: number | undefined;
  /** Certificates for each device in each period; 4 by default. */
  readonly quota?: number | undefined;
  /** How long after its expiry a certificate can be renewed: by default a day, or 366 days with `firstBoot: "agent"`. */
  readonly graceSeconds?: number | undefined;
  /** Registers the fleet even if its lifetime and quota rule out X.509 certificates. */
  readonly compactOnly?: boolean | undefined;
  /** False forbids enrolment by EST or PKCS#10, and new keys that only a TLS handshake authorises. */
  readonly csr?: boolean | undefined;
}

export interface RegisterRequest extends Confined {
  /** The name of a provisioned batch. */
  readonly batch: string;
  /** The fleet to which the batch is appended. Without it the batch founds a fleet, which `withinFleets` forbids. */
  readonly fleet?: number | undefined;
  /** Only without `fleet`. */
  readonly terms?: FleetTerms | undefined;
  /** Gives the devices new indexes if other batches were registered since the provisioning. */
  readonly rebase?: boolean | undefined;
}

/** The channel keys that one validator has of a batch with pre-shared keys. */
export type KeyUpload = {
  readonly account: string;
  readonly keys: number;
  readonly problem: string | undefined;
};

export type RegisterResult = {
  readonly fleet: number;
  /** The position of the batch in its fleet, from 0. */
  readonly batchNumber: number;
  /** The index of the first device. */
  readonly base: number;
  readonly count: number;
  readonly grant: number;
  /** The number of devices that the grant still permits. */
  readonly left: number;
  /** Null if the batch was already on the ledger, so that nothing was paid. */
  readonly gasUsed: number | null;
  /** Why the fleet gets no X.509 certificates; null if it gets them. */
  readonly x509Problem: string | null;
  readonly uploads: readonly KeyUpload[];
  /**
   * The number of devices that can now enrol with their factory certificate. `keys` is null if `swarmkeep fleet
   * factory-keys` has to send them, and `problem` says why the sending failed. Null if the batch has no such keys.
   */
  readonly factoryKeys: { readonly keys: number | null; readonly problem: string | null } | null;
  readonly warnings: readonly string[];
};

/**
 * Registers a batch, completes its deliveries, and sends its keys and names to the validators. A repeated call pays
 * nothing, and completes an interrupted one.
 * @throws SwarmkeepError `no-batch`, `base-moved`, `no-grant`, `grant-used-up`, `no-such-fleet`, `x509-not-offered`,
 *   `option-unused`, `folder-locked`; errors of the ledger
 * @example
 * ```ts
 * await provision(session, { batch: "meters", scope: "grp:plant", identityKeys: 3 });
 * const { fleet, count } = await register(session, { batch: "meters", terms: { quota: 8 } });
 * count; // => 3
 * await provision(session, { batch: "meters-2", scope: "grp:plant", identityKeys: 1 });
 * (await register(session, { batch: "meters-2", fleet })).batchNumber; // => 1
 * (await register(session, { batch: "meters-2", fleet })).gasUsed; // => null
 * ```
 */
export async function register(session: RegistrarSession, request: RegisterRequest): Promise<RegisterResult> {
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
      if (owner !== undefined && !isWithin(request, owner)) throw noBatch(path);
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
      return { ...(await completeRegistration(step, registered)), warnings };
    }),
  );
}

function outsideFleets(fleet: number | undefined): SwarmkeepError {
  return new SwarmkeepError(
    fleet === undefined
      ? "a request that is limited to some fleets cannot found one"
      : `this registrar has no fleet ${fleet}`,
    { kind: "usage", code: "unknown-fleet", advice: "Give the number of one of your fleets." },
  );
}
