/** The P-256 issuer and the roots' CRLs of a local mesh, which has both roots at hand and so renews them by itself. */
import { seconds, systemClock } from "../base/runtime/clock.js";
import { IssuerOperator } from "../ca/client/issuer/issuer-operator.js";
import { writePublicFiles } from "../ca/client/issuer/issuer-report.js";
import { operatedMesh } from "../ca/client/issuer/operated-mesh.js";
import { renewFirstRootCrl } from "../ca/client/issuer/root-lists.js";
import type { Progress } from "../cli/shared/progress.js";
import { type MeshLedger, withLedger } from "../committee/client/ledger.js";
import { type OperatorFolder, openOperatorFolder } from "../committee/client/mesh/operator-folder.js";
import { type LocalMesh, patiently, together } from "./local-mesh.js";
import type { Workspace } from "./workspace.js";

/** Short, since a re-key ends the issuer, and a laptop's timers stand still while it sleeps. */
const LOOK_MILLISECONDS = 600_000;

/** Folder with the roots and their CRLs. */
export function publicFolder({ folder }: Workspace): string {
  return folder.file("roots");
}

/** Adds the issuer or renews what is due, and writes the public files. */
async function renewAll({ workspace, running }: LocalMesh, keeper: OperatorFolder, ledger: MeshLedger) {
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
  await progress.step("P-256 issuer", async () => {
    const { isChanged, quorum } = await patiently(() => renewAll(local, local.operator, local.ledger));
    const how = isChanged ? "generated jointly, under a second root" : "as before";
    const detail = `experimental; ${how}; ${quorum.t} sign, but ${quorum.f + 1} could compute the key`;
    return { detail, value: undefined };
  });
}

/** Renews until the mesh stops. The operator's folder is open only meanwhile, so that commands can use it. */
export async function keepIssuer(local: LocalMesh, progress: Progress, clock = systemClock): Promise<void> {
  const { workspace, mesh, running } = local;
  const { signal } = running.stop;
  let reported: string | undefined;
  while (!signal.aborted) {
    try {
      await clock.sleep(LOOK_MILLISECONDS, signal);
      const operator = await openOperatorFolder(workspace.folder.file("operator"), workspace.passphrase);
      const { isChanged } = await withLedger(mesh, (ledger) => renewAll(local, operator, ledger)).finally(() =>
        operator.close(),
      );
      if (isChanged) progress.say("\nThe P-256 issuer was renewed.");
      reported = undefined;
    } catch (error) {
      const problem = error instanceof Error ? error.message : String(error);
      if (!signal.aborted && problem !== reported) progress.say(`\nThe P-256 issuer was not checked: ${problem}`);
      reported = problem;
    }
  }
}
