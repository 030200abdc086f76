/**
 * Copies the records of a mesh to the contracts to which it moves: candidates, grants, batches, revocations, shard
 * maps, in parts that fit into a transaction. Skips copied records, so that any account can continue after an
 * interruption.
 */
import { type MeshAddresses, type MeshContracts, INTERFACES, contractsAt } from "../../ledger/contracts.js";
import { LateRecords } from "../../ledger/late-records.js";
import { AT_ONCE, type LateCall, type ShardRecords } from "../../ledger/late/comparison.js";
import { placesOf } from "../../ledger/places.js";
import type { TransactionSender } from "../../ledger/sender.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { Batch } from "../../ledger/projection.js";
import { readMeshState } from "../../committee/client/mesh-state.js";

/** Grants or batches in one transaction: a grant costs some 80,000 gas, a batch 110,000 with its fleet. */
const FLEET_RECORDS_AT_ONCE = 100;

const REPORTS: Readonly<Record<LateCall["kind"], (count: number) => string>> = {
  candidates: (count) => `candidates   ${count} copied again`,
  revocations: (count) => `revocations  ${count} words copied again`,
  statements: () => "revocations  a late revocation repeated",
  limits: (count) => `limits       ${count} limits of shards copied`,
  uncopied: (count) => `uncopied     ${count} words of devices that were registered too late revoked`,
  maps: (count) => `shard maps   ${count} copied`,
};

export interface Adoption {
  /** The mesh's ledger at the old contracts. */
  readonly ledger: MeshLedger;
  readonly sender: TransactionSender;
  /** The contracts to which the mesh moves. */
  readonly next: MeshContracts;
  readonly late: LateRecords;
  /** Reports each step. */
  readonly say: (text: string) => void;
}

export interface AdoptionOptions extends Pick<Adoption, "say"> {
  /** The state of shard maps. */
  readonly Shards: new () => ShardRecords;
}

export function adoptionOf(
  ledger: MeshLedger,
  next: MeshAddresses,
  sender: TransactionSender,
  { say, Shards }: AdoptionOptions,
): Adoption {
  const { addresses, places, endpoint, mesh } = ledger;
  const { provider } = endpoint;
  const place = places.all.find((one) => one.addresses.anchor === addresses.anchor);
  // Shard maps can be enumerated only through events, so scan from the old contracts' deployment.
  const from = place?.move?.deployedIn ?? mesh.deployedBlock;
  const state = async () => {
    // The mesh may have moved since the ledger was opened.
    const current = { ...ledger, places: await placesOf(mesh.anchor, provider, mesh) };
    const options = { contracts: ["registry", "revocations", "shards"], parts: [Shards] } as const;
    return (await readMeshState(current, options)).projection;
  };
  const late = new LateRecords({ provider, former: addresses, next, from, state, Shards });
  return { ledger, sender, next: contractsAt(next, provider), late, say };
}

/** Copies all missing records. @throws LedgerError, with the requirement of the contract */
export async function adoptAll(adoption: Adoption): Promise<void> {
  await adoptCandidates(adoption);
  await adoptFleets(adoption);
  await adoptWords(adoption);
  await adoptLate(adoption);
}

export interface LateCopy {
  /** Number of revocation list words whose revocations or holds were copied. */
  readonly words: number;
  /** Changes that the next contracts cannot copy, with their remedies. */
  readonly lost: readonly string[];
  /** Changes from before the move that members in office have yet to confirm. */
  readonly missing: readonly string[];
}

/** Copies the records that differ, before or after the move. @throws LedgerError */
export async function adoptLate({ late, sender, say }: Adoption): Promise<LateCopy> {
  const { isMoved, calls, unconfirmed, lost } = await late.differences();
  let words = 0;
  for (const { kind, count, ...call } of calls) {
    // Revoke late-registered devices only after the move. One registrar transaction can add any number of them, which
    // would delay the move while the other copies become stale.
    if (kind === "uncopied" && !isMoved) continue;
    await sender.send(call);
    say(REPORTS[kind](count));
    if (kind === "revocations") words += count;
  }
  for (const text of lost) say(`lost         ${text}`);
  const missing = unconfirmed.map(({ description }) => description);
  for (const text of missing)
    say(`missing      ${text}: validators copy it once the move is final, or its author repeats it`);
  return { words, lost, missing };
}

async function adoptCandidates({ ledger, next, sender, say }: Adoption): Promise<void> {
  const { registry } = next;
  const all = await ledger.contracts.registry.candidateCount();
  for (;;) {
    const { next: done, end } = await registry.adoption();
    if (done >= (end === 0n ? all : end)) return;
    const data = INTERFACES.registry.encodeFunctionData("adopt", [AT_ONCE.candidates]);
    await sender.send({ to: await registry.getAddress(), data, action: "copy the candidates" });
    say(`candidates   ${(await registry.adoption()).next} of ${all} copied`);
  }
}

async function adoptFleets({ ledger, next, sender, say }: Adoption): Promise<void> {
  const { fleets } = next;
  const to = await fleets.getAddress();
  const grants = await ledger.contracts.fleets.grantCount();
  // The first call fixes the number of batches to copy; without grants there are none.
  while ((await fleets.grantCount()) < grants) {
    const data = INTERFACES.fleets.encodeFunctionData("adoptGrants", [FLEET_RECORDS_AT_ONCE]);
    await sender.send({ to, data, action: "copy the grants" });
    say(`grants       ${await fleets.grantCount()} of ${grants} copied`);
  }
  const { next: done, end } = await fleets.adoption();
  if (done >= end) return;
  const wanted = (await readBatches(ledger)).filter(({ base }) => base < end);
  for (;;) {
    const copied = await fleets.nextIndex();
    const missing = wanted.filter(({ base }) => base >= copied);
    if (missing.length === 0) return;
    const part = missing.slice(0, FLEET_RECORDS_AT_ONCE);
    const data = INTERFACES.fleets.encodeFunctionData("adoptBatches", [part]);
    await sender.send({ to, data, action: "copy the batches" });
    say(`batches      ${wanted.length - missing.length + part.length} of ${wanted.length} copied`);
  }
}

/** Returns the batches at the current contracts, ascending by base. */
async function readBatches(ledger: MeshLedger): Promise<readonly Batch[]> {
  const { fleets } = (await readMeshState(ledger)).projection;
  return [...fleets.values()].flatMap(({ batches }) => batches).toSorted((a, b) => Number(a.base - b.base));
}

/** Copies every word once: the contract counts them, so that none can be omitted. */
async function adoptWords({ next: { revocations }, sender, say }: Adoption): Promise<void> {
  const to = await revocations.getAddress();
  for (;;) {
    const { next: done, end } = await revocations.adoption();
    if (done >= end) return;
    const data = INTERFACES.revocations.encodeFunctionData("adopt", [done, AT_ONCE.words]);
    await sender.send({ to, data, action: "copy the revocations" });
    say(`revocations  ${(await revocations.adoption()).next} of ${end} words copied`);
  }
}
