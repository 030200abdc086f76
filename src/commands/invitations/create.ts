/** `swarmkeep mesh create`: founds a consortium, whose sites and registrar join by invitation. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { formatEndpoint } from "../../base/net/endpoint.js";
import { rememberRecipient } from "../../base/runtime/backup-recipient.js";
import { openSharedFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { checkedScope, parseCount } from "../../base/runtime/option-values.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { MAXIMUM_INDEXES } from "../../ca/core/drl-tree.js";
import { presetWithBudget } from "../../ca/core/outage-budget.js";
import { type NodeOptions, hasNode, openNodeFolder } from "../../chain/node-folder.js";
import { expectEngines } from "../../chain/node/supervisor.js";
import { CHAIN_PARAMETERS } from "../../committee/client/chains.js";
import type { MeshParameters } from "../../committee/client/parameters.js";
import { MESH_FILE, expectUnusedFolder } from "../../invitation/guest-folder.js";
import { GuestList } from "../../invitation/guest-list.js";
import { holdingPorts, listeningPortsOf } from "../../invitation/held-ports.js";
import { type Part, type Site, REGISTRAR, parseSites } from "../../invitation/invitation.js";
import { initialiseReader } from "../../invitation/reader.js";
import { type Arrived, Reception } from "../../invitation/reception.js";
import { OPERATOR_ROLE } from "../../operator/mesh/operator-folder.js";
import { hasUnnamedSpare } from "../../operator/roots/spare-folder.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { type OutageOption, budgetOf, outageOption } from "../mesh/outage-option.js";
import { requiredSpareLock, spareFingerprintOf, spareLine } from "../mesh/spare-key.js";
import { type RecipientOption, givenRecipient, recipientOption } from "../shared/age-keys.js";
import { type KeystoreOptions, fastKeystore } from "../shared/options.js";
import { ownTerminal } from "../shared/terminal.js";
import { confirmGuests, expectSameFingerprints } from "./confirmation.js";
import { expectDistinct, expectSameParameters } from "./founding-checks.js";
import { type Founding, createRoot, foundWithGuests, offerStoredFiles } from "./founding-steps.js";
import { awaitDepartures, awaitGuests, hostAddresses, invitationLines } from "./hosting.js";
import {
  type HostOptions,
  announce,
  changeLine,
  expectSameAddresses,
  waitingOf,
  withHostOptions,
  withNodeOptions,
} from "./options.js";

interface CreateOptions extends HostOptions, NodeOptions, KeystoreOptions, RecipientOption, OutageOption {
  readonly site: readonly string[];
  readonly devices: string;
  readonly scope: string;
  readonly name: string;
  readonly confirm?: readonly string[];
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
    .addOption(outageOption())
    .option("--name <text>", "common name of the root CA", "Swarmkeep root CA")
    .option(
      "--confirm <fingerprint...>",
      "the fingerprints that the guests' commands show; required without a terminal",
    )
    .addOption(recipientOption("the spare root key, and each backup,"));
  withNodeOptions(withHostOptions(command))
    .addOption(fastKeystore())
    // The copy counts as reading every option, since a repeated command rightly has no use for some.
    .action(action<CreateOptions>((context, options) => create(context, { ...options }, mesh)));
}

/** @throws SwarmkeepError `bad-site`, `bad-duration`, and those of the outage budget */
export function parametersFor(sites: readonly Site[], options: OutageOption): MeshParameters {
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
  return presetWithBudget({ ...CHAIN_PARAMETERS.consortium, committeeSize }, budgetOf(options));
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
  const recipient = await givenRecipient(options);
  // A founding by files has a folder `invitations` too once it has invited a further site, but no list of founders.
  if (GuestList.exists(data, "founding")) await openSharedFolder(data, OPERATOR_ROLE);
  else await expectUnusedFolder(data, OPERATOR_ROLE);
  const list = await GuestList.open(data, "founding");
  try {
    list.expectSamePlan(parts);
    await expectSameParameters(data, parameters);
    const isConfirmed = list.guests.some(({ state }) => state !== "invited");
    if (isConfirmed) expectSameAddresses(options, await openNodeFolder(data));
    const given = options.confirm?.map((fingerprint) => fingerprint.toLowerCase());
    if (isConfirmed && given !== undefined) expectSameFingerprints(list.guests as Arrived[], given);
    const isFounded = isConfirmed && (await hasNamedSpare(data));
    const isServed = list.guests.every(({ state }) => state === "served");
    if (isFounded && isServed && options.inviteAgain === undefined) return await printFounded(context, data, false);

    const { listen, endpoint } = await hostAddresses(options, (sites[0] as Site).host);
    await expectEngines();
    // Both are asked for now, although they are first used after the guests have arrived.
    if (!isFounded) await context.passphrase(data);
    if (!isFounded && waiting !== undefined && !hasUnnamedSpare(data))
      await requiredSpareLock(context, data, options, context.next("mesh create ..."));
    const before = hasNode(data) ? await openNodeFolder(data) : undefined;
    // Once the guests are confirmed, the node's address is in the roster.
    const node = isConfirmed
      ? await openNodeFolder(data)
      : await initialiseReader(
          data,
          { ...options, host: options.endpoint && endpoint.host },
          async () => endpoint.host,
        );
    const host = { endpoint: formatEndpoint(endpoint), certificate: node.identity.certificate };
    const invitations = await list.invite(parts, host, options.inviteAgain);
    if (recipient !== undefined) await rememberRecipient(data, recipient);
    const lines = invitationLines(invitations, endpoint, options.inviteAgain);
    if (waiting === undefined) {
      const changed = list.hasChanged || !isDeepStrictEqual(before?.settings, node.settings);
      return context.print({ changed, founded: isFounded, invitations }, [...lines, ...changeLine(changed)].join("\n"));
    }
    const reception = new Reception({ list, names: parts.map(({ name }) => name) });
    const founding: Founding = { ...options, data, parameters, node, list, reception, waiting, mesh };
    const listener = await reception.listen(node, listen);
    try {
      if (!isConfirmed) {
        announce(context, { invitations }, [
          ...lines,
          "next         send each guest its file, for `validator join` or `fleet join`",
        ]);
        await holdingPorts(listeningPortsOf(node), () => gather(context, founding, given));
      }
      await (isFounded ? offerStoredFiles(founding) : foundWithGuests(context, founding));
      await awaitDepartures(waiting, reception);
    } finally {
      await listener.close();
    }
    await printFounded(context, data, !isFounded || list.hasChanged);
  } finally {
    await list.close();
  }
}

