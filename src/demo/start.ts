/**
 * `swarmkeep start` (and `npm start`): runs a complete mesh on this machine, and shows its five parts in turn.
 */
import type { Command } from "commander";

import { SwarmkeepError } from "../base/runtime/errors.js";
import { shellWord } from "../base/statements/shell.js";
import { type CommandContext, action } from "../terminal/command.js";
import { type Progress, progressOf } from "../terminal/progress.js";
import { keepRenewing } from "../local/renewals.js";
import { createKiosk, kioskRecord, tellAttestationStory } from "./attestation-story.js";
import { openChapter, sayHeading, sayPage } from "./chapters.js";
import { tellCustodyStory } from "./custody-story.js";
import { createCustomer } from "../local/local-custody.js";
import { tellDeviceStory } from "./device-story.js";
import { linkTo } from "../local/explorer-links.js";
import { explorerAddress, startExplorerProcess } from "../local/explorer-process.js";
import { type Fleet, bringFleet, grantScope } from "./fleet-story.js";
import { enrolGateway, prepareCandidate, startCandidate } from "./gateway-story.js";
import { tellHealth } from "./health-story.js";
import { tellJointStory } from "./joint-story.js";
import { writeLabels } from "./names.js";
import { tellRotationStory } from "./rotation-story.js";
import { tellSealingStory } from "./sealing-story.js";
import { tellShardStory } from "./shard-story.js";
import { provideIssuer } from "../local/local-issuer.js";
import { type LocalMesh, ROTATING, type Running, bringUp, holdEpoch, together } from "../local/local-mesh.js";
import { programWords } from "../local/program-words.js";
import { closeAll, runSession } from "../local/session.js";
import { type Workspace, openWorkspace } from "../local/workspace.js";

/** The smallest committee that tolerates two faulty members. */
const VALIDATORS = 7;
const FOLDER = ".swarmkeep";

interface StartOptions {
  readonly once?: boolean;
  readonly persist?: boolean;
  readonly fresh?: boolean;
}

export function register(group: Command): void {
  group
    .description(
      "watch a demonstration: seven validators in ./.swarmkeep show certificates, key shards, sealing, custody and attestation; each start makes a new mesh. For a mesh of your own, use `swarmkeep up`",
    )
    .option("--once", "exit with code 0 after the demonstration")
    .option("--persist", "keep the chain, so that the next start continues this mesh")
    .option("--fresh", "create a new mesh; earlier data is moved aside, not deleted")
    .action(action(start));
}

async function start(context: CommandContext, options: StartOptions): Promise<void> {
  const progress = progressOf(context.globals);
  const path = context.globals.data ?? process.env["SWARMKEEP_DATA"] ?? FOLDER;
  const { once = false, persist = false, fresh = false } = options;
  const workspace = await openWorkspace(path, { role: "local-mesh", persist, fresh, validators: VALIDATORS });
  const began = performance.now();
  progress.say(`Swarmkeep: a mesh of ${VALIDATORS} validators on this machine, in ${workspace.folder.path}\n`);
  sayWhatBecameOfTheLast(workspace, progress, fresh);
  const isDone = await runSession({
    workspace,
    progress,
    once,
    begin: (running) => tell(workspace, running, progress),
    begun: async (local) => {
      const took = `Done in ${((performance.now() - began) / 1000).toFixed(0)} s.`;
      progress.say(once ? `\n${took}` : `\n${took} ${await commandsToTry(local)}`);
      if (!once) void keepRenewing(local, progress);
    },
  });
  if (once && !isDone) throw stoppedEarly(workspace);
}

/** With `--once`, exit code 0 means that the demonstration was complete, so an interruption is an error. */
function stoppedEarly({ persist }: Workspace): SwarmkeepError {
  return new SwarmkeepError("the demonstration was stopped before it was complete", {
    kind: "environment",
    code: "interrupted",
    advice: `Run the command again until it exits; the next start ${persist ? "with --persist continues this mesh" : "creates a new mesh"}.`,
  });
}

