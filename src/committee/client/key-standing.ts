/** Whether the contracts still accept decisions of the group keys in office. */
import { ZeroAddress } from "ethers";

import { RELEASES } from "../../ledger/release.js";
import { keysDisabled, meshDissolved } from "../core/disabled-keys.js";
import type { MeshLedger } from "./ledger.js";

export interface KeyStanding {
  /** Whether the keys are declared stolen, and the recovery is not complete. */
  readonly areStolen: boolean;
  /** The account that gets the rest of the reward pool; undefined unless the mesh was dissolved. */
  readonly beneficiary: string | undefined;
}

export async function keyStanding(ledger: Pick<MeshLedger, "contracts" | "release">): Promise<KeyStanding> {
  const { groupKeys, anchor } = ledger.contracts;
  if (!RELEASES[await ledger.release()].disablesKeys || !(await groupKeys.areKeysDisabled())) {
    return { areStolen: false, beneficiary: undefined };
  }
  const beneficiary = await anchor.beneficiary();
  return beneficiary === ZeroAddress ? { areStolen: true, beneficiary: undefined } : { areStolen: false, beneficiary };
}

/** @throws SwarmkeepError `keys-disabled`, `mesh-dissolved` */
export async function expectGoverning(ledger: MeshLedger): Promise<void> {
  const { areStolen, beneficiary } = await keyStanding(ledger);
  if (beneficiary !== undefined) throw meshDissolved();
  if (areStolen) throw keysDisabled();
}

/** @throws SwarmkeepError `mesh-dissolved` */
export async function expectUndissolved(ledger: MeshLedger): Promise<void> {
  if ((await keyStanding(ledger)).beneficiary !== undefined) throw meshDissolved();
}
