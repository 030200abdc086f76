/** Reports everything about one device. */
import type { DeviceReport } from "../../fleet/answers/answers.js";
import { withAnswers } from "../answers.js";
import { checkedName, paddingWarnings } from "../devices.js";
import type { Confined, DeviceName } from "../requests.js";
import type { RegistrarSession } from "../session.js";

export interface ShowRequest extends Confined {
  readonly device: DeviceName;
}

export type ShowResult = {
  readonly device: DeviceReport;
  /** The time of the device's state, in seconds since 1970. */
  readonly now: number;
  /** Why the report may be incomplete, such as a validator that did not answer. */
  readonly warnings: readonly string[];
};

/**
 * Returns a device's state, certificates, last refusal, revocation, attestation and shards.
 * @throws SwarmkeepError `no-such-device`, `ambiguous-device`; errors of the ledger
 * @example
 * ```ts
 * const { device } = await show(session, { device: "SN-1" });
 * [device.fleet, device.state]; // => [fleet, "never-enrolled"]
 * await show(session, { device: "SN-1", withinFleets: [fleet + 1] }); // throws "no-such-device"
 * ```
 */
export async function show(session: RegistrarSession, request: ShowRequest): Promise<ShowResult> {
  const name = checkedName(request.device);
  return withAnswers(session, request, async (answers) => {
    const device = await answers.report((await answers.find(name)).index);
    const padding = device.serialNumber === null && device.name === null ? paddingWarnings(name, device.index) : [];
    return { device, now: answers.now, warnings: [...padding, ...answers.warnings()] };
  });
}
