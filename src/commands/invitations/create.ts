/** `swarmkeep mesh create`: founds a consortium, whose sites and registrar join by invitation. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { formatEndpoint } from "../../base/net/endpoint.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { checkedScope, parseCount } from "../../base/runtime/option-values.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { MAXIMUM_INDEXES } from "../../ca/core/drl-tree.js";
import { presetWithBudget } from "../../ca/core/outage-budget.js";
import { type NodeOptions, openNodeFolder } from "../../chain/node-folder.js";
import { expectEngines } from "../../chain/node/supervisor.js";
import { CHAIN_PARAMETERS } from "../../committee/client/chains.js";
import type { MeshParameters } from "../../committee/client/parameters.js";
import { MESH_FILE, expectUnusedFolder } from "../../invitation/guest-folder.js";
import { GuestList, INVITATIONS_FOLDER, confirmed } from "../../invitation/guest-list.js";
import { type Part, type Site, REGISTRAR, parseSites } from "../../invitation/invitation.js";
import { initialiseReader } from "../../invitation/reader.js";
import { Reception } from "../../invitation/reception.js";
import { OPERATOR_ROLE, defaultSpareFolder } from "../../operator/mesh/operator-folder.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { type OutageOption, budgetOf, outageOption } from "../mesh/outage-option.js";
import { type KeystoreOptions, fastKeystore } from "../shared/options.js";
import { ownTerminal } from "../shared/terminal.js";
import { confirmGuests } from "./confirmation.js";
import { type Founding, foundWithGuests, hasSpare } from "./founding-steps.js";
import { awaitDepartures, awaitGuests, hostAddresses, invitationLines } from "./hosting.js";
import { type HostOptions, announce, changeLine, waitingOf, withHostOptions, withNodeOptions } from "./options.js";

interface CreateOptions extends HostOptions, NodeOptions, KeystoreOptions, Required<OutageOption> {
  readonly site: readonly string[];
  readonly devices: string;
  readonly scope: string;
  readonly name: string;
  readonly confirm?: readonly string[];
  readonly spareOut?: string;
}

/** @param mesh registers the commands of `swarmkeep mesh`, which this one uses as its steps */
export function registerCreate(group: Command, mesh: (group: Command) => void): void {
  const command = group
    .command("create")
    .description(
      "found a consortium: invite its sites and its registrar, wait for them, and certify their keys; repeat the command to continue",
    )
    .requiredOption(
      "--site <host...>",
      `the ${MINIMUM_COMMITTEE} to ${MAXIMUM_COMMITTEE} sites, each as HOST or NAME=HOST`,
    )
    .option("--devices <number>", "number of devices in the registrar's grant", "10000")
    .option("--scope <scope>", "scope of that grant", "grp:devices")
    .addOption(outageOption().default("24h"))
    .option("--name <text>", "common name of the root CA", "Swarmkeep root CA")
    .option(
      "--confirm <fingerprint...>",
      "the fingerprints that the guests' commands show; required without a terminal",
    )
    .option("--spare-out <folder>", "folder for the spare root key (default: spare-root, beside the data folder)");
  withNodeOptions(withHostOptions(command))
    .addOption(fastKeystore())
    .action(action<CreateOptions>((context, options) => create(context, options, mesh)));
}

/** @throws SwarmkeepError `bad-site`, `bad-duration`, and those of the outage budget */
function parametersFor(sites: readonly Site[], options: OutageOption): MeshParameters {
  if (sites.length < MINIMUM_COMMITTEE || sites.length > MAXIMUM_COMMITTEE) {
    throw new SwarmkeepError(
      `a consortium needs ${MINIMUM_COMMITTEE} to ${MAXIMUM_COMMITTEE} sites, not ${sites.length}`,
      {
        kind: "usage",
        code: "bad-site",
        advice: "Name one machine of each site with --site. For a single machine, use `swarmkeep up`.",
      },
    );
  }
  // Only 3f + 1 seats tolerate a further fault, so the remaining sites are more useful as reserves.
  const committeeSize = sites.length - ((sites.length - 1) % 3);
  return presetWithBudget({ ...CHAIN_PARAMETERS.consortium, committeeSize }, budgetOf(options) as number);
}

