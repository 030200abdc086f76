/** `swarmkeep validator join` and `swarmkeep fleet join`: a guest's part in a founding by invitation. */
import { join, resolve } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { type Endpoint, parseEndpoint } from "../../base/net/endpoint.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { decodeText, quotedText } from "../../base/statements/text.js";
import { type NodeOptions, hasNode, openNodeFolder } from "../../chain/node-folder.js";
import { expectEngines } from "../../chain/node/supervisor.js";
import { nodeFingerprint } from "../../chain/roster.js";
import { type MeshLedger, VALIDATOR_STATES, withLedger } from "../../committee/client/ledger.js";
import {
  MESH_FILE,
  checkedChain,
  claimFolder,
  markAsJoined,
  stageOf,
  storeChain,
  storeMesh,
} from "../../invitation/guest-folder.js";
import { type Invitation, type Part, MAXIMUM_INVITATION_BYTES, parseInvitation } from "../../invitation/invitation.js";
import { type Offer, fingerprintOfOffer, portsOfNode } from "../../invitation/messages.js";
import { Visitor, holdPorts } from "../../invitation/visitor.js";
import type { Waiting } from "../../invitation/waiting.js";
import { isTransientLedgerError } from "../../ledger/errors.js";
import { meshStatus } from "../../operator/mesh/mesh-status.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { type KeystoreOptions, fastKeystore } from "../shared/options.js";
import { type WaitOptions, announce, changeLine, waitingOf, withNodeOptions, withWaitOptions } from "./options.js";

const STATUS_MILLISECONDS = 3_000;

export interface JoinOptions extends WaitOptions, NodeOptions, KeystoreOptions {
  readonly invitationFile: string;
}

/** What differs between a site and a registrar. */
export interface GuestRole<Options> {
  readonly role: "validator" | "registrar";
  /** Creates the keys, or applies the options to those of an earlier run. */
  prepare(context: CommandContext, options: Options, invitation: Invitation, data: string): Promise<void>;
  /** Returns the account, and a validator's listening address; undefined before `prepare` has ended once. */
  read(data: string): Promise<{ readonly account: string; readonly listen?: Endpoint } | undefined>;
}

export function withJoinOptions<Options extends JoinOptions>(command: Command, guest: GuestRole<Options>): void {
  command.requiredOption(
    "--invitation-file <file>",
    "the invitation from `mesh create` or `mesh invite`; - is the standard input",
  );
  withWaitOptions(withNodeOptions(command), "create the keys, and print their fingerprint")
    .addOption(fastKeystore())
    .action(action<Options>((context, options) => joinAs(context, options, guest)));
}

/** @throws SwarmkeepError `bad-invitation` */
async function readInvitation(path: string, role: GuestRole<never>["role"]): Promise<Invitation> {
  const invitation = parseInvitation(
    decodeText(await readInput(path, MAXIMUM_INVITATION_BYTES)),
    path === "-" ? "the standard input" : path,
  );
  const isForRegistrar = invitation.part.kind === "registrar";
  if (isForRegistrar === (role === "registrar")) return invitation;
  throw new SwarmkeepError(
    `this invitation is for ${isForRegistrar ? "the registrar" : `the site ${invitation.part.name}`}`,
    {
      kind: "usage",
      code: "bad-invitation",
      advice: `Give it to \`swarmkeep ${isForRegistrar ? "fleet" : "validator"} join\` on that machine.`,
    },
  );
}

