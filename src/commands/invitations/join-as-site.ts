/** `swarmkeep validator join`: the keys and settings with which an invited site takes part. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import type { Command } from "commander";

import { formatEndpoint, parseEndpoint } from "../../base/net/endpoint.js";
import { readLimited } from "../../base/runtime/atomic-file.js";
import { decodeText } from "../../base/statements/text.js";
import { hasNode, openNodeFolder } from "../../chain/node-folder.js";
import { MEMBER_FILE, readSettings } from "../../daemon/settings.js";
import type { Site } from "../../invitation/invitation.js";
import { DEFAULT_PORTS, listeningFor } from "../../invitation/own-address.js";
import { parseMember } from "../../operator/mesh/genesis.js";
import { perform } from "../../terminal/command.js";
import { settingsBefore } from "../shared/options.js";
import { type JoinOptions, withJoinOptions } from "./join.js";

interface SiteOptions extends JoinOptions {
  readonly listen?: string;
  readonly sidePort?: string;
}

/** @param validator registers the commands of `swarmkeep validator`, whose `init` creates the keys */
export function registerSiteJoin(group: Command, validator: (group: Command) => void): void {
  const command = group
    .command("join")
    .description(
      "create a site's keys from its invitation, and wait until the mesh works; repeat the command to continue",
    )
    .option("--listen <host:port>", `address of the validator (default: 0.0.0.0:${DEFAULT_PORTS.validator})`)
    .option("--side-port <port>", `loopback port of /health and /metrics (default: ${DEFAULT_PORTS.side})`);
  withJoinOptions<SiteOptions>(command, {
    role: "validator",
    async prepare(context, options, { part }, data) {
      const { name, host } = part as Site;
      const before = await settingsBefore(() => readSettings(data));
      const nodeBefore = hasNode(data) ? (await openNodeFolder(data)).settings.listen : undefined;
      const listen = options.listen ?? before?.listen ?? listeningFor(host, DEFAULT_PORTS.validator);
      const chainListen = options.chainListen ?? nodeBefore ?? listeningFor(host, DEFAULT_PORTS.node);
      const publicly = (address: string): string => formatEndpoint({ host, port: parseEndpoint(address).port });
      await perform(context, validator, [
        "init",
        `--operator=${name}`,
        `--scope=${before?.scope ?? `grp:${name}`}`,
        `--listen=${listen}`,
        `--endpoint=${publicly(listen)}`,
        `--chain-listen=${chainListen}`,
        `--chain-endpoint=${publicly(chainListen)}`,
        `--side-port=${options.sidePort ?? before?.sidePort ?? DEFAULT_PORTS.side}`,
        ...(options.chainRpcPort === undefined ? [] : [`--chain-rpc-port=${options.chainRpcPort}`]),
        ...(options.fastKeystore === true ? ["--fast-keystore"] : []),
      ]);
    },
    addressesOf: ({ listen, sidePort }, [own, side]) => [
      ["--listen", listen, own && formatEndpoint(own)],
      ["--side-port", sidePort, side?.port],
    ],
    async read(data) {
      const path = join(data, MEMBER_FILE);
      if (!existsSync(path)) return undefined;
      const [{ account }, settings] = [
        parseMember(decodeText(await readLimited(path)), path),
        await readSettings(data),
      ];
      const side = settings.sidePort ? [{ host: "127.0.0.1", port: settings.sidePort }] : [];
      return { account, ports: [parseEndpoint(settings.listen), ...side] };
    },
  });
}
