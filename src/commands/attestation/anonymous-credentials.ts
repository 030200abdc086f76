/** `mesh anonymous-credentials`. */
import type { Command } from "commander";

import { PERIOD_SECONDS } from "../../attestation/core/anonymous/credential-period.js";
import { DEFAULT_PERIOD_SECONDS, enableAnonymousCredentials } from "../../attestation/client/anonymous/deployment.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withOperator } from "../shared/sessions.js";

export function registerAnonymousCredentials(group: Command): void {
  group
    .command("anonymous-credentials")
    .description("enable anonymous credentials (experimental): add their contract to the mesh and its mesh file")
    .option("--period <time>", `how long a credential is valid, 1m to 24h; ${DEFAULT_PERIOD_SECONDS / 60}m by default`)
    .action(action(enable));
}

async function enable(context: CommandContext, { period }: { readonly period?: string }): Promise<void> {
  const wanted = period === undefined ? undefined : parseDuration(period, "--period", PERIOD_SECONDS);
  await withOperator(context, async (operator) => {
    const { address, periodSeconds } = await enableAnonymousCredentials(operator, wanted);
    const meshFile = operator.folder.file("mesh.json");
    const lines = [
      `contract     ${address}`,
      `period       ${periodSeconds} s`,
      `mesh file    ${meshFile}; restart each validator with it`,
      "experimental: no cryptographer has reviewed the scheme (docs/options/anonymous-credentials.md)",
    ];
    context.print({ anonymousCredentials: address, periodSeconds, meshFile }, lines.join("\n"));
  });
}
