/** `swarmkeep fleet join`: the account and the reading node with which an invited registrar takes part. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import type { Command } from "commander";

import { parseEndpoint } from "../../base/net/endpoint.js";
import { readLimited } from "../../base/runtime/atomic-file.js";
import { decodeText } from "../../base/statements/text.js";
import { INITIAL_GRANT_FILE } from "../../fleet/registrar-folder.js";
import type { Grant } from "../../invitation/invitation.js";
import { addressTowards } from "../../invitation/own-address.js";
import { initialiseReader } from "../../invitation/reader.js";
import { parseRegistrar } from "../../operator/mesh/genesis.js";
import { perform } from "../../terminal/command.js";
import { type JoinOptions, withJoinOptions } from "./join.js";

/** @param fleet registers the commands of `swarmkeep fleet`, whose `init` creates the account */
export function registerRegistrarJoin(group: Command, fleet: (group: Command) => void): void {
  const command = group
    .command("join")
    .description(
      "create the first registrar's keys from its invitation, and wait until the mesh works; repeat the command to continue",
    )
    .option(
      "--chain-endpoint <host:port>",
      "public address of --chain-listen (default: this machine's on its route to the founder)",
    );
  withJoinOptions<JoinOptions>(command, {
    role: "registrar",
    async prepare(context, options, { part, endpoint }, data) {
      const { scope, devices } = part as Grant;
      await initialiseReader(data, options, () => addressTowards(parseEndpoint(endpoint).host, "--chain-endpoint"));
      if (existsSync(join(data, INITIAL_GRANT_FILE))) return;
      const fast = options.fastKeystore === true ? ["--fast-keystore"] : [];
      await perform(context, fleet, ["init", `--scope=${scope}`, `--indexes=${devices}`, ...fast]);
    },
    async read(data) {
      const path = join(data, INITIAL_GRANT_FILE);
      return existsSync(path)
        ? { account: parseRegistrar(decodeText(await readLimited(path)), path).account, ports: [] }
        : undefined;
    },
  });
}
