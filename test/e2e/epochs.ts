/**
 * Rotations on demand. A mesh with short epochs changes its committee whether or not a test is ready, and on busy cores
 * it does nothing else. Here an epoch lasts a day, and a test ends it: only the contract's note of its start is moved
 * back. Validators do all that follows the freeze of the weights.
 */
import { toBeHex, toQuantity } from "ethers";

import { OFFICE_SLOTS } from "../../src/ledger/storage-layout.js";
import { withSender } from "../../src/committee/client/ledger.js";
import type { ScenarioMesh } from "./harness.js";
import { eventually } from "./waiting.js";

/** Parameters of such a mesh. A probation ends with its heads, so its length matters only if a committee fails. */
export const ON_DEMAND = { epochSeconds: 86_400, probationSeconds: 300, probationHeads: 1 } as const;

/** Bits of `GroupKeys.since` in its slot. */
const SINCE = ((1n << 64n) - 1n) << 8n;

/** Sets the clocks to the time of the head that ends the current probation, if it is not due yet. @returns that time */
export async function skipToProbationHead(mesh: ScenarioMesh): Promise<number> {
  const { anchor, groupKeys } = mesh.ledger.contracts;
  const [start, { tickSeconds }, { head }] = await Promise.all([
    anchor.start(),
    anchor.parameters(),
    groupKeys.probation(),
  ]);
  const due = Number(start + head * tickSeconds);
  await mesh.skipPast(due);
  return due;
}

/** Starts the next rotation, unless one is under way or the committee in office is on probation. */
export async function endEpoch({ ledger, registrar }: Pick<ScenarioMesh, "ledger" | "registrar">): Promise<void> {
  const { groupKeys, registry, rotation } = ledger.contracts;
  if ((await rotation.isFrozen()) || (await groupKeys.inProbation())) return;
  const { endpoint, addresses } = ledger;
  const slot = [addresses.groupKeys, toQuantity(OFFICE_SLOTS.current)];
  const word = BigInt(String(await endpoint.send("eth_getStorageAt", [...slot, "latest"])));
  await endpoint.send("anvil_setStorageAt", [...slot, toBeHex(word & ~SINCE, 32)]);

  const ranks = Array.from({ length: Number(await registry.candidateCount()) }, (_, rank) => rank);
  const isStale = await rotation.refresh.staticCall(ranks).then(
    () => true,
    () => false,
  );
  await withSender(endpoint, registrar.privateKey, async (sender) => {
    const send = (action: string, data: string) => sender.send({ to: addresses.rotation, data, action });
    if (isStale) await send("update weights", rotation.interface.encodeFunctionData("refresh", [ranks]));
    await send("end the epoch", rotation.interface.encodeFunctionData("freeze"));
  });
}

/** Ends one epoch after the other until `isSo`, which is checked all the time. */
export async function rotateUntil(mesh: ScenarioMesh, what: string, isSo: () => Promise<boolean>): Promise<void> {
  const look = async (): Promise<true | undefined> => {
    // Read first: the probation of a committee that ends the wait is left to the caller.
    const isSkipped = mesh.clock !== undefined && (await mesh.ledger.contracts.groupKeys.inProbation());
    if (await isSo()) return true;
    await (isSkipped ? skipToProbationHead(mesh) : endEpoch(mesh));
    return undefined;
  };
  await eventually(what, look, 480);
}

/** Resolves when the next committee is in office. */
export async function rotate(mesh: ScenarioMesh): Promise<void> {
  const { groupKeys } = mesh.ledger.contracts;
  const epoch = await groupKeys.epoch();
  await rotateUntil(mesh, `epoch ${epoch + 1n} has begun`, async () => (await groupKeys.epoch()) > epoch);
}
