/** Generates what a validator keeps for devices that have joined by token today: their codes, and the uses. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { toHex0x } from "../../../src/base/encoding/hex.js";
import { nativeSha256 } from "../../../src/base/runtime/sha256.js";
import { type Sqlite, openSqlite } from "../../../src/base/runtime/sqlite.js";
import { MAXIMUM_CODES, encodeEnrolmentCodes, hashOfCodeList } from "../../../src/ca/core/enrolment-codes.js";
import { firstBootKeyHash } from "../../../src/ca/core/first-boot.js";
import { RECORD_PATHS } from "../../../src/ca/node/replication/carrying.js";
import { idOf, lowestFirst } from "../../../src/ca/node/replication/replicated-store.js";
import { bytesOf, digits, hexOf } from "../../../src/ca/record/entries.js";
import { registrarSince } from "../../../src/committee/client/mesh-state.js";
import { encodeCodeUse } from "../../../src/est/core/code-use.js";
import { openSharedRegistrar } from "../../../src/fleet/registrar-folder.js";
import { signByAccount } from "../../../src/fleet/registrar.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { validatorFolder } from "../../../src/local/validator-folders.js";
import { note } from "../progress.js";
import { issuedOf } from "../stored-records.js";
import { PLANT, registrarOf, scopeOf } from "./commands.js";
import { DAY, startValidator, stopValidator } from "./mesh.js";
import type { Devices } from "./plant.js";

/** Stands for the hash of each device's request. */
const REQUEST = new Uint8Array(32).fill(1);

const charactersOf = (index: number): string => digits(index, 16);
const codeHashOf = (index: number): Uint8Array => nativeSha256(Buffer.from(charactersOf(index)));
const codesOf = ({ workspace }: LocalMesh): string => join(validatorFolder(workspace, 1), RECORD_PATHS.codes);

/** Writes the registrar's signed uploads as files of 0.6.0, which the validator migrates at its next start. */
async function writeUploads(local: LocalMesh, { fleetId, base, count, time }: Devices): Promise<void> {
  const { ledger, workspace } = local;
  const registrar = await openSharedRegistrar(registrarOf(local), workspace.passphrase);
  const [since, expiry] = [await registrarSince(ledger, fleetId), time + DAY];
  const terms = { keyHash: firstBootKeyHash(expiry), deviceClass: 0, scope: scopeOf(PLANT) };
  try {
    for (let from = base; from < base + count; from += MAXIMUM_CODES) {
      const length = Math.min(MAXIMUM_CODES, base + count - from);
      const codes = Array.from({ length }, (_, i) => ({ ...terms, index: from + i, codeHash: codeHashOf(from + i) }));
      const values = { fleetId, codesHash: hashOfCodeList(codes, since), expiry };
      const signature = await signByAccount(ledger, registrar.wallet, "fleets", "EnrolmentCodes", values);
      writeFileSync(
        join(codesOf(local), `${from}.code-list.cbor`),
        encodeEnrolmentCodes({ fleetId, expiry, codes, signature }),
      );
    }
  } finally {
    await registrar.close();
  }
}

/** Writes in one transaction with a large cache. The stores' short transactions take minutes for a million random keys. */
async function inBulk(path: string, write: (database: Sqlite) => void): Promise<void> {
  const database = await openSqlite(path);
  try {
    database.exec("PRAGMA locking_mode = EXCLUSIVE; PRAGMA cache_size = -1000000; BEGIN");
    write(database);
    database.exec("COMMIT");
  } finally {
    database.close();
  }
}

/** Writes the rows of `UseStore`. */
function insertOwnUses(database: Sqlite, { base, count, time }: Devices): void {
  const insert = database.prepare("INSERT INTO uses (what, request, at, until) VALUES (?, ?, ?, ?)");
  for (let index = base; index < base + count; index++) insert.run(codeHashOf(index), REQUEST, time, time + DAY);
}

/** Writes the rows of `CodeUses`. */
function insertReplicatedUses(database: Sqlite, { base, count, time }: Devices): void {
  const insert = database.prepare("INSERT INTO code_uses (id, first, second, due, encoded) VALUES (?, ?, ?, ?, ?)");
  for (let index = base; index < base + count; index++) {
    const id = idOf(`${index}-${hexOf(codeHashOf(index).subarray(0, 16))}`);
    const use = encodeCodeUse({ index, characters: charactersOf(index), request: REQUEST, term: 1, time });
    insert.run(bytesOf(id), lowestFirst(1), lowestFirst(time), time + DAY, use);
  }
}

/** Notes that each member's copy of this database has been read up to its last row, as `TableStore` does. */
function noteAllRead(database: Sqlite, accounts: readonly Uint8Array[]): void {
  const insert = database.prepare(`INSERT OR REPLACE INTO readings SELECT kind, ?, last, seq, x'' FROM
    (SELECT kind, seq, unhex(hex(run) || printf('%012x', seq)) AS last
      FROM runs JOIN sqlite_sequence ON name = replace(kind, '-', '_') WHERE runs.last IS NULL)`);
  for (const account of accounts) insert.run(toHex0x(account));
}

/** Gives the stopped first validator the codes and uses, in databases that can be copied to the others. */
export async function storeJoins(local: LocalMesh, devices: Devices): Promise<void> {
  await writeUploads(local, devices);
  await startValidator(local, 1);
  await stopValidator(local, 1);
  note("the codes are stored");
  const { members } = await local.validators();
  await inBulk(join(issuedOf(local, 1), "issued.sqlite"), (database) => insertOwnUses(database, devices));
  await inBulk(join(codesOf(local), `${RECORD_PATHS.codes}.sqlite`), (database) => {
    insertReplicatedUses(database, devices);
    noteAllRead(
      database,
      members.map(({ account }) => account),
    );
  });
}
