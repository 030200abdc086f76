/** Enables anonymous credentials in a mesh, by deploying their contract. */
import { AnonymousCredentials__factory } from "../../../../typechain-types/factories/AnonymousCredentials__factory.js";
import { writeMeshFile } from "../../../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { expectNoFalseSuccessor } from "../../../committee/client/older-contracts.js";
import { withLedger, withSender } from "../../../committee/client/ledger.js";
import type { OperatorFolder } from "../../../operator/mesh/operator-folder.js";

/**
 * Default validity period of anonymous credentials. A machine gets a credential only if its attestation record lasts
 * until the period ends. This is a third of a record's minimum lifetime, so a new record also covers the next period,
 * even if it dates from the oldest acceptable revocation head.
 */
export const DEFAULT_PERIOD_SECONDS = 1_200;

/**
 * Deploys the contract unless the mesh has one, and adds its address to the operator's mesh file.
 * @throws SwarmkeepError `period-fixed` if the existing contract has another period than the given one
 */
export async function enableAnonymousCredentials(
  operator: OperatorFolder,
  periodSeconds?: number,
): Promise<{ readonly address: string; readonly periodSeconds: number }> {
  const mesh = await operator.meshFile();
  return withLedger(mesh, async (ledger) => {
    const { endpoint } = ledger;
    const existing = mesh.anonymousCredentials;
    if (existing !== undefined) {
      const found = Number(
        (await AnonymousCredentials__factory.connect(existing, endpoint.provider).newest()).periodSeconds,
      );
      if ((periodSeconds ?? found) === found) return { address: existing, periodSeconds: found };
      throw new SwarmkeepError(
        `the mesh's credentials have a period of ${found} s, which cannot become ${periodSeconds} s`,
        {
          kind: "usage",
          code: "period-fixed",
          advice: "For a new contract, remove anonymousCredentials from the mesh file and run the command again.",
          details: { address: existing, periodSeconds: found },
        },
      );
    }
    await expectNoFalseSuccessor(ledger);
    const period = periodSeconds ?? DEFAULT_PERIOD_SECONDS;
    const { data } = await new AnonymousCredentials__factory().getDeployTransaction(mesh.anchor, period);
    const action = "deploy the contract for anonymous credentials";
    const { created } = await withSender(endpoint, operator.wallet, (sender) => sender.send({ data, action }));
    const address = created as string;
    await writeMeshFile(operator.folder.file("mesh.json"), { ...mesh, anonymousCredentials: address });
    return { address, periodSeconds: period };
  });
}
