/** The steps of `mesh create` after the confirmation. Each finds out from the folder or the ledger whether it is done. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import type { Command } from "commander";

import { endpointHosts } from "../../base/net/endpoint.js";
import { readLimited, writeIfAbsent } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { formatMeshFile } from "../../base/runtime/mesh-file.js";
import { decodeText } from "../../base/statements/text.js";
import { hostTexts } from "../../ca/core/names/validator-hosts.js";
import { CHAIN_FILE } from "../../chain/chain-file.js";
import { awaitChain, foundChain } from "../../chain/founding.js";
import type { NodeFolder } from "../../chain/node-folder.js";
import { LinkClient } from "../../chain/node/link.js";
import type { Roster } from "../../chain/roster.js";
import { withLedger } from "../../committee/client/ledger.js";
import type { GuestList } from "../../invitation/guest-list.js";
import { FOUNDER } from "../../invitation/invitation.js";
import type { Arrived, Reception } from "../../invitation/reception.js";
import type { Waiting } from "../../invitation/waiting.js";
import { missingForKeys } from "../../operator/mesh/first-keys.js";
import { operatorOf, parseMember, parseRegistrar } from "../../operator/mesh/genesis.js";
import { namedSpareFile, readRootCertificate } from "../../operator/mesh/root-ca.js";
import { expiryOf } from "../../operator/proposals/proposal-kind.js";
import { type CommandContext, perform } from "../../terminal/command.js";
import { certify, deploy } from "../mesh/found.js";
import type { KeystoreOptions } from "../shared/options.js";
import { withOperator } from "../shared/sessions.js";
import { waitAsHost } from "./hosting.js";
import { announce } from "./options.js";

/** As for `fleet init --scope`. */
const GRANT_LIFETIME = "365d";

export interface Founding extends KeystoreOptions {
  readonly data: string;
  /** The common name of the root CA. */
  readonly name: string;
  readonly surviveOutage: string;
  readonly seats: number;
  readonly spareOut: string;
  readonly node: NodeFolder;
  readonly list: GuestList;
  readonly reception: Reception;
  readonly waiting: Waiting;
  /** Registers the commands of `swarmkeep mesh`. */
  readonly mesh: (group: Command) => void;
}

/** Whether the folder's root has named a spare key, which is the founder's last step. A replaced root counts too. */
export async function hasSpare(data: string): Promise<boolean> {
  if (existsSync(join(data, "later-roots"))) return true;
  return (
    existsSync(join(data, "root.pem")) && existsSync(namedSpareFile(data, (await readRootCertificate(data)).encoded))
  );
}

/** Returns the text of the member file or the grant request that the way by files would carry. */
export function fileOfGuest({ part, offer: { account, node } }: Arrived): string {
  const fields =
    part.kind === "registrar"
      ? { account, scopes: [part.scope], indexes: part.devices, expiry: Number(expiryOf({ lifetime: GRANT_LIFETIME })) }
      : { account, operator: operatorOf(part.name), name: part.name, node };
  return `${JSON.stringify(fields, undefined, 2)}\n`;
}

export async function foundWithGuests(context: CommandContext, founding: Founding): Promise<void> {
  const { data, node, list, reception, waiting } = founding;
  const fast = founding.fastKeystore === true ? ["--fast-keystore"] : [];
  // The root is created only now, because its certificate has a date and the clocks have just been compared.
  if (!existsSync(join(data, "account.json"))) {
    const settings = [
      `--name=${founding.name}`,
      `--survive-outage=${founding.surviveOutage}`,
      `--seats=${founding.seats}`,
    ];
    await perform(context, founding.mesh, ["init", "--chain=consortium", ...settings, ...fast]);
  }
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
  const rpc = [`http://127.0.0.1:${node.settings.rpcPort}`];
  const link = new LinkClient(node);
  await waitAsHost(waiting, reception, () => missingForLedger(link, roster, rpc)).finally(() => link.close());

  reception.waiting = "for the founder to deploy the contracts";
  announce(context, { waiting: reception.waiting }, ["deploying    the contracts"]);
  const files = { member: sites.map(pathOf), initialGrant: registrars.map(pathOf) };
  const chain = { rpc, ownNode: true, chainId: String(roster.chainId), confirmations: "1" };
  const { mesh, members } = await deploy(context, { ...files, ...chain }, "none");
  reception.files.mesh = formatMeshFile(mesh);
  await waitAsHost(waiting, reception, async () => {
    const missing = await withLedger(mesh, (ledger) => missingForKeys(ledger, members));
    return missing && `for the validators (swarmkeep validator run) to generate the group keys: ${missing}`;
  });
  await certify(context, {}, true, (hosts) => expectInvitedHosts(hosts, sites));
  if (!(await hasSpare(data)))
    await perform(context, founding.mesh, ["root", "spare", `--out=${founding.spareOut}`, ...fast]);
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

/**
 * A validator registers its own address, and can then get certificates for that host and all names below it. Nobody is
 * asked again before the root certifies those hosts, so they have to be the confirmed ones.
 * @throws SwarmkeepError `unknown-hosts`
 */
export function expectInvitedHosts(hosts: readonly string[], sites: readonly Pick<Arrived, "offer">[]): void {
  const invited = hostTexts(endpointHosts(sites.map(({ offer }) => offer.node.endpoint)));
  const unknown = hosts.filter((host) => !invited.includes(host));
  if (unknown.length === 0) return;
  throw new SwarmkeepError(
    `the group keys were not certified: a validator has registered ${unknown.join(", ")}, which no invitation names`,
    {
      kind: "refused",
      code: "unknown-hosts",
      advice:
        "If validators may get certificates for these hosts, run `swarmkeep mesh certify`, and repeat this command.",
      details: { hosts: unknown },
    },
  );
}
