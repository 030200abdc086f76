/** The file of join tokens that `fleet add` writes. It only gains rows and newer tokens. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { keyFileExists } from "../../base/runtime/key-material.js";
import { readReplaced, writeOutput } from "../../base/runtime/output.js";
import { decodeText } from "../../base/statements/text.js";
import { type JoinToken, decodeJoinToken } from "../../ca/client/provisioning/join-token.js";
import { serialKey } from "../../registrar/onboarding/plan.js";
import type { DeviceToken } from "../../registrar/operations/onboard-types.js";
import { listingText } from "./listing.js";

const MAXIMUM_BYTES = 1 << 28;
/** A spreadsheet may have saved the file without quotes, or with semicolons. */
const HEADING = /^"?serial"?[,;]"?token"?$/;
const LAST_CELL = /[,;]"?([\w.]+)"?$/;

type Row = { readonly serial: string; readonly token: string; readonly issued: number };

interface Owner {
  readonly meshId: Uint8Array;
  /** Undefined for a fleet that does not exist yet. */
  readonly fleetId: number | undefined;
}

/** Returns the file's rows by `serialKey`. @throws SwarmkeepError `key-file-exists` if it has anything else */
export async function readTokenTable(path: string, { meshId, fleetId }: Owner): Promise<Map<string, Row>> {
  const content = decodeText((await readReplaced(path, MAXIMUM_BYTES)) ?? new Uint8Array());
  const [heading, ...lines] = content.split("\n").flatMap((line) => line.trim() || []);
  if (heading !== undefined && !HEADING.test(heading)) throw keyFileExists(path, "other content than join tokens");
  const rows = new Map<string, Row>();
  for (const line of lines) {
    const token = LAST_CELL.exec(line)?.[1] ?? "";
    const { serialNumber: serial, issued, provisioning } = decodeCell(path, token);
    if (!equalBytes(provisioning.meshId, meshId) || provisioning.enrolment.fleetId !== fleetId)
      throw keyFileExists(path, "a join token of another fleet (check the fleet name for a typo)");
    rows.set(serialKey(serial), { serial, token, issued });
  }
  return rows;
}

function decodeCell(path: string, cell: string): JoinToken {
  try {
    return decodeJoinToken(cell);
  } catch (error) {
    throw error instanceof SwarmkeepError ? keyFileExists(path, "a row without a valid join token") : error;
  }
}

/** Adds tokens to the file, and returns whether it has changed, and its number of rows. */
export async function updateTokenTable(
  path: string,
  owner: Owner,
  tokens: readonly DeviceToken[],
): Promise<{ readonly isWritten: boolean; readonly count: number }> {
  const rows = await readTokenTable(path, owner);
  let isWritten = rows.size === 0;
  for (const { serialNumber: serial, token, isNew } of tokens) {
    const present = rows.get(serialKey(serial));
    if (present?.token === token) continue;
    // A restored folder may have an older token than the file.
    if (!isNew && present !== undefined && present.issued > decodeJoinToken(token).issued) continue;
    rows.set(serialKey(serial), { serial, token, issued: 0 });
    isWritten = true;
  }
  if (isWritten) await writeOutput(path, csvOf(rows.values()));
  return { isWritten, count: rows.size };
}

async function* csvOf(rows: Iterable<Row>): AsyncGenerator<Uint8Array> {
  const columns = (["serial", "token"] as const).map((heading) => ({ heading, cell: (row: Row) => row[heading] }));
  for await (const part of listingText("csv", { name: "tokens", columns, rows })) yield Buffer.from(part);
}
