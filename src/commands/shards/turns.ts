/** Runs the steps of the generator's commands under a fleet's lock, and reports their progress. */
import { during } from "../../base/runtime/activity.js";
import { timeLeftText } from "../../base/statements/time.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { authorOf, rotationNotes } from "../../registrar/audit/orders.js";
import { eraseDue } from "../../shards/client/registrar/erasure.js";
import { masterFor } from "../../shards/client/registrar/joint/unneeded-master.js";
import type { SlowPace } from "../../shards/client/registrar/pace.js";
import type { Generator } from "../../shards/client/registrar/shard-runs.js";
import { type GeneratorTurn, generatorTurns } from "../../shards/client/registrar/shard-service.js";
import { type CommandContext, asSwarmkeepError } from "../../terminal/command.js";
import { warn } from "../shared/warning.js";
import { withSharedRegistrar } from "../shared/sessions.js";
import { warnOfEnding } from "./retention.js";

interface Subject {
  readonly fleetId: number;
  readonly becomesJoint?: boolean | undefined;
}

/**
 * Opens the registrar's folder and master secret, and gives `work` a function that runs steps under the fleet's lock.
 */
export async function withTurns(
  context: CommandContext,
  { fleetId, becomesJoint }: Subject,
  work: (turn: GeneratorTurn, registrar: RegistrarFolder) => Promise<void>,
  limits?: { readonly dailyFees: bigint | undefined },
): Promise<void> {
  await withSharedRegistrar(context, async (registrar) => {
    const source = await masterFor(registrar, fleetId, becomesJoint);
    const hooks = {
      beforePosting: rotationNotes(registrar.folder, authorOf()),
      onSlowPace: (pace: SlowPace) => warn(context, describePace(pace)),
    };
    try {
      await work(
        (step, signal) =>
          during(`shards of fleet ${fleetId}`, (report) => {
            const onProgress: Generator["onProgress"] = (done, total, what) =>
              report(`${what}, ${done.toLocaleString("en-US")} of ${total.toLocaleString("en-US")}`, done / total);
            const turn = generatorTurns(registrar, source, fleetId, onProgress, limits);
            return turn((generator) => step({ ...generator, ...hooks }), signal);
          }),
        registrar,
      );
    } finally {
      await source.close();
    }
  });
}

/** Runs one step, and then erases the keys that are due, even if the step has failed. */
export function withGenerator(
  context: CommandContext,
  subject: Subject,
  work: (generator: Generator) => Promise<void>,
): Promise<void> {
  const { fleetId } = subject;
  const erase = (generator: Generator): Promise<void> =>
    eraseDue(generator, fleetId, (ending) => warnOfEnding(context, ending)).catch((error: unknown) =>
      warnOfUnerased(context, fleetId, error),
    );
  return withTurns(context, subject, (turn) => turn((generator) => work(generator).finally(() => erase(generator))));
}

export function warnOfUnerased(context: CommandContext, fleetId: number, error: unknown): void {
  warn(
    context,
    `no keys were erased, so run \`swarmkeep shards check --fleet ${fleetId}\`: ${asSwarmkeepError(error).message}`,
  );
}

function describePace({ fleetId, devices, devicesPerSecond, neededSeconds, availableSeconds }: SlowPace): string {
  const pace = `at ${devicesPerSecond.toFixed(1)} devices a second, its ${devices.toLocaleString("en-US")} take ${timeLeftText(neededSeconds)}`;
  const gap = `a rotation has ${timeLeftText(availableSeconds)}, so they would be without keys in every cycle`;
  return `fleet ${fleetId} cannot be generated in time: ${pace}, but ${gap}. Use \`swarmkeep shards generate --joint\`, fewer --one-time-keys or a longer --lifetime`;
}
