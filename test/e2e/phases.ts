/** Phases of key ceremonies that would last until their deadline, because a member does not act. */
import { ZeroAddress } from "ethers";

import { newestCeremony } from "../../src/ledger/newest-ceremony.js";
import type { ScenarioMesh } from "./harness.js";

/** `Phase` and `Kind` of contracts/interfaces/IKeyCeremony.sol. */
export const PHASE = { accept: 1n, deal: 2n, complain: 3n } as const;
const RESHARING = 1n;

/** Sets the clocks past the deadline of the current phase, if it waits for some of the accounts and for no others. */
export async function skipWaitFor(mesh: ScenarioMesh, absent: readonly string[]): Promise<void> {
  const { ceremony, groupKeys } = mesh.ledger.contracts;
  const newest = await newestCeremony(ceremony);
  if (newest === undefined) return;
  const { kind, phase, deadline, accepted, dealt, acknowledged } = newest.status;
  const acted = new Map<bigint, bigint>([
    [PHASE.accept, accepted],
    [PHASE.deal, dealt],
    [PHASE.complain, acknowledged],
  ]).get(phase);
  if (acted === undefined) return;
  const isOffice = phase === PHASE.deal && kind === RESHARING;
  const seated = await (isOffice ? groupKeys.committee() : ceremony.receiversOf(newest.number));
  const awaited = [...seated].filter((account, i) => account !== ZeroAddress && ((acted >> BigInt(i + 1)) & 1n) === 0n);
  if (awaited.length > 0 && awaited.every((account) => absent.includes(account))) await mesh.skipPast(Number(deadline));
}
