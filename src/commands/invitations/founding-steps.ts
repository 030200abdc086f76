/** The steps of `mesh create` after the confirmation. Each finds out from the folder or the ledger whether it is done. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import type { Command } from "commander";

import { readLimited, writeIfAbsent } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { formatMeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { decodeText } from "../../base/statements/text.js";
import { LASTING_EXPIRY } from "../../base/statements/grant-term.js";
import { CHAIN_FILE } from "../../chain/chain-file.js";
import { awaitChain, foundChain } from "../../chain/founding.js";
import type { NodeFolder } from "../../chain/node-folder.js";
import { LinkClient } from "../../chain/node/link.js";
import type { Roster } from "../../chain/roster.js";
import { withLedger } from "../../committee/client/ledger.js";
import type { MeshParameters } from "../../committee/client/parameters.js";
import { MESH_FILE } from "../../invitation/guest-folder.js";
import type { GuestList } from "../../invitation/guest-list.js";
import { FOUNDER } from "../../invitation/invitation.js";
import type { Arrived, Reception } from "../../invitation/reception.js";
import type { Waiting } from "../../invitation/waiting.js";
import { missingForKeys } from "../../operator/mesh/first-keys.js";
import { foundingMembers } from "../../operator/mesh/founders.js";
import { operatorOf, parseMember, parseRegistrar } from "../../operator/mesh/genesis.js";
import { nameFirstSpare } from "../../operator/roots/root-operator.js";
import { type CommandContext, perform } from "../../terminal/command.js";
import { certify, deploy } from "../mesh/found.js";
import { makeSpare, requiredSpareLock, spareFingerprintOf } from "../mesh/spare-key.js";
import { type KeystoreOptions, keystoreCost } from "../shared/options.js";
import { withOperator } from "../shared/sessions.js";
import { expectInvitedHosts } from "./founding-checks.js";
import { waitAsHost } from "./hosting.js";
import { announce, announceRoster } from "./options.js";

export interface Founding extends KeystoreOptions {
  readonly data: string;
  /** The common name of the root CA. */
  readonly name: string;
  readonly surviveOutage?: string;
  readonly parameters: MeshParameters;
  readonly node: NodeFolder;
  readonly list: GuestList;
  readonly reception: Reception;
  readonly waiting: Waiting;
  /** Registers the commands of `swarmkeep mesh`. */
  readonly mesh: (group: Command) => void;
}

/** Returns the text of the member file or the grant request that the way by files would carry. */
export function fileOfGuest({ part, offer: { account, node } }: Arrived): string {
  const fields =
    part.kind === "registrar"
      ? { account, scopes: [part.scope], indexes: part.devices, expiry: LASTING_EXPIRY }
      : { account, operator: operatorOf(part.name), name: part.name, node };
  return `${JSON.stringify(fields, undefined, 2)}\n`;
}

const costOf = ({ fastKeystore }: Founding): string[] => (fastKeystore === true ? ["--fast-keystore"] : []);

/** Call it only after the clocks are compared, since the root's certificate has a date. */
export async function createRoot(context: CommandContext, founding: Founding): Promise<void> {
  const { data, name, surviveOutage, parameters } = founding;
  if (existsSync(join(data, "account.json"))) return;
  const settings = [`--name=${name}`, `--seats=${parameters.committeeSize}`];
  if (surviveOutage !== undefined) settings.push(`--survive-outage=${surviveOutage}`);
  await perform(context, founding.mesh, ["init", "--chain=consortium", ...settings, ...costOf(founding)]);
}

/** Serves a guest that is late, without any step that signs or writes. */
export async function offerStoredFiles({ data, reception }: Founding): Promise<void> {
  reception.files.chain = decodeText(await readLimited(join(data, CHAIN_FILE)));
  reception.files.mesh = decodeText(await readLimited(join(data, MESH_FILE)));
}

export async function foundWithGuests(context: CommandContext, founding: Founding): Promise<void> {
  const { data, node, list, reception, waiting } = founding;
  const guests = reception.guests as Arrived[];
  const sites = guests.filter(({ part }) => part.kind !== "registrar");
  const registrars = guests.filter(({ part }) => part.kind === "registrar");
  const pathOf = ({ part }: Arrived): string =>
    list.file(part.kind === "registrar" ? "initial-grant.json" : `member-${part.name}.json`);
  for (const guest of guests) await writeIfAbsent(pathOf(guest), fileOfGuest(guest));

  const chainPath = join(data, CHAIN_FILE);
  const { roster } = await withOperator(context, async (operator) =>
    foundChain(chainPath, {
      founder: operator.address,
      nodes: sites.map(({ offer }) => offer.node),
      readers: [{ name: FOUNDER, ...node.identity }, ...registrars.map(({ offer }) => offer.node)],
      members: sites.map((site) => parseMember(fileOfGuest(site), pathOf(site))),
      registrars: registrars.map((registrar) => parseRegistrar(fileOfGuest(registrar), pathOf(registrar))),
      parameters: await operator.parameters(),
    }),
  );
  reception.files.chain = decodeText(await readLimited(chainPath));
  announceRoster(context, roster);
  const rpc = [`http://127.0.0.1:${node.settings.rpcPort}`];
  const link = new LinkClient(node);
  await waitAsHost(waiting, reception, () => missingForLedger(link, roster, rpc)).finally(() => link.close());

  if (!existsSync(join(data, MESH_FILE))) {
    reception.waiting = "for the founder to deploy the contracts";
    announce(context, { waiting: reception.waiting }, ["deploying    the contracts"]);
    const files = { member: sites.map(pathOf), initialGrant: registrars.map(pathOf) };
    await deploy(
      context,
      { ...files, rpc, ownNode: true, chainId: String(roster.chainId), confirmations: "1" },
      "none",
    );
  }
  const [mesh, members] = [await readMeshFile(join(data, MESH_FILE)), await foundingMembers(data)];
  reception.files.mesh = formatMeshFile(mesh);
  await waitAsHost(waiting, reception, async () => {
    const missing = await withLedger(mesh, (ledger) => missingForKeys(ledger, members));
    return missing && `for the validators (swarmkeep validator run) to generate the group keys: ${missing}`;
  });
  // The confirmation covers only the first keys. Later ones need `mesh certify`, which asks again.
  const { generation } = await withLedger(mesh, ({ contracts }) => contracts.groupKeys.office());
  if (generation === 1n) await certify(context, {}, true, (hosts) => expectInvitedHosts(hosts, sites));
  await withOperator(context, async (operator) => {
    // A founding that an earlier version began has no spare key yet.
    if ((await spareFingerprintOf(data)) === undefined)
      await makeSpare(operator, await requiredSpareLock(context, data, {}), { cost: keystoreCost(founding) });
    await nameFirstSpare(operator, mesh);
  });
}

/** Returns the nodes for which the first block waits; undefined once the founder's node serves it. */
async function missingForLedger(
  link: LinkClient,
  { nodes, chainId }: Roster,
  rpc: readonly string[],
): Promise<string | undefined> {
  try {
    await awaitChain({ rpc, ownNode: true, chainId: BigInt(chainId) }, 0);
    return undefined;
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code !== "chain-not-started") throw error;
    const reports = await link.reports(nodes);
    const silent = nodes.filter((node) => !reports.some((report) => report.node === node)).map(({ name }) => name);
    if (silent.length === 0) return "for the first block at the founder's own ledger node (swarmkeep chain run)";
    return `for the ledger nodes of ${silent.join(", ")} (swarmkeep chain run)`;
  }
}
