/** Writes records into the databases of a mesh's four validators, since signing so many certificates would take too long. */
import { copyFile } from "node:fs/promises";
import { join } from "node:path";

import { certificateSerial } from "../../src/ca/core/certificate.js";
import { IssuedStore } from "../../src/ca/node/issuing/issued-store.js";
import { NOTE_START, certificateEntry, digits, hexOf } from "../../src/ca/record/entries.js";
import { FLEET_POLICY } from "../../src/demo/fleet-story.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { validatorFolder } from "../../src/local/validator-folders.js";
import { startValidatorProcess } from "../../src/local/validator-process.js";

const DAY = 86_400;
export const VALIDATORS = [1, 2, 3, 4];
/** Certificates of 12 hours are renewed three times a day; every second device has both forms. */
const RENEWALS = 3;
/**
 * A policy under which a device with a day's records can still enrol by EST. Up to three serials of its quota are
 * reserved for fresh proofs, so the default of 4 would leave it none.
 */
export const STORED_POLICY = { ...FLEET_POLICY, maximumLifetime: DAY / 2, quota: 8 };

export const issuedOf = ({ workspace }: LocalMesh, number: number): string =>
  join(validatorFolder(workspace, number), "issued");
export const logOf = ({ workspace }: LocalMesh, number: number): string =>
  workspace.folder.file("logs", `validator-${number}.log`);

export async function stopValidators({ running }: LocalMesh): Promise<void> {
  await Promise.all(running.validators.splice(0).map((validator) => validator.stop()));
}

export async function startValidators(local: LocalMesh): Promise<void> {
  const { workspace, running } = local;
  await Promise.all(
    VALIDATORS.map(async (number) => {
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

/** Writes 4.5 claims and 3 certificates for each device. */
async function fill(folder: string, devices: number, period: number, hasNotes: boolean): Promise<void> {
  const book = await IssuedStore.open(folder);
  const { store } = book;
  const numbers = "WITH RECURSIVE n(i) AS (SELECT CAST(? AS INTEGER) UNION ALL SELECT i + 1 FROM n WHERE i + 1 < ?)";
  // Two devices have nine claims: six of the first, in both forms, and three of the second.
  const k = `i % ${RENEWALS} + CASE WHEN i % 9 BETWEEN 3 AND 5 THEN ${2 ** 31} ELSE 0 END`;
  const claim = `unhex(printf('%012x%012x%08x', i / 9 * 2 + i % 9 / 6, ${period}, ${k}) || hex(randomblob(32)))`;
  const time = `${(period - 1) * DAY} + i % ${RENEWALS} * ${DAY / RENEWALS}`;
  const start = `printf('%012x%010x%010x', i / ${RENEWALS}, ${time}, ${time} + ${DAY / 2})`;
  const certificate = `unhex(${start} || hex(randomblob(48)) || '01')`;
  const note = `unhex(${start} || hex(randomblob(16)) || '${NOTE_START}f' || hex(randomblob(27)) || '04')`;
  const insert = async (sql: string, count: number): Promise<void> => {
    for (let i = 0; i < count; i += 50_000)
      await store.write(() => store.statement(`${numbers} ${sql}`).run(i, Math.min(count, i + 50_000)));
  };
  const [claims, before] = [(devices * 9) / 2, book.countOf(period)];
  await insert(`INSERT INTO claims SELECT ${claim}, ${before} + i + 1 FROM n`, claims);
  await insert(`INSERT INTO certificates SELECT ${certificate} FROM n`, devices * RENEWALS);
  if (hasNotes) await insert(`INSERT INTO certificates SELECT ${note} FROM n`, devices * RENEWALS);
  await store.write(() => store.statement("INSERT OR REPLACE INTO periods VALUES (?, ?)").run(period, before + claims));
  await book.close();
}

/**
 * Gives three stopped validators a day's records. The fourth has to copy them at the next handover.
 * @param devices an even number
 * @param hasNotes adds a row for each certificate, as its details take
 */
export async function storeDay(local: LocalMesh, devices: number, period: number, hasNotes = false): Promise<void> {
  await fill(issuedOf(local, 1), devices, period, hasNotes);
  for (const number of [2, 3])
    await copyFile(join(issuedOf(local, 1), "issued.sqlite"), join(issuedOf(local, number), "issued.sqlite"));
  for (const number of VALIDATORS) {
    // Simulate a day in office, so that the next handover requests that day's certificates, and members do not
    // compare them with each other before.
    const book = await IssuedStore.open(issuedOf(local, number));
    await book.remember({ through: (period - 1) * DAY, witnessed: Math.floor(Date.now() / 1000) });
    await book.close();
  }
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