async function joinAs<Options extends JoinOptions>(
  context: CommandContext,
  options: Options,
  guest: GuestRole<Options>,
): Promise<void> {
  const [invitation, waiting] = [await readInvitation(options.invitationFile, guest.role), waitingOf(context, options)];
  const [{ part }, data] = [invitation, resolve(context.dataFolder(guest.role))];
  await expectEngines();
  const isOpen = stageOf(data) === "none";
  if (isOpen) await context.passphrase(data);
  const { isNew, isJoined } = await claimFolder(data, guest.role, invitation);
  const read = async () => {
    const own = await guest.read(data);
    const node = own && hasNode(data) ? await openNodeFolder(data) : undefined;
    const offer = own &&
      node && { account: own.account, node: { name: part.name, ...node.identity }, port: own.listen?.port };
    return (
      own && node && offer && { node, offer, listen: own.listen, summary: JSON.stringify([offer, own, node.settings]) }
    );
  };
  const before = await read();
  // With a chain file the offer is fixed, and daemons may have locked the folder.
  if (isOpen) await guest.prepare(context, options, invitation, data);
  const { node, offer, listen, summary } = (await read()) as NonNullable<typeof before>;
  const [identity, lines] = describeOffer(offer, part);
  if (!isJoined && waiting === undefined) {
    const changed = isNew || summary !== before?.summary;
    return context.print({ changed, joined: false, ...identity }, [...lines, ...changeLine(changed)].join("\n"));
  }
  if (!isJoined && waiting !== undefined) {
    announce(context, identity, lines);
    const visitor = new Visitor(invitation, node, offer);
    const holders: (() => Promise<void>)[] = [];
    const hold = async (addresses: readonly Endpoint[]) =>
      holders[holders.push(await holdPorts(addresses)) - 1] as () => Promise<void>;
    try {
      if (stageOf(data) !== "mesh") {
        const freeValidator = await hold(listen === undefined ? [] : [listen]);
        if (isOpen) {
          const freeNode = await hold(portsOfNode(node.settings.listen).map(parseEndpoint));
          const chain = checkedChain(await fetchFile(waiting, visitor, "none"), part, offer.node);
          // A service manager may start the daemon as soon as its file exists.
          await freeNode();
          await storeChain(data, chain);
          const names = chain.roster.nodes.map(({ name }) => name);
          announce(context, { nodes: names }, [`nodes        ${names.map(quotedText).join(", ")}`]);
        }
        const text = await fetchFile(waiting, visitor, "chain");
        await freeValidator();
        await storeMesh(data, text, node);
      }
      await awaitService(waiting, visitor, await readMeshFile(join(data, MESH_FILE)), offer);
      await markAsJoined(data, invitation);
    } finally {
      visitor.close();
      for (const free of holders) await free();
    }
  }
  const meshFile = join(data, MESH_FILE);
  const { meshId, rootFingerprint } = await readMeshFile(meshFile);
  context.print(
    { changed: !isJoined, joined: true, ...identity, meshId, rootFingerprint, meshFile },
    [
      `mesh         ${toHex0x(meshId)}`,
      `root CA      SHA-256 ${bytesToHex(rootFingerprint)}`,
      ...changeLine(!isJoined),
    ].join("\n"),
  );
}

/** Returns what the guest reads out: to the founder one value, and to operators the two that `validator approve` shows. */
function describeOffer(offer: Offer, { kind }: Part): [Record<string, string>, string[]] {
  const { account } = offer;
  if (kind !== "admission") {
    const fingerprint = fingerprintOfOffer(offer);
    return [
      { account, fingerprint },
      [`fingerprint  ${fingerprint}`, "             Tell it to the founder over another channel."],
    ];
  }
  const ofNode = nodeFingerprint(offer.node);
  return [
    { account, nodeFingerprint: ofNode },
    [
      `account      ${account}`,
      `node         ${ofNode}`,
      "             Tell both to each operator over another channel.",
    ],
  ];
}

async function fetchFile(waiting: Waiting, visitor: Visitor, stage: "none" | "chain"): Promise<string> {
  let file = "";
  await waiting.until(async () => {
    const outcome = await visitor.ask(stage);
    file = outcome.file ?? "";
    return outcome.waiting;
  });
  return file;
}

async function missingForService(ledger: MeshLedger, { account, port }: Offer): Promise<string | undefined> {
  const { registry, groupKeys, anchor } = ledger.contracts;
  const [isSite, ownValidator] = [port !== undefined, "for this site's validator (swarmkeep validator run)"];
  // The ledger is asked first, since a status keeps all validators busy.
  if (isSite && VALIDATOR_STATES[Number((await registry.validator(account)).state)] !== "active") return ownValidator;
  const { generation } = await groupKeys.office();
  if (generation === 0n) return "for all validators to start, and to generate the group keys";
  if (BigInt(await anchor.certificateHash(generation)) === 0n) return "for the founder to certify the group keys";
  const { signing, members } = await meshStatus(ledger);
  if (isSite && !members.some((one) => one.account === account && one.answers === true)) return ownValidator;
  return signing.canSign ? undefined : "for a quorum of the validators to sign";
}

/** Waits until the mesh signs, and a site's own validator is registered and answers. */
function awaitService(waiting: Waiting, visitor: Visitor, mesh: MeshFile, offer: Offer): Promise<void> {
  let hasLeft = false;
  return waiting.until(async () => {
    hasLeft ||= await visitor.takeLeave();
    try {
      return await withLedger(mesh, (ledger) => missingForService(ledger, offer));
    } catch (error) {
      // A node that is still fetching blocks does not have the contracts yet.
      if (isTransientLedgerError(error) || (error instanceof SwarmkeepError && error.code === "no-mesh"))
        return "for this machine's ledger node (swarmkeep chain run)";
      throw error;
    }
  }, STATUS_MILLISECONDS);
}