async function create(context: CommandContext, options: CreateOptions, mesh: (group: Command) => void): Promise<void> {
  const sites = parseSites(options.site);
  const parameters = parametersFor(sites, options);
  const grant = {
    scope: checkedScope(options.scope),
    devices: parseCount(options.devices, "--devices", MAXIMUM_INDEXES, 1),
  };
  const parts: Part[] = [
    ...sites.map((site) => ({ kind: "founding", ...site }) as const),
    { kind: "registrar", name: REGISTRAR, ...grant },
  ];
  const [data, waiting] = [resolve(context.dataFolder(OPERATOR_ROLE)), waitingOf(context, options)];
  const { listen, endpoint } = await hostAddresses(options, (sites[0] as Site).host);
  await expectEngines();
  // Asked for now, although it is first used after the guests have arrived.
  await context.passphrase(data);
  if (!existsSync(join(data, INVITATIONS_FOLDER))) await expectUnusedFolder(data, OPERATOR_ROLE);
  const list = await GuestList.open(data);
  try {
    const founders = list.guests.filter(({ part, state }) => part.kind !== "admission" && state !== "invited");
    const isConfirmed = founders.length > 0;
    const other = [...parts, ...founders.map(({ part }) => part)].find(
      ({ name }) => !parts.some((part) => part.name === name) || !founders.some(({ part }) => part.name === name),
    );
    if (isConfirmed && other !== undefined) throw confirmed(other.name);
    if (!isConfirmed && existsSync(join(data, "root.pem"))) await expectUnusedFolder(data, OPERATOR_ROLE);
    // The node's address is in the roster, so it stays once the guests are confirmed.
    const { chainListen, chainRpcPort } = options;
    const node = isConfirmed
      ? await openNodeFolder(data)
      : await initialiseReader(data, { chainListen, chainRpcPort }, async () => endpoint.host);
    const host = { endpoint: formatEndpoint(endpoint), certificate: node.identity.certificate };
    const invitations = await list.invite(parts, host, options.inviteAgain);
    const reception = new Reception({ list, names: parts.map(({ name }) => name) });
    const isComplete = reception.guests.every(({ state }) => state === "served") && (await hasSpare(data));
    if (isComplete) return await printFounded(context, data, list.hasChanged);
    const lines = invitationLines(invitations, endpoint);
    if (waiting === undefined) {
      const changed = list.hasChanged;
      return context.print({ changed, founded: false, invitations }, [...lines, ...changeLine(changed)].join("\n"));
    }
    const listener = await reception.listen(node, listen);
    try {
      if (!isConfirmed) {
        announce(context, { invitations }, [
          ...lines,
          "next         send each guest its file, for `validator join` or `fleet join`",
        ]);
        await awaitGuests(waiting, reception);
        reception.waiting = "for the founder to confirm the fingerprints";
        const given = options.confirm?.map((fingerprint) => fingerprint.toLowerCase());
        await confirmGuests(await reception.fixOffers(), parameters, given, ownTerminal());
        await reception.confirm();
      }
      const spareOut = resolve(options.spareOut ?? defaultSpareFolder(data));
      const founding: Founding = {
        ...options,
        data,
        spareOut,
        seats: parameters.committeeSize,
        node,
        list,
        reception,
        waiting,
        mesh,
      };
      await foundWithGuests(context, founding);
      await awaitDepartures(waiting, reception);
      await printFounded(context, data, true, spareOut);
    } finally {
      await listener.close();
    }
  } finally {
    await list.close();
  }
}

async function printFounded(context: CommandContext, data: string, changed: boolean, spare?: string): Promise<void> {
  const meshFile = join(data, MESH_FILE);
  const { meshId, rootFingerprint } = await readMeshFile(meshFile);
  context.print(
    { changed, founded: true, meshId, rootFingerprint, meshFile, spare },
    [
      `mesh         ${toHex0x(meshId)}`,
      `root CA      SHA-256 ${bytesToHex(rootFingerprint)}; devices and verifiers trust this value`,
      ...(spare === undefined ? [] : [`spare key    ${spare}; move it offline, apart from the root key`]),
      ...changeLine(changed),
    ].join("\n"),
  );
}
