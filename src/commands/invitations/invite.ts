/** `swarmkeep mesh invite`: invites a further site to a consortium, and submits its admission once it is approved. */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";

import type { Command } from "commander";

import { formatEndpoint } from "../../base/net/endpoint.js";
import { closedAmong } from "../../base/net/port-probe.js";
import { readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, formatMeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { decodeText } from "../../base/statements/text.js";
import { formatChainFile } from "../../chain/chain-file.js";
import { type NodeFolder, hasNode, openNodeFolder } from "../../chain/node-folder.js";
import { chainOf } from "../../chain/node/supervisor.js";
import { allNodes, isSameNode, nodeFingerprint } from "../../chain/roster.js";
import { withLedger } from "../../committee/client/ledger.js";
import { GuestList } from "../../invitation/guest-list.js";
import { type Site, parseSites } from "../../invitation/invitation.js";
import { type Offer, portsOfNode } from "../../invitation/messages.js";
import { type Arrived, Reception } from "../../invitation/reception.js";
import { operatorOf } from "../../operator/mesh/genesis.js";
import { OPERATOR_ROLE } from "../../operator/mesh/operator-folder.js";
import { ADMISSION } from "../../operator/proposals/kinds/admission.js";
import { type CommandContext, action, perform } from "../../terminal/command.js";
import { meshPathOf } from "../mesh/proposer.js";
import { fileOfGuest } from "./founding-steps.js";
import { awaitDepartures, awaitGuests, hostAddresses, invitationLines, waitAsHost } from "./hosting.js";
import { type HostOptions, announce, changeLine, waitingOf, withHostOptions } from "./options.js";

/** An attempt to submit opens the host's account, and asks every validator. */
const SUBMIT_MILLISECONDS = 3_000;

interface InviteOptions extends HostOptions {
  readonly site: string;
  readonly mesh?: string;
}

type Admit = (options: Readonly<Record<string, string>>) => Promise<unknown>;

/** @param mesh registers the commands of `swarmkeep mesh`, which this one uses as its steps */
export function registerInvite(group: Command, mesh: (group: Command) => void): void {
  withHostOptions(
    group
      .command("invite")
      .description(
        "invite a further site to a consortium, and admit it when the operators have approved; repeat the command to continue",
      )
      .requiredOption("--site <host>", "the site, as HOST or NAME=HOST")
      .option("--mesh <file>", "mesh.json; by default that of the data folder"),
  ).action(action<InviteOptions>((context, options) => invite(context, { ...options }, mesh)));
}

async function invite(
  context: CommandContext,
  options: InviteOptions,
  commands: (group: Command) => void,
): Promise<void> {
  const [site, waiting] = [parseSites([options.site])[0] as Site, waitingOf(context, options)];
  const data = resolve([context.dataFolder(OPERATOR_ROLE)].find(hasNode) ?? context.dataFolder("validator"));
  const [own, meshPath] = [await openNodeFolder(data), await meshPathOf(context, options.mesh)];
  const [mesh, { roster }] = [await readMeshFile(meshPath), await chainOf(own)];
  const { listen, endpoint } = await hostAddresses(options, site.host);
  const list = await GuestList.open(data, "admissions");
  try {
    const known = list.guests.find(({ part }) => part.name === site.name);
    const node = allNodes(roster).find(({ name }) => name === site.name);
    const part = { kind: "admission", ...site } as const;
    const isSameGuest = isDeepStrictEqual(known?.part, part) && options.inviteAgain === undefined;
    if (node !== undefined && !(isSameGuest && known?.offer && isSameNode(node, known.offer.node)))
      throw nameTaken(site.name);
    const hasLeft = known?.state === "served" && node === undefined;
    const host = { endpoint: formatEndpoint(endpoint), certificate: own.identity.certificate };
    const invitations = await list.invite([part], host, hasLeft ? [site.name] : options.inviteAgain);
    // A site that is down must not keep its successor out.
    const ports = roster.nodes.flatMap((one) => portsOfNode(one.endpoint));
    const closed = waiting === undefined ? [] : await closedAmong(ports);
    const runningPorts = ports.filter((port) => !closed.includes(port));
    const reception = new Reception({ list, names: [site.name], runningPorts });
    const [state, statement] = [reception.guests[0]?.state, join(data, `admission-${site.name}.json`)];
    // The proposal of an earlier invitation may be that of its thief.
    if (state === "invited") await rm(statement, { force: true });
    const print = (changed: boolean, admitted: boolean, lines: readonly string[]): void =>
      context.print({ changed, admitted, invitations }, [...lines, ...changeLine(changed)].join("\n"));
    const done = [`admitted     ${site.name}; it takes part in the next draw`];
    if (state === "served") return print(list.hasChanged, true, done);
    const lines = invitationLines(invitations, endpoint, options.inviteAgain);
    if (waiting === undefined) return print(list.hasChanged, false, lines);
    await context.passphrase(data);
    const listener = await reception.listen(own, listen);
    try {
      if (state === "invited") {
        announce(context, { invitations }, [...lines, "next         send it to the site, for `validator join`"]);
        await awaitGuests(waiting, reception);
        // The operators confirm the site's keys when they approve. Until then it gets only the chain file.
        await reception.confirm();
      }
      const guest = reception.guests[0] as Arrived;
      // Send the parsed content, not the file: the node could replace that with a link to a secret of the role.
      reception.files.chain = formatChainFile(await chainOf(own));
      const admit: Admit = (given) =>
        perform(context, commands, [
          "admit",
          ...Object.entries({ ...given, mesh: meshPath }).map(([name, value]) => `--${name}=${value}`),
        ]);
      if (!(await isAdmitted(mesh, own, guest.offer))) await propose(context, admit, list, guest, statement);
      await waitAsHost(waiting, reception, () => submit(admit, mesh, own, guest.offer, statement), SUBMIT_MILLISECONDS);
      reception.files.mesh = formatMeshFile(mesh);
      await awaitDepartures(waiting, reception);
      print(true, true, done);
    } finally {
      await listener.close();
    }
  } finally {
    await list.close();
  }
}

function nameTaken(name: string): SwarmkeepError {
  return new SwarmkeepError(`the ledger already has a node of ${name}`, {
    kind: "usage",
    code: "bad-site",
    advice: "Give the new site another name, as NAME=HOST.",
  });
}

async function isInRoster(own: NodeFolder, offer: Offer): Promise<boolean> {
  return (await chainOf(own)).roster.nodes.some((node) => isSameNode(node, offer.node));
}

/** A guest can offer any account, so the operators must have approved both its node and that account under its name. */
async function isAdmitted(mesh: MeshFile, own: NodeFolder, offer: Offer): Promise<boolean> {
  const { operator } = await withLedger(mesh, ({ contracts }) => contracts.registry.validator(offer.account));
  return operator === operatorOf(offer.node.name) && isInRoster(own, offer);
}

/** Writes the proposal. It keeps a current one for the same account, since operators may have approved that. */
async function propose(
  context: CommandContext,
  admit: Admit,
  list: GuestList,
  guest: Arrived,
  statement: string,
): Promise<void> {
  const { account, node } = guest.offer;
  const earlier = existsSync(statement) ? ADMISSION.parse(decodeText(await readLimited(statement))) : undefined;
  const isCurrent =
    earlier?.account === account &&
    isDeepStrictEqual(earlier.joining?.node, node) &&
    earlier.expiry > seconds(systemClock);
  if (!isCurrent) {
    const member = list.file(`member-${node.name}.json`);
    await writeAtomically(member, fileOfGuest(guest));
    await admit({ member, out: statement });
  }
  announce(context, { statement, account, nodeFingerprint: nodeFingerprint(node) }, [
    `proposal     ${statement}; send it to each operator, for \`validator approve --statement FILE\``,
    "             They confirm the account and the node's fingerprint with the site over another channel.",
  ]);
}

/** Returns what the admission waits for; undefined once it is on the ledger. */
async function submit(
  admit: Admit,
  mesh: MeshFile,
  own: NodeFolder,
  offer: Offer,
  statement: string,
): Promise<string | undefined> {
  if (await isAdmitted(mesh, own, offer)) return undefined;
  if (!(await isInRoster(own, offer))) return "for the operators' approvals (swarmkeep validator approve)";
  try {
    await admit({ statement });
    return undefined;
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || (error.kind !== "refused" && error.kind !== "network")) throw error;
    return `for the validators to sign the admission: ${error.message}`;
  }
}
