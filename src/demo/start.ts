/**
 * `swarmkeep start` (and `npm start`): runs a complete mesh on this machine, from the first key to a revoked device.
 */
import type { Command } from "commander";

import { SwarmkeepError } from "../base/runtime/errors.js";
import { shellWord } from "../base/statements/shell.js";
import { type CommandContext, action } from "../terminal/command.js";
import { type Progress, progressOf } from "../terminal/progress.js";
import { keepRenewing } from "../local/renewals.js";
import { createKiosk, tellAttestationStory } from "./attestation-story.js";
import { tellCustodyStory } from "./custody-story.js";
import { createCustomer } from "../local/local-custody.js";
import { tellDeviceStory } from "./device-story.js";
import { startExplorerProcess } from "../local/explorer-process.js";
import { bringFleet, hasValidGrant } from "./fleet-story.js";
import { enrolGateway, startCandidate } from "./gateway-story.js";
import { postJointShards, tellJointStory } from "./joint-story.js";
import { tellRotationStory } from "./rotation-story.js";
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
      "watch a demonstration: seven validators in ./.swarmkeep enrol and revoke sample devices and rotate; each start makes a new mesh. For a mesh of your own, use `swarmkeep up`",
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
    begun: (local) => {
      const took = `Done in ${((performance.now() - began) / 1000).toFixed(0)} s.`;
      progress.say(once ? `\n${took}` : `\n${took} ${commandsToTry(local)}`);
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
  // Postpone committee rotation for now. A handover every 20 s takes most of two cores, and would make the other steps
  // several times as long.
  holdEpoch(running, true);
  const local = await bringUp(workspace, running, progress, {
    parameters: ROTATING,
    customers: [await createCustomer(workspace)],
    afterStart: () => startExplorerProcess(workspace, running, progress),
  });
  const kiosk = createKiosk(workspace, running);
  const [fleet] = await together(bringFleet(local, progress), provideIssuer(local, progress));
  await enrolGateway(local, fleet, progress);
  // The version becomes final during the next steps.
  const joint = await postJointShards(local, fleet, progress);
  const [, gateway] = await together(tellDeviceStory(local, fleet, progress), startCandidate(local, progress));
  if (joint !== undefined) await tellJointStory(local, joint, progress);
  const { fleetId } = fleet.lamp.agent.provisioning.enrolment;
  if (await hasValidGrant(local, fleetId, "Shards", progress)) await tellShardStory(local, fleet, progress);
  // A mesh founded by an older version has no attestation log, which stores the fleets' appraisal policies. Skip the
  // attestation demo there.
  const isLogged = local.mesh.attestationLog !== undefined;
  await together(
    isLogged ? tellAttestationStory(local, fleet, kiosk, progress) : undefined,
    tellCustodyStory(local, progress),
  );
  holdEpoch(running, false);
  await tellRotationStory(local, fleet, gateway, progress);
  // Releases the folders for the commands that are printed next.
  await closeAll(running);
  return local;
}

function sayWhatBecameOfTheLast({ setAside, continues }: Workspace, progress: Progress, fresh: boolean): void {
  if (continues) progress.say("Continuing the mesh of the last start.\n");
  if (setAside === undefined) return;
  const why = fresh
    ? "Creating a new mesh as requested"
    : "The chain of the last start is gone, so a new mesh is created";
  progress.say(`${why}; the old data is in ${setAside}.\n`);
}

function commandsToTry({ workspace, running }: LocalMesh): string {
  const { folder, passphraseFile } = workspace;
  const program = programWords();
  const command = (role: string, ...words: string[]): string =>
    `  ${program} ${words.join(" ")} --data ${shellWord(folder.file(role))} --passphrase-file ${shellWord(passphraseFile)}`;
  return [
    `The mesh runs until Ctrl-C. Explorer for a browser: ${running.explorer?.url}`,
    "",
    "In another terminal:",
    "",
    command("operator", "mesh", "status"),
    command("operator", "mesh", "issuer", "show"),
    command("operator", "committee", "explain", "--epoch", "2"),
    command("operator", "beacon", "verify"),
    command("devices/lamp", "device", "renew"),
    command("devices/meter", "device", "show"),
    command("devices/gateway", "device", "reconstruct"),
    command("devices/lamp", "device", "reconstruct"),
    command("registrar", "shards", "check", "--fleet", "1"),
    command("registrar", "revoke", "--device", "9"),
    command("customer", "keys", "show", "deploy"),
    `  curl --cacert ${shellWord(folder.file("operator", "root.pem"))} https://${String(running.validators[0]?.ready["est"])}/.well-known/est/cacerts`,
    command("registrar", "fleet", "provision", "second", "--identity-keys", "10", "--scope", "geo:u33"),
    command("registrar", "fleet", "register", "second"),
  ].join("\n");
}
