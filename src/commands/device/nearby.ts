/** `device discover`, and the options with which a device asks and answers on local networks. */
import type { Command } from "commander";

import { verifyBundle } from "../../ca/core/bundle.js";
import { nextBundle } from "../../ca/core/next-bundle.js";
import type { Agent } from "../../device/agent.js";
import type { NeighbourOptions } from "../../device/nearby/nearby.js";
import { type OpenOptions, loadChecks } from "../../device/open.js";
import { readDeviceFiles } from "../../device/store.js";
import { parseInterfaces } from "../../base/net/mdns/links.js";
import { WHOLE_BUNDLE } from "../../ca/core/paths.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { type CommandContext, action, asSwarmkeepError, renderError } from "../../terminal/command.js";
import { fetchFrom } from "../../base/net/unverified.js";
import { nowSeconds } from "../shared/trust.js";

export interface DiscoverOptions {
  readonly discover?: string;
}

export interface AnnounceOptions {
  readonly announce?: string;
  readonly announcePort?: string;
}

export function withDiscoverOption(command: Command): Command {
  return command.option(
    "--discover <interfaces>",
    "also ask validators and neighbours on these interfaces, such as eth0,wlan0, or all",
  );
}

export function withAnnounceOptions(command: Command): Command {
  return command
    .option("--announce <interfaces>", "while it runs, answer neighbours on these interfaces and relay their requests")
    .option("--announce-port <port>", "TCP port for neighbours; by default any free one");
}

/** @throws SwarmkeepError `bad-interface` */
export function discoveryOf({ discover }: DiscoverOptions): OpenOptions {
  return discover === undefined ? {} : { discover: parseInterfaces(discover) };
}

/**
 * Returns a function that serves neighbours as the options say, for as long as `work` runs.
 * @param keepsRunning whether the command runs until it is stopped
 * @throws SwarmkeepError `bad-interface`, `bad-number`, `option-missing`
 */
export function neighbourService(
  context: CommandContext,
  { announce, announcePort }: AnnounceOptions,
  keepsRunning: boolean,
): (agent: Agent, work: () => Promise<unknown>) => Promise<unknown> {
  if (announce === undefined && announcePort === undefined) return (_agent, work) => work();
  if (announce === undefined || !keepsRunning) {
    throw new SwarmkeepError("neighbours are served only with --announce, by a command that keeps running", {
      kind: "usage",
      code: "option-missing",
      advice: "Give --announce to `device renew --watch`, or to `device run` without --once.",
    });
  }
  const options: NeighbourOptions = {
    interfaces: parseInterfaces(announce),
    port: announcePort === undefined ? undefined : parseCount(announcePort, "--announce-port", 65_535),
    onEvent(event) {
      if (event.event === "failed") {
        process.stderr.write(renderError(asSwarmkeepError(event.error), context.globals.json === true));
      } else context.print(event, `${event.event} as a neighbour at ${event.address}:${event.port}`);
    },
  };
  return async (agent, work) => {
    const stop = new AbortController();
    const serving = agent.serveNeighbours(options, stop.signal);
    try {
      return await Promise.race([work(), serving]);
    } finally {
      stop.abort(new Error("the device stops"));
      await serving;
    }
  };
}

export function registerDiscover(group: Command): void {
  group
    .command("discover")
    .description("list the validators and neighbours of this device's mesh on local networks; needs no passphrase")
    .argument("<interfaces>", "names or addresses, such as eth0,wlan0, or all")
    .action(action(discover));
}

async function discover(context: CommandContext, _options: unknown, text = ""): Promise<void> {
  const interfaces = parseInterfaces(text);
  const { provisioning, bundle } = await readDeviceFiles(context.dataFolder("device"));
  const { lookUp } = await import("../../device/nearby/lookups.js");
  const { found, problems } = await lookUp(interfaces, provisioning.meshId);
  if (found.length === 0 && problems.length > 0) throw problems[0];
  const checks = await loadChecks();
  const pins = { ...provisioning, now: nowSeconds() };
  const read = (body: Uint8Array) => {
    // Report the server's own bundle, also if this device has a newer one.
    const { isNew, trust } = nextBundle(bundle, body, pins, checks);
    return isNew ? trust : verifyBundle(body, pins, checks);
  };
  const servers = await Promise.all(
    found.map(({ role, local: address }) =>
      fetchFrom(address, { path: WHOLE_BUNDLE, isDirect: true })
        .then(read)
        .then(
          ({ generation, committee }) => ({ role, address, generation, epoch: committee?.epoch }),
          (error: unknown) => ({ role, address, problem: asSwarmkeepError(error).code }),
        ),
    ),
  );
  servers.sort((a, b) => a.address.localeCompare(b.address, "en", { numeric: true }));
  const lines = servers.map((one) => {
    const bundle =
      "problem" in one
        ? `no valid bundle: ${one.problem}`
        : `valid bundle of generation ${one.generation}, epoch ${one.epoch ?? "none"}`;
    return `${one.role.padEnd(11)}${one.address.padEnd(23)}${bundle}`;
  });
  context.print({ servers }, lines.length === 0 ? `nothing of this mesh answered on ${text}` : lines.join("\n"));
}
