/** The registrar of the local mesh, with a grant that is given again each year. */
import { ZeroAddress } from "ethers";

import { RELEASES } from "../base/ledger/release.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { visibleText } from "../base/statements/text.js";
import { type KeyEvent, keepKeys, textOf, uncheckedEvent } from "../ca/client/registrar/channel-keys/service.js";
import { grantsAndFleets, takeFleet } from "../ca/client/registrar/grants.js";
import {
  type RegistrarFolder,
  createRegistrarFolder,
  openRegistrarFolder,
  openSharedRegistrar,
} from "../ca/client/registrar/registrar-folder.js";
import type { Progress } from "../cli/shared/progress.js";
import { fundFromNode } from "../committee/client/dev-account.js";
import { type MeshLedger, blockTime, withSender } from "../committee/client/ledger.js";
import { createMaster } from "../shards/client/registrar/shard-master.js";
import { BUDGET, type GrantPlan, planGrant } from "./grant-plan.js";
import { giveLocalGrant } from "./local-grant.js";
import type { LocalMesh } from "./local-mesh.js";

const ETHER = 10n ** 18n;
const YEAR = 365 * 86_400;

/** Returns the registrar's data folder, which the session closes. */
export async function grantRegistrar(
  local: LocalMesh,
  scopes: readonly string[],
  progress: Progress,
): Promise<RegistrarFolder> {
  const { workspace, mesh, running } = local;
  return progress.step("grant", async () => {
    const path = workspace.folder.file("registrar");
    const exists = await hasDataFolder(path);
    const registrar = exists
      ? await openRegistrarFolder(path, workspace.passphrase)
      : await createRegistrarFolder(path, workspace.passphrase, mesh, LIGHT_KDF);
    running.closers.push(() => registrar.close());
    if (!exists) await createMaster(registrar);
    return { detail: await provideGrant(local, registrar, scopes, !exists), value: registrar };
  });
}

/** Does the work of `fleet run` until the mesh stops, without the folder's lock. */
export async function keepChannelKeys({ workspace, running }: LocalMesh, progress: Progress): Promise<void> {
  const [path, { passphrase }] = [workspace.folder.file("registrar"), workspace];
  const onEvent = (event: KeyEvent): void => progress.say(`Registrar: ${visibleText(textOf(event))}`);
  try {
    if (!(await hasDataFolder(path))) return;
    const registrar = await openSharedRegistrar(path, passphrase);
    await keepKeys(registrar, { passphrases: [passphrase], onEvent }, running.stop.signal).finally(() =>
      registrar.close(),
    );
  } catch (error) {
    onEvent(uncheckedEvent(error));
  }
}

/** @returns the detail of the step */
async function provideGrant(
  local: LocalMesh,
  registrar: RegistrarFolder,
  scopes: readonly string[],
  isNew: boolean,
): Promise<string> {
  const { ledger } = local;
  const { address } = registrar;
  const plan = async (): Promise<GrantPlan> => {
    const { grants } = await grantsAndFleets(ledger);
    return planGrant([...grants.values()], { address, scopes, isNew }, await blockTime(ledger.endpoint));
  };
  const give = async (): Promise<void> => {
    await fundFromNode(ledger.endpoint, [address], ETHER);
    await giveLocalGrant(local, { registrar: address, scopes, ...BUDGET }, YEAR);
  };
  const { action, expired } = await plan();
  if (action === "withheld") return "none is given, since a grant was cancelled; `swarmkeep mesh grant` gives one";
  if (expired.length === 0) {
    if (action === "none") return "as before";
    await give();
    return `the committee permits a registrar to register a million devices within ${scopes.join(", ")}`;
  }

  const done: string[] = [];
  try {
    if (action === "give") {
      await give();
      done.push(`grant ${expired.at(-1)} has expired; the committee gives another one for a year`);
    }
    const moved = await moveFleets(ledger, registrar, await plan());
    if (moved > 0) done.push(`fleets put under the new grant: ${moved}`);
  } catch (error) {
    // The remedy needs a running mesh, as does a migration that was interrupted.
    if (!(error instanceof SwarmkeepError)) throw error;
    done.push(`the renewal is incomplete: ${error.message} (${error.code}); the next start tries again`);
  }
  return done.join("; ") || "as before";
}

/** Puts the fleets of expired grants under the valid one, if the contracts can. @returns their number */
async function moveFleets(
  ledger: MeshLedger,
  { wallet }: RegistrarFolder,
  { expired, valid }: GrantPlan,
): Promise<number> {
  if (valid === undefined || !RELEASES[await ledger.release()].hasRemedies) return 0;
  let moved = 0;
  for (const { fleetId, grantId } of (await grantsAndFleets(ledger)).fleets.values()) {
    // A move would withdraw the offer to another registrar.
    if (!expired.includes(grantId) || (await ledger.contracts.fleets.offerOf(fleetId)) !== ZeroAddress) continue;
    await withSender(ledger.endpoint, wallet, (sender) => takeFleet(ledger, sender, fleetId, valid));
    moved += 1;
  }
  return moved;
}
