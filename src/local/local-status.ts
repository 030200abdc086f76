/** A summary of a local mesh, for a developer. `swarmkeep mesh status` and `swarmkeep fleet list` have the details. */
import { uplink } from "../base/net/link-speed.js";
import type { DeviceState } from "../fleet/answers/answers.js";
import { describeSigning, meshStatus } from "../operator/mesh/mesh-status.js";
import { withAnswers } from "../registrar/answers.js";
import type { RegistrarSession } from "../registrar/session.js";

/** By the ledger and the validators' own reports. Nothing is verified. */
export interface LocalStatus {
  readonly epoch: number;
  /** Whether enough members of the committee are ready to sign. */
  readonly canSign: boolean;
  /** The same in words, with the number of members that may still fail. */
  readonly signing: string;
  readonly validators: readonly {
    readonly account: string;
    /** From 1; undefined for a spare. */
    readonly seat: number | undefined;
    /** Why it is not ready; undefined if it is. */
    readonly problem: string | undefined;
  }[];
  /** Empty while the committee cannot sign, since the states of devices come from its members. */
  readonly fleets: readonly {
    readonly fleet: number;
    readonly scopes: readonly string[];
    /** The number of devices in each state. */
    readonly states: Readonly<Record<DeviceState, number>>;
  }[];
}

/** @internal */
export async function localStatus(session: RegistrarSession): Promise<LocalStatus> {
  // The validators are on this machine, so a silent one gets no allowance for a slow link.
  const status = await session.connected(({ ledger }) => uplink.promptly(() => meshStatus(ledger)));
  // Counting would wait long for silent validators.
  const fleets = status.signing.canSign ? await withAnswers(session, {}, (answers) => answers.fleets()) : [];
  return {
    epoch: status.office?.epoch ?? 0,
    canSign: status.signing.canSign,
    signing: describeSigning(status),
    validators: status.members.map(({ account, seat, problem }) => ({ account, seat, problem })),
    fleets: fleets.map(({ fleet, scopes, states }) => ({ fleet, scopes, states })),
  };
}
