/** The ledger and the members, as far as the audit record needs them. */
import { toBytes } from "../../base/crypto/bytes.js";
import { toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { meshLabel } from "../../base/encoding/x509/x509-names.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { MAXIMUM_EXPIRY_SECONDS, revocationDigest } from "../../ca/core/revocation.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import { readEventsSince, readMeshState } from "../../committee/client/mesh-state.js";
import { FleetRecord } from "../../fleet/fleet-record.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { INTERFACES } from "../../ledger/contracts.js";
import type { LedgerEvent, LedgerEventNamed } from "../../ledger/events.js";
import { timedBlock } from "../../ledger/finality.js";
import type { Fleet } from "../../ledger/projection.js";
import { isHistoryMissing } from "../../ledger/pruning.js";
import type { TimedBlock } from "../../ledger/ticks.js";

export type AuditedFleet = Pick<Fleet, "fleetId" | "batches"> & {
  readonly policy: Pick<Fleet["policy"], "maximumLifetime">;
};

export interface AuditSources {
  /** Returns this machine's time, in seconds since 1970. */
  now(): number;
  /** The mesh's label in names. */
  readonly label: string;
  /** The registrar's account. */
  readonly account: string;
  readonly fleets: readonly AuditedFleet[];
  /** The newest finalised block. Later events could still be undone. */
  readonly final: TimedBlock;
  record(fleet: number): Pick<FleetRecord, "history" | "close">;
  /** Returns undefined if the nodes have deleted the block. */
  timeOf(block: number): Promise<number | undefined>;
  /** Returns the events from a block on. If the nodes have deleted some, they begin at the later block `first`. */
  eventsSince(block: number): Promise<{ readonly first: number; readonly events: readonly LedgerEvent[] }>;
  /** Returns who has sent a revocation, and whether its expiry shows that operators have approved it. */
  submission(
    event: LedgerEventNamed<"Revoked">,
    time: number,
  ): Promise<{ readonly account: string | null; readonly isApproved: boolean }>;
}

const LISTINGS = { contracts: ["revocations", "attestations", "shards"] } as const;

/** @throws LedgerError */
export async function openAuditSources(
  ledger: MeshLedger,
  { wallet, address }: Pick<RegistrarFolder, "wallet" | "address">,
): Promise<AuditSources> {
  const { endpoint } = ledger;
  // Events after this block could concern a batch that the state lacks, and would be skipped for good.
  const newest = await timedBlock(endpoint, "latest");
  const { projection, snapshotBlock } = await readMeshState(ledger);
  const depth = Number(projection.genesis?.parameters.finalityBlocks ?? 0);
  const finalised = await timedBlock(endpoint, depth === 0 ? "finalized" : Math.max(0, newest.number - depth));
  const final = finalised.number < newest.number ? finalised : newest;
  const unlessPruned = (error: unknown): undefined => {
    if (!isHistoryMissing(error)) throw error;
  };
  return {
    now: () => seconds(systemClock),
    label: meshLabel(ledger.mesh.meshId),
    account: address,
    fleets: [...projection.fleets.values()].filter(
      ({ registrar }) => registrar.toLowerCase() === address.toLowerCase(),
    ),
    final,
    record: (fleetId) => new FleetRecord({ ledger, wallet, fleetId }),
    timeOf: async (block) => projection.times.get(block) ?? blockTime(endpoint, block).catch(unlessPruned),
    async eventsSince(block) {
      const all = await readEventsSince(ledger, block, LISTINGS).catch(unlessPruned);
      if (all !== undefined) return { first: block, events: all };
      const first = Math.max(block, (snapshotBlock ?? final.number) + 1);
      return { first, events: await readEventsSince(ledger, first, LISTINGS) };
    },
    async submission({ transactionHash, args }, time) {
      const { from, input } = v.fieldsOf(await endpoint.send("eth_getTransactionByHash", [transactionHash]));
      const expiry = expiryOf(ledger, input, args.digest) ?? 0;
      const isApproved = expiry > time + MAXIMUM_EXPIRY_SECONDS + 2 * CLOCK_SKEW_SECONDS;
      return { account: typeof from === "string" ? from : null, isApproved };
    },
  };
}

/** Returns the expiry of the statement with this digest; undefined if the transaction has called another contract. */
function expiryOf(ledger: MeshLedger, input: unknown, digest: string): number | undefined {
  try {
    const [words, masks, reason, expiry] = INTERFACES.revocations.decodeFunctionData("revoke", input as string);
    const entries = {
      words: [...(words as bigint[])].map(Number),
      masks: [...(masks as bigint[])].map((mask) => toBytes(mask, 32)),
    };
    const signed = revocationDigest(ledger.separator("revocations"), entries, Number(reason), Number(expiry));
    return toHex0x(signed) === digest ? Number(expiry) : undefined;
  } catch {
    return undefined;
  }
}
