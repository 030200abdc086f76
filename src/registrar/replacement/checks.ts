/** Checks that a successor can be registered and can enrol, before the revocation that cannot be undone. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { SHARD_ROOT_FILE } from "../../ca/client/provisioning/keystore.js";
import { type MeshLedger, assertNotMoving } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { deliveryPath } from "../../fleet/batch-folder.js";
import { expectCsrPermitted, expectX509, policyOf } from "../../fleet/fleet-policy.js";
import { expectRoom } from "../../fleet/grants.js";
import { expectRegistrar, nextBase } from "../../fleet/registrar.js";
import { LedgerError } from "../../ledger/errors.js";
import { MAXIMUM_FEE, feesOf, gasLimitOf, noFunds } from "../../ledger/transaction-cost.js";
import { batchPath } from "../batches.js";
import type { Confined } from "../requests.js";
import type { RegistrarSession } from "../session.js";
import type { Lineage, Predecessor } from "./lineage.js";
import type { Spare } from "./spare.js";
import type { Way } from "./way.js";

/** Gas limits for what cannot be estimated: a revocation that is not signed yet, and a batch whose index has moved. */
const GAS = { revocation: 310_000n, batch: 100_000n } as const;
const ANY_ROOT = `0x${"11".repeat(32)}`;

/** @throws SwarmkeepError `x509-not-offered`, `join-method` */
export async function expectWayPermitted(
  ledger: MeshLedger,
  { fleetId, batch }: Predecessor,
  { credential, lot }: Way,
): Promise<void> {
  const isTlsOnly = "publicKeys" in lot && lot.publicKeys.hashAt?.(0) !== undefined;
  const { firstBoot } = batch.facts;
  const isByEst = isTlsOnly || firstBoot === "est" || (credential?.kind === "code" && firstBoot !== "agent");
  if (!isByEst && credential?.kind !== "acme") return;
  const policy = await policyOf(ledger, fleetId);
  await expectX509(ledger, policy);
  if (isByEst) expectCsrPermitted(policy, "clients of EST");
}

/**
 * @returns warnings
 * @throws SwarmkeepError `grant-used-up`, `batch-missing`, `batch-waiting`; LedgerError `unsendable`, `reverted`
 */
export async function expectRegistrable(
  turn: RegistrarSession,
  ledger: MeshLedger,
  lineage: Lineage,
  spare: Spare | undefined,
  { withinFleets }: Confined,
): Promise<string[]> {
  const { device, fleetId } = lineage.predecessor;
  await expectRegistrar(ledger, [device.index], turn.account);
  assertNotMoving(ledger);
  await expectRoom(ledger, (await ledger.contracts.fleets.fleetOf(fleetId)).grantId, 1);
  const { projection } = await readMeshState(ledger, { contracts: ["revocations"] });
  const isRevoked = (index: number): boolean => projection.bitmap.isRevoked(index);
  const base = await nextBase(ledger);
  const revocations = BigInt(!isRevoked(device.index)) + BigInt(spare?.unused !== undefined);
  await expectFunds(turn, ledger, { fleetId, base, gas: revocations * GAS.revocation });

  // A folder that was restored from a backup may have lost the batch of an earlier replacement.
  const kept = new Set(lineage.inventory.batches.flatMap(({ facts }) => (facts.registered ? facts.base : [])));
  const lost = projection.fleets
    .get(BigInt(fleetId))
    ?.batches.map((one) => (one.count === 1n ? Number(one.base) : 0))
    .find((index) => index > device.index && !kept.has(index) && !isRevoked(index));
  if (lost !== undefined && isRevoked(device.index)) throw batchMissing(device.index, lost);

  // The deliveries of an unfinished replacement or of `add` have not left the folder, and will be made again.
  const displaced = lineage.inventory.batches.filter(
    ({ facts }) =>
      facts.registered === undefined && facts.base === base && (facts.replaces ?? facts.lineFleet) === undefined,
  );
  // An unregistered batch is in none of the fleets of a confined request.
  const shown = (name: string): string => (withinFleets === undefined ? name : "…");
  for (const { name } of displaced)
    if (existsSync(join(batchPath(turn.registrar, name), ...deliveryPath(0), SHARD_ROOT_FILE)))
      throw batchWaiting(shown(name), base);
  return displaced.map(
    ({ name }) => `the successor takes an index of the batch ${shown(name)}, whose registration now needs --rebase`,
  );
}

/** Estimates the registration, which also finds every reason for which the contract would refuse it. */
async function expectFunds(
  { account }: RegistrarSession,
  { endpoint, contracts, addresses }: MeshLedger,
  { fleetId, base, gas }: { readonly fleetId: number; readonly base: number; readonly gas: bigint },
): Promise<void> {
  const action = "replace the device";
  const data = contracts.fleets.interface.encodeFunctionData("appendBatch", [fleetId, ANY_ROOT, base, 1]);
  const registration = await gasLimitOf(endpoint, account, { to: addresses.fleets, data, action }).catch(
    (error: unknown) => {
      if (error instanceof LedgerError && error.details["error"] === "BaseMoved") return GAS.batch;
      throw error;
    },
  );
  const { maxFeePerGas } = await feesOf(endpoint, MAXIMUM_FEE, false);
  const balance = BigInt(String(await endpoint.send("eth_getBalance", [account, "latest"])));
  if (balance < (gas + registration) * maxFeePerGas) throw noFunds(account, action, undefined);
}

function batchMissing(index: number, lost: number): SwarmkeepError {
  return new SwarmkeepError(
    `device ${index} is revoked, and device ${lost}, which this folder lacks, may be its successor`,
    {
      kind: "environment",
      code: "batch-missing",
      advice: `Restore the batch of device ${lost} from a later backup, or run \`swarmkeep revoke --device index:${lost}\` first.`,
      details: { index, lost },
    },
  );
}

function batchWaiting(name: string, base: number): SwarmkeepError {
  return new SwarmkeepError(
    `the successor would be device ${base}, but a delivery of the unregistered batch ${name} has the shard root of that index`,
    {
      kind: "usage",
      code: "batch-waiting",
      advice: `Nothing was changed. Register ${name} first, or erase that batch and all copies of its deliveries.`,
      details: { batch: name },
    },
  );
}
