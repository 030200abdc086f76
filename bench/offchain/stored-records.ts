/** Writes records into the databases of a mesh's four validators, since signing so many certificates would take too long. */
import { join } from "node:path";

import { certificateSerial } from "../../src/ca/core/certificate.js";
import { IssuedStore } from "../../src/ca/node/issuing/issued-store.js";
import { certificateEntry, digits, hexOf } from "../../src/ca/record/entries.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { validatorFolder } from "../../src/local/validator-folders.js";
import { startValidatorProcess } from "../../src/local/validator-process.js";

const DAY = 86_400;

export const issuedOf = ({ workspace }: LocalMesh, number: number): string =>
  join(validatorFolder(workspace, number), "issued");
const logOf = ({ workspace }: LocalMesh, number: number): string =>
  workspace.folder.file("logs", `validator-${number}.log`);

export async function stopValidators({ running }: LocalMesh): Promise<void> {
  await Promise.all(running.validators.splice(0).map((validator) => validator.stop()));
}

export async function startValidators(local: LocalMesh): Promise<void> {
  const { workspace, running } = local;
  await Promise.all(
    [1, 2, 3, 4].map(async (number) => {
      const started = await startValidatorProcess({
        name: `validator ${number}`,
        dataFolder: validatorFolder(workspace, number),
        meshFile: workspace.folder.file("operator", "mesh.json"),
        passphraseFile: workspace.passphraseFile,
        logFile: logOf(local, number),
        signal: running.stop.signal,
        holdsEpoch: true,
      });
      running.validators.push(started);
    }),
  );
}

/** Gives three stopped validators a day's three certificates of each device, so that a CRL can list them. */
export async function recordCertificates(local: LocalMesh, indexes: readonly number[], period: number): Promise<void> {
  const common = { notBefore: period * DAY, expires: (period + 2) * DAY, key: digits(0, 32), way: "own" } as const;
  const entries = indexes.flatMap((index) =>
    [0, 1, 2].map((k) => {
      const serial = hexOf(certificateSerial({ meshId: local.mesh.meshId, index, period, k }));
      return certificateEntry({ ...common, index, serial });
    }),
  );
  for (const number of [1, 2, 3]) {
    const issued = await IssuedStore.open(issuedOf(local, number));
    await issued.certificates.store(entries).finally(() => issued.close());
  }
}
