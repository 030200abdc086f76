/**
 * Renews the P-256 issuer and the CRLs of both root CAs in a local mesh. No person is needed, because both root keys
 * are on this machine.
 */
import { seconds, systemClock } from "../base/runtime/clock.js";
import { IssuerOperator } from "../operator/issuer/issuer-operator.js";
import { writePublicFiles } from "../operator/issuer/issuer-report.js";
import { operatedMesh } from "../operator/issuer/operated-mesh.js";
import { renewFirstRootCrl } from "../operator/issuer/root-lists.js";
import type { Progress } from "../terminal/progress.js";
import { type LocalMesh, patiently, together } from "./local-mesh.js";
import { obstacleOfRefusal } from "./obstacle.js";
import type { Workspace } from "./workspace.js";

/** Folder with the roots and their CRLs. */
export function publicFolder({ folder }: Workspace): string {
  return folder.file("roots");
}

/** Adds the issuer or renews what is due, and writes the public files. */
export async function renewIssuer({ workspace, running, operator: keeper, ledger }: LocalMesh) {
  const mesh = await operatedMesh(ledger);
  const now = (): number => seconds(systemClock);
  const [change, { list }] = await together(
    new IssuerOperator({ keeper, mesh, now, signal: running.stop.signal }).add(),
    renewFirstRootCrl({ keeper, mesh, now: now(), ifDue: true }),
  );
  await writePublicFiles(publicFolder(workspace), mesh, { chain: change.chain, firstRootCrl: list });
  return { ...change, quorum: mesh.quorum };
}

export async function provideIssuer(local: LocalMesh, progress: Progress): Promise<void> {
  if (local.obstacle !== undefined) return;
  await progress.step("P-256 issuer", async () => {
    const renewed = await patiently(() => renewIssuer(local)).catch(obstacleOfRefusal);
    if (typeof renewed === "string") return { detail: `warning: not renewed: ${renewed}`, value: undefined };
    const { isChanged, quorum } = renewed;
    const how = isChanged ? "generated jointly, under a second root" : "as before";
    const detail = `experimental; ${how}; ${quorum.t} sign, but ${quorum.f + 1} could compute the key`;
    return { detail, value: undefined };
  });
}
