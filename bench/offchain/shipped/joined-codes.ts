/** Generates what a validator keeps for devices that have joined by token today: their codes, and the uses. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { toHex0x } from "../../../src/base/encoding/hex.js";
import { nativeSha256 } from "../../../src/base/runtime/sha256.js";
import { MAXIMUM_CODES, encodeEnrolmentCodes, hashOfCodeList } from "../../../src/ca/core/enrolment-codes.js";
import { firstBootKeyHash } from "../../../src/ca/core/first-boot.js";
import { IssuedStore } from "../../../src/ca/node/issuing/issued-store.js";
import { RECORD_PATHS } from "../../../src/ca/node/replication/carrying.js";
import { openRecordDatabase } from "../../../src/ca/node/replication/record-database.js";
import { hexOf } from "../../../src/ca/record/entries.js";
import { registrarSince } from "../../../src/committee/client/mesh-state.js";
import { encodeCodeUse } from "../../../src/est/core/code-use.js";
import { insertUse } from "../../../src/est/node/use-table.js";
import { openSharedRegistrar } from "../../../src/fleet/registrar-folder.js";
import { signByAccount } from "../../../src/fleet/registrar.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { validatorFolder } from "../../../src/local/validator-folders.js";
import { issuedOf } from "../stored-records.js";
import { PLANT, registrarOf, scopeOf } from "./commands.js";
import { DAY, nowSeconds, startValidator, stopValidator } from "./mesh.js";
import type { Devices } from "./plant.js";

/** Notes in the first validator's database that it has read every member's copy of it, so that none reads it again. */
async function asReadByAll(local: LocalMesh): Promise<void> {
  const { members } = await local.validators();
  const { store } = await openRecordDatabase(validatorFolder(local.workspace, 1), RECORD_PATHS.codes);
  // The position of each kind's last row, as in `TableStore`.
  const sql = `INSERT OR REPLACE INTO progress SELECT kind, ?, last, last FROM
    (SELECT kind, unhex(hex(run) || printf('%012x', seq)) AS last
      FROM runs JOIN sqlite_sequence ON name = replace(kind, '-', '_') WHERE runs.last IS NULL)`;
  await store
    .write(() => members.map(({ account }) => store.statement(sql).run(toHex0x(account))))
    .finally(() => store.close());
}

/** Gives the stopped first validator the codes and uses. They are written as 0.6.0 does, and the validator migrates them. */
export async function storeJoins(local: LocalMesh, { fleetId, base, count }: Devices): Promise<void> {
  const { ledger, workspace } = local;
  const folder = join(validatorFolder(workspace, 1), RECORD_PATHS.codes);
  const registrar = await openSharedRegistrar(registrarOf(local), workspace.passphrase);
  const issued = await IssuedStore.open(issuedOf(local, 1));
  const [since, time] = [await registrarSince(ledger, fleetId), nowSeconds()];
  const [expiry, request] = [time + DAY, randomBytes(32)];
  const terms = { keyHash: firstBootKeyHash(expiry), deviceClass: 0, scope: scopeOf(PLANT) };
  try {
    for (let from = 0; from < count; from += MAXIMUM_CODES) {
      const random = randomBytes(16 * MAXIMUM_CODES);
      const codes = Array.from({ length: Math.min(MAXIMUM_CODES, count - from) }, (_, i) => {
        const characters = random.toString("hex", 16 * i, 16 * (i + 1));
        return { ...terms, index: base + from + i, characters, codeHash: nativeSha256(Buffer.from(characters)) };
      });
      const values = { fleetId, codesHash: hashOfCodeList(codes, since), expiry };
      const signature = await signByAccount(ledger, registrar.wallet, "fleets", "EnrolmentCodes", values);
      const name = `${fleetId}-${hexOf(hashOfCodeList(codes, undefined).subarray(0, 16))}`;
      writeFileSync(
        join(folder, `${name}.code-list.cbor`),
        encodeEnrolmentCodes({ fleetId, expiry, codes, signature }),
      );
      for (const { index, characters, codeHash } of codes) {
        const use = encodeCodeUse({ index, characters, request, term: 1, time });
        writeFileSync(join(folder, `${index}-${hexOf(codeHash.subarray(0, 16))}.code-use.cbor`), use);
      }
      await issued.store.writeUnsynced(() => {
        for (const { codeHash } of codes) insertUse(issued.store, codeHash, { request, at: time, until: expiry });
      });
    }
  } finally {
    await Promise.all([issued.close(), registrar.close()]);
  }
  await startValidator(local, 1);
  await stopValidator(local, 1);
  await asReadByAll(local);
}