/** Waits for the guests, and has them confirmed. Whatever could fail later is checked before, while it can be changed. */
async function gather(
  context: CommandContext,
  founding: Founding,
  given: readonly string[] | undefined,
): Promise<void> {
  const { reception, parameters } = founding;
  const guests = await awaitGuests(founding.waiting, reception);
  expectDistinct(guests, founding.node);
  reception.waiting = "for the founder to confirm the fingerprints";
  await confirmGuests(guests, parameters, given, ownTerminal());
  await createRoot(context, founding);
  await reception.confirm();
}

/** Whether the last step is done. After a replacement of the root, the spare key may be unknown. */
async function hasNamedSpare(data: string): Promise<boolean> {
  if (!existsSync(join(data, MESH_FILE))) return false;
  if (existsSync(join(data, "later-roots"))) return true;
  return !hasUnnamedSpare(data) && (await spareFingerprintOf(data)) !== undefined;
}

async function printFounded(context: CommandContext, data: string, changed: boolean): Promise<void> {
  const meshFile = join(data, MESH_FILE);
  const [{ meshId, rootFingerprint }, spareFingerprint] = [
    await readMeshFile(meshFile),
    await spareFingerprintOf(data),
  ];
  context.print(
    { changed, founded: true, meshId, rootFingerprint, meshFile, spareFingerprint },
    [
      `mesh         ${toHex0x(meshId)}`,
      `root CA      SHA-256 ${bytesToHex(rootFingerprint)}; devices and verifiers trust this value`,
      ...(spareFingerprint === undefined ? [] : [spareLine(spareFingerprint)]),
      ...changeLine(changed),
    ].join("\n"),
  );
}