async function tell(workspace: Workspace, running: Running, progress: Progress): Promise<LocalMesh> {
  // The committee rotates only where that is shown. A handover every 20 s takes most of two cores, and would make the
  // other steps several times as long.
  holdEpoch(running, true);
  const local = await bringUp(workspace, running, progress, {
    parameters: ROTATING,
    customers: [await createCustomer(workspace)],
    afterStart: async () => openChapter(progress, "A swarm that is its own CA"),
  });
  const kiosk = createKiosk(workspace, running);
  const [{ fleet, gateway }] = await together(enrolDevices(local, progress), provideIssuer(local, progress));
  await together(tellDeviceStory(local, fleet, progress), startCandidate(local, progress));
  sayPage(progress, running, await tellRotationStory(local, fleet, gateway, progress));

  openChapter(progress, "Key shards");
  const joint = await tellJointStory(local, fleet, progress);
  const rebuilt = await tellShardStory(local, fleet, progress);
  const sharded = rebuilt ?? joint;
  sayPage(
    progress,
    running,
    sharded && { shows: "The shard map and its versions", path: `/shards/${sharded.fleetId}/0` },
  );

  openChapter(progress, "Sealing");
  sayPage(progress, running, await tellSealingStory(rebuilt, joint, progress));

  openChapter(progress, "Custody");
  sayPage(progress, running, await tellCustodyStory(local, progress));

  openChapter(progress, "Attestation");
  sayPage(progress, running, await tellAttestationStory(local, fleet, kiosk, progress));

  sayHeading(progress, `From here on, a new committee is drawn whenever one has served ${ROTATING.epochSeconds} s\n`);
  await tellHealth(local, progress);
  // Releases the folders for the commands that are printed next.
  await closeAll(running);
  return local;
}

/** Enrols the devices, and meanwhile starts the explorer with their names. Also returns the gateway's account. */
async function enrolDevices(local: LocalMesh, progress: Progress): Promise<{ fleet: Fleet; gateway: string }> {
  const { workspace, running } = local;
  const [registrar, gateway] = await together(grantScope(local, progress), prepareCandidate(local));
  const labelsFile = await writeLabels(local, registrar, gateway);
  const explore = async (): Promise<void> => {
    await startExplorerProcess(workspace, running, progress, { registrarData: registrar.folder.path, labelsFile });
    progress.say(`  → ${"watch it".padEnd(12)} ${overviewLink(running)}`);
  };
  const [fleet] = await together(bringFleet(local, registrar, progress), explore());
  await enrolGateway(local, fleet, progress);
  return { fleet, gateway };
}

/** The access key in the link makes the explorer show the devices' names and states. */
function overviewLink(running: Running): string {
  return linkTo(explorerAddress(running), "/");
}

function sayWhatBecameOfTheLast({ setAside, continues }: Workspace, progress: Progress, fresh: boolean): void {
  if (continues) progress.say("Continuing the mesh of the last start.\n");
  if (setAside === undefined) return;
  const why = fresh
    ? "Creating a new mesh as requested"
    : "The chain of the last start is gone, so a new mesh is created";
  progress.say(`${why}; the old data is in ${setAside}.\n`);
}

async function commandsToTry(local: LocalMesh): Promise<string> {
  const { workspace, running, mesh } = local;
  const { folder, passphraseFile } = workspace;
  const program = programWords();
  const file = (...parts: [string, ...string[]]): string => shellWord(folder.file(...parts));
  const command = (role: string, ...words: string[]): string =>
    `  ${program} ${words.join(" ")} --data ${file(role)} --passphrase-file ${shellWord(passphraseFile)}`;
  return [
    "The mesh runs until Ctrl-C. See the swarm in a browser:",
    "",
    `  ${overviewLink(running)}`,
    "",
    "In another terminal, one command for each part:",
    "",
    command("operator", "mesh", "status"),
    command("devices/lamp", "device", "reconstruct"),
    command("devices/lamp", "device", "seal", file("operator", "mesh.json"), "--out", file("mesh.sealed")),
    command("customer", "keys", "custodians", "deploy"),
    ...(mesh.attestationLog === undefined
      ? []
      : [command("devices/kiosk", "attest", "verify", ...(await kioskRecord(local)).map(shellWord))]),
    "",
    "More to try:",
    "",
    command("devices/lamp", "device", "open", file("mesh.sealed"), "--out", "-"),
    command("customer", "keys", "show", "deploy"),
    command("registrar", "revoke", "--device", "sensor-9"),
    command("operator", "mesh", "issuer", "show"),
    command("operator", "committee", "explain", "--epoch", "2"),
    command("operator", "beacon", "verify"),
    command("devices/lamp", "device", "renew"),
    command("devices/meter", "device", "show"),
    command("devices/gateway", "device", "reconstruct"),
    command("registrar", "shards", "check", "--fleet", "1"),
    `  curl --cacert ${file("operator", "root.pem")} https://${String(running.validators[0]?.ready["est"])}/.well-known/est/cacerts`,
    command("registrar", "fleet", "provision", "second", "--identity-keys", "10", "--scope", "geo:u33"),
    command("registrar", "fleet", "register", "second"),
  ].join("\n");
}
