/** The registrar of the local mesh, and its grant. */
import { ZeroAddress } from "ethers";

import { RELEASES } from "../ledger/release.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { visibleText } from "../base/statements/text.js";
import { type KeyEvent, ROUND_SECONDS, keepKeys, textOf, uncheckedEvent } from "../fleet/channel-keys/service.js";
import { grantsAndFleets, takeFleet } from "../fleet/grants.js";
import { type RegistrarFolder, createRegistrarFolder, openRegistrarFolder } from "../fleet/registrar-folder.js";
import { openRegistrar } from "../registrar/session.js";
import { Upkeep, upkeepText } from "../registrar/upkeep.js";
import type { Progress } from "../terminal/progress.js";
import { fundFromNode } from "../committee/client/dev-account.js";
import { type MeshLedger, blockTime, withSender } from "../committee/client/ledger.js";
import { createMaster } from "../shards/client/registrar/shard-master.js";
import { BUDGET, type GrantPlan, planGrant } from "./grant-plan.js";
import { giveLocalGrant } from "./local-grant.js";
import type { LocalMesh } from "./local-mesh.js";

const ETHER = 10n ** 18n;

/** Creates the registrar's data folder if necessary. @returns whether it is new */
export async function provideRegistrar({ workspace, mesh }: Pick<LocalMesh, "workspace" | "mesh">): Promise<boolean> {
  const path = workspace.folder.file("registrar");
  if (await hasDataFolder(path)) return false;
  const registrar = await createRegistrarFolder(path, workspace.passphrase, mesh, LIGHT_KDF);
  await createMaster(registrar).finally(() => registrar.close());
  return true;
}

/**
 * Creates the registrar and its grant if necessary. Returns its open data folder, which is closed with the session.
 * @param wasCreated whether this start has already created the registrar
 */
export async function grantRegistrar(
  local: LocalMesh,
  scopes: readonly string[],
  progress: Progress,
  wasCreated = false,
): Promise<RegistrarFolder> {
  const { workspace, running } = local;
  return progress.step("grant", async () => {
    const isNew = wasCreated || (await provideRegistrar(local));
    const registrar = await openRegistrarFolder(workspace.folder.file("registrar"), workspace.passphrase);
    running.closers.push(() => registrar.close());
    if (local.obstacle !== undefined) return { detail: "not checked yet", value: registrar };
    return { detail: (await provideGrant(local, registrar, scopes, isNew)) ?? "as before", value: registrar };
  });
}

/**
 * Sends channel keys, tightens fleets and erases delivered keys until the mesh stops, as `fleet run` does. Holds the
 * registrar folder's lock only while it erases.
 */
export async function runRegistrar({ workspace, running }: LocalMesh, progress: Progress): Promise<void> {
  const [path, { passphrase }] = [workspace.folder.file("registrar"), workspace];
  const say = (text: string): void => progress.say(`Registrar: ${visibleText(text)}`);
  const onEvent = (event: KeyEvent): void => say(textOf(event));
  try {
    if (!(await hasDataFolder(path))) return;
    const [session, ended] = [await openRegistrar(path, passphrase), new AbortController()];
    const signal = AbortSignal.any([running.stop.signal, ended.signal]);
    const upkeep = new Upkeep(session, (event) => say(upkeepText(event))).run(ROUND_SECONDS, signal);
    await keepKeys(session.registrar, { passphrases: [passphrase], onEvent }, signal).finally(async () => {
      ended.abort();
      await upkeep;
      await session.close();
    });
  } catch (error) {
    onEvent(uncheckedEvent(error));
  }
}

/** Gives the default grant, also in place of one that has a date. @returns a description, unless nothing was due */
export async function provideGrant(
  local: LocalMesh,
  registrar: RegistrarFolder,
  scopes: readonly string[],
  isNew: boolean,
): Promise<string | undefined> {
  const { ledger } = local;
  const { address } = registrar;
  const now = await blockTime(ledger.endpoint);
  const plan = async (): Promise<GrantPlan> => {
    const { grants } = await grantsAndFleets(ledger);
    return planGrant([...grants.values()], { address, scopes, isNew }, now);
  };
  const give = async (): Promise<void> => {
    await fundFromNode(ledger.endpoint, [address], ETHER);
    await giveLocalGrant(local, { registrar: address, scopes, ...BUDGET });
  };
  const { action, dated } = await plan();
  if (action === "withheld") return "none is given, since a grant was cancelled; `swarmkeep mesh grant` gives one";
  if (dated.length === 0) {
    if (action === "none") return undefined;
    await give();
    return `the committee permits a registrar to register a million devices within ${scopes.join(", ")}`;
  }

  const done: string[] = [];
  try {
    if (action === "give") {
      await give();
      done.push(`the committee replaces grant ${dated.at(-1)} by one that lasts as long as the root`);
    }
    const moved = await moveFleets(ledger, registrar, await plan());
    if (moved > 0) done.push(`fleets put under the new grant: ${moved}`);
  } catch (error) {
    // Report the error and continue: fixing it, or completing an interrupted migration, requires a running mesh.
    if (!(error instanceof SwarmkeepError)) throw error;
    done.push(`the renewal is incomplete: ${error.message} (${error.code}); it is tried again in ten minutes`);
  }
  return done.join("; ") || undefined;
}

/**
 * Transfers the fleets of grants with a date to the lasting grant, if the contracts' release supports that.
 * @returns their number
 */
async function moveFleets(
  ledger: MeshLedger,
  registrar: RegistrarFolder,
  { dated, lasting }: GrantPlan,
): Promise<number> {
  if (lasting === undefined || !RELEASES[await ledger.release()].hasRemedies) return 0;
  let moved = 0;
  for (const { fleetId, grantId } of (await grantsAndFleets(ledger)).fleets.values()) {
    // Skip a fleet that is offered to another registrar, because changing its grant would withdraw the offer.
    if (!dated.includes(grantId) || (await ledger.contracts.fleets.offerOf(fleetId)) !== ZeroAddress) continue;
    await withSender(ledger.endpoint, registrar, (sender) => takeFleet(ledger, sender, fleetId, lasting));
    moved += 1;
  }
  return moved;
}
