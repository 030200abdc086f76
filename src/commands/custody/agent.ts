/** `keys run`: an SSH agent, and optionally the transit API of HashiCorp Vault, for the keys of a folder. */
import { resolve } from "node:path";

import type { Command } from "commander";

import type { KeyAccess } from "../../custody/client/custody-keys.js";
import { keepUp } from "../../custody/client/keeping-up.js";
import { anchorLogs } from "../../custody/client/anchoring.js";
import { presentKeys } from "../../custody/client/deleted-keys.js";
import { failedCustodians } from "../../custody/client/failed-custodians.js";
import { attestationWarnings } from "../../custody/client/key-standing.js";
import { pendingRequests } from "../../custody/client/pending-requests.js";
import { offeredKeys } from "../../custody/ssh/offered-keys.js";
import { startSshAgent } from "../../custody/ssh/ssh-agent.js";
import { untilAborted } from "../../base/runtime/clock.js";
import { type Logger, createLogger } from "../../base/runtime/log.js";
import { stopOnSignal } from "../../base/runtime/signals.js";
import { when } from "../../base/statements/time.js";
import { action } from "../../terminal/command.js";
import { type DailyFeesOptions, dailyFeesOf, dailyFeesOption } from "../shared/daily-fees.js";
import { requirementText } from "../../custody/core/attested.js";
import { parseRequirement } from "./attested-options.js";
import { using } from "./access.js";
import { type TransitOptions, serveTransit, withTransitOptions } from "./transit.js";
import { learnKeys } from "../../custody/client/restoring/learning.js";
import { parseSources } from "./options.js";

/** Interval between checks for pending deletions and changes: half their minimum delay of one hour. */
const LOOK_MILLISECONDS = 1_800_000;
/**
 * How long the start waits while custodians are asked for keys that this folder lacks. The search continues afterwards.
 */
const START_MILLISECONDS = 1_000;

interface AgentOptions extends TransitOptions, DailyFeesOptions {
  readonly socket?: string;
  readonly sshKey?: readonly string[];
  readonly certificate?: readonly string[];
}

export function registerAgent(group: Command): void {
  const command = group
    .command("run")
    .description("serve the keys of this folder to SSH, git and programs for HashiCorp Vault until stopped")
    .option("--socket <path>", "path of the SSH agent's socket (default: agent.sock in the data folder)")
    .option(
      "--ssh-key <name...>",
      "keys to offer to SSH, in this order (default: all that can sign, except transit keys)",
    )
    .option(
      "--certificate <file...>",
      "SSH certificates of these keys to offer; the files are read again for each login",
    )
    .addOption(dailyFeesOption());
  withTransitOptions(command).action(
    action<AgentOptions>(async (context, given) => {
      // A fleet keeps the number that its name has at the start.
      const requirement = await parseRequirement(context, given.onlyAttested);
      const options = { ...given, onlyAttested: requirement && requirementText(requirement) };
      const serve = async (access: KeyAccess): Promise<void> => {
        const { folder } = access;
        const log = createLogger({ name: "keys-agent" });
        const custodians = await parseSources(options);
        const learn = (): Promise<void> =>
          learnKeys(access, { custodians }).catch((error: unknown) =>
            log.warn({ error }, "custodians could not be asked for keys that this folder lacks"),
          );
        const learning = learn();
        await untilAborted(learning, AbortSignal.timeout(START_MILLISECONDS)).catch(() => undefined);
        const offer = () => offeredKeys(access, { names: options.sshKey, certificates: options.certificate, log });
        // On failure, retry after the search for missing keys, which may add a key that the options name.
        const offered = await offer().catch(() => learning.then(offer));
        const path = resolve(options.socket ?? `${folder.path}/agent.sock`);
        const agent = await startSshAgent({ ...offered, path, log });
        const stops = [agent.stop.bind(agent)];
        try {
          const transit = await serveTransit(context, options, access, log);
          if (transit !== undefined) stops.push(transit.stop);
          const lines = [`export SSH_AUTH_SOCK=${agent.path}`, ...(transit?.lines ?? [])];
          context.print(
            { ready: true, socket: agent.path, ...(transit && { vault: transit.vault }) },
            lines.join("\n"),
          );
          await watchUntilStopped(access, log, learn);
        } finally {
          for (const stop of stops) await stop();
        }
      };
      await using(context, serve, { dailyFees: dailyFeesOf(options) });
    }),
  );
}

/**
 * Logs other users' pending requests to change or delete a key, which take effect unless a user cancels them, and
 * failed or ineligible custodians. Also finishes pending rotations (`keys rotate`) of this client's keys.
 */
async function watchUntilStopped(access: KeyAccess, log: Logger, learn: () => Promise<void>): Promise<void> {
  const warn = async (): Promise<void> => {
    for (const { from, ...request } of await pendingRequests(access)) {
      log.warn({ ...request, from: when(from) }, "a request concerning this key takes effect unless a user cancels it");
    }
    for (const failure of await failedCustodians(access)) {
      log.warn(
        failure,
        "custodians of this key have failed and are not replaced yet; if that lasts, run `swarmkeep keys rotate NAME --without PIN`, and add `--customer` if the client may be stolen",
      );
    }
  };
  const checkMachines = async (): Promise<void> => {
    for (const { key, warning } of await attestationWarnings(access)) {
      log.warn({ key, error: warning }, "this key's requirement of attested machines needs attention");
    }
  };
  let audited: number | undefined;
  const audit = async (): Promise<void> => {
    const epoch = await access.directory?.epoch();
    if (epoch === audited) return;
    const { anchored, findings } = await anchorLogs(access, await access.folder.names());
    if (anchored.length > 0) log.info({ keys: anchored }, "the logs of custodians were anchored on the ledger");
    for (const { key, problem, custodian, detail } of findings) {
      // Warn only about findings that indicate tampering. The other findings can have innocent causes.
      if (!["unsigned", "gap", "truncated", "fork"].includes(problem)) continue;
      log.warn({ key, problem, custodian: custodian?.endpoint, detail }, "a custodian has changed its log of this key");
    }
    audited = epoch;
  };
  const look = (): void => {
    void warn().catch((error: unknown) => log.error({ error }, "pending requests could not be read"));
    void checkMachines().catch((error: unknown) =>
      log.warn({ error }, "the attestation of custodians was not checked"),
    );
    void presentKeys(access, "all").catch((error: unknown) => log.warn({ error }, "deleted keys could not be removed"));
    void keepUp(access).catch((error: unknown) => log.warn({ error }, "older shares of keys could not be erased yet"));
    void audit().catch((error: unknown) => log.warn({ error }, "the logs of custodians could not be anchored yet"));
  };
  look();
  const timer = setInterval(() => void learn().then(look), LOOK_MILLISECONDS);
  await new Promise<void>((stop) => stopOnSignal(stop));
  clearInterval(timer);
}
