/** `swarmkeep fleet erase-keys`: erases the registrar's copies of its devices' private keys. */
import type { Command } from "commander";

import { eraseKeys } from "../../fleet/delivered-keys.js";
import { batchesFolder } from "../../fleet/registrar-folder.js";
import { withAnswers } from "../../registrar/answers.js";
import { batchPath } from "../../registrar/batches.js";
import { type ErasureChoice, type ErasurePlan, planErasure, servedDevices } from "../../registrar/key-erasure.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withSession } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

type EraseOptions = ErasureChoice & Consent;

export function registerEraseKeys(group: Command): void {
  group
    .command("erase-keys")
    .description("erase this folder's copies of the private keys of devices that have enrolled or are revoked")
    .option("--batch <name>", "only devices of this batch")
    .option("--include-unenrolled", "also of other devices, whose only copy this may be; needs no validator")
    .option("--include-pre-shared", "also pre-shared keys; later validators and CoAP gateways then get no channel keys")
    .option(...YES)
    .action(action(erase));
}

const keysIn = ({ length }: readonly unknown[]): string => `${length} ${length === 1 ? "key" : "keys"}`;

function describeErasure({ erasable }: ErasurePlan, { includeUnenrolled, includePreShared }: ErasureChoice): string[] {
  return [
    `This erases ${keysIn(erasable)} of devices.`,
    ...(includeUnenrolled ? ["A device whose delivery was not copied elsewhere can then never enrol."] : []),
    ...(includePreShared
      ? ["Devices with pre-shared keys then cannot enrol at later validators and CoAP gateways."]
      : []),
  ];
}

async function erase(context: CommandContext, options: EraseOptions): Promise<void> {
  const { erasable, unenrolled, preShared } = await withSession(context, async (session) => {
    // This refuses a name that leads out of the folder.
    if (options.batch !== undefined) batchPath(session.registrar, options.batch);
    const readServed = () => withAnswers(session, {}, servedDevices);
    const plan = await planErasure(batchesFolder(session.registrar), options, readServed);
    if (plan.erasable.length > 0) await confirmPermanent(context, options, () => describeErasure(plan, options));
    // The folder turn is taken even without keys, since it erases those that an interrupted run has renamed.
    await session.inTurn(() => eraseKeys(plan.erasable));
    return plan;
  });
  const kept = (keys: readonly unknown[], why: string) => (keys.length === 0 ? [] : [`kept    ${keysIn(keys)} ${why}`]);
  const lines = [
    `erased  ${keysIn(erasable)}`,
    ...kept(unenrolled, "of devices not known to have enrolled: repeat this later, or give --include-unenrolled"),
    ...kept(preShared, "from which the channel keys of later validators derive: see --include-pre-shared"),
    "Earlier backups and copies of the deliveries still have the keys. Make a new backup, and destroy those.",
  ];
  const counts = { erased: erasable.length, keptUnenrolled: unenrolled.length, keptPreShared: preShared.length };
  context.print(counts, lines.join("\n"));
}
