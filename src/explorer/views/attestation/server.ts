/** Lists devices by their newest attestation record, fleets' appraisal policies, and batches of the log. */
import { kindName, verdictInWords } from "../../../attestation/evidence/words.js";
import { ATTESTATION_REASON } from "../../../ca/core/attestation-record.js";
import type { Database } from "../../database.js";
import type { Page } from "../../lines.js";
import { readPage } from "../../lists.js";
import { wholeNumber } from "../../parameters.js";
import { sourceOf } from "../../records.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { capital } from "../../wording.js";
import { batchOfDevice } from "../fleets/table.js";
import {
  type BatchRow,
  type PolicyRow,
  type RecordRow,
  TABLES,
  applyToAttestation,
  forgetAttestationAbove,
  nextUnread,
  trimRecords,
} from "./table.js";
import {
  type AttestationTotals,
  type BatchLine,
  type DeviceAttestation,
  type FleetPolicyLine,
  type RecordLine,
  manifest,
} from "./view.js";

const INDEX = wholeNumber("index of the device", {
  example: (database) =>
    database.get<{ device: string }>("SELECT CAST(device AS TEXT) AS device FROM attestationRecords LIMIT 1")?.device,
});

function recordLine({ database, now }: Pick<ViewContext, "database" | "now">, row: RecordRow): RecordLine {
  const { id, device, since, issued, expires, policy, batch, reason, kind } = row;
  const fleetId = batchOfDevice(database, device)?.fleetId;
  const isOfFleet =
    fleetId !== undefined &&
    database.get(
      "SELECT 1 FROM appraisalPolicies WHERE fleetId = ? AND until IS NULL AND policy = ?",
      fleetId,
      policy,
    ) !== undefined;
  return {
    id,
    device,
    ...(fleetId === undefined ? {} : { fleetId }),
    state: reason !== ATTESTATION_REASON.accepted ? "failed" : expires > now() ? "attested" : "expired",
    since,
    issued,
    expires,
    evidence: kindName(kind),
    verdict: capital(verdictInWords(row)),
    policy,
    isOfFleet,
    batch,
  };
}

/**
 * Returns a device's attestation state; undefined if it has no attestation record and its fleet has no appraisal
 * policy.
 */
export function attestationOf(context: ViewContext, index: number, fleetId: number): DeviceAttestation | undefined {
  const { database } = context;
  const row = database.get<RecordRow>("SELECT * FROM attestationRecords WHERE device = ? AND isNewest = 1", index);
  const policy = database.get("SELECT 1 FROM appraisalPolicies WHERE fleetId = ? AND until IS NULL", fleetId);
  const isRequired = policy !== undefined;
  if (row !== undefined) {
    const record = recordLine(context, row);
    // A later batch may have a failure.
    const isDoubtful = record.state === "attested" && nextUnread(database, record.batch) !== undefined;
    return { state: isDoubtful ? "unknown" : record.state, isRequired, record };
  }
  return isRequired ? { state: nextUnread(database, 0) === undefined ? "missing" : "unknown", isRequired } : undefined;
}

function policyLine({ database, now }: Pick<ViewContext, "database" | "now">, row: PolicyRow): FleetPolicyLine {
  const { id, fleetId, version, policy, evidence, maximumAge } = row;
  const { devices = 0 } =
    database.get<{ devices: number }>("SELECT devices FROM fleets WHERE fleetId = ?", fleetId) ?? {};
  const { attested = 0 } =
    database.get<{ attested: number }>(
      `SELECT count(*) AS attested FROM batches b JOIN attestationRecords r ON r.device >= b.base AND r.device < b.base + b.count
       WHERE b.fleetId = ? AND r.policy = ? AND r.isNewest = 1 AND r.reason = 0 AND r.expires > ?`,
      fleetId,
      policy,
      now(),
    ) ?? {};
  const kinds = evidence.split(" ").filter((name) => name !== "");
  return { id, fleetId, version, policy, evidence: kinds, maximumAge, devices, attested, source: sourceOf(row) };
}

function totals(database: Database, now: number): AttestationTotals {
  const count = (sql: string, ...values: number[]): number =>
    database.get<{ count: number }>(`SELECT count(*) AS count FROM ${sql}`, ...values)?.count ?? 0;
  const newest = "attestationRecords WHERE isNewest = 1";
  return {
    attested: count(`${newest} AND reason = 0 AND expires > ?`, now),
    failed: count(`${newest} AND reason > 0`),
    expired: count(`${newest} AND reason = 0 AND expires <= ?`, now),
    batches: count("attestationBatches"),
    unread: count("attestationBatches WHERE isRead = 0"),
  };
}

const list = (context: ViewContext, sql: string, values: readonly number[] = []) => ({
  sql,
  values,
  key: "id",
  item: (row: RecordRow) => recordLine(context, row),
  isOfFleet: (_: RecordRow, { fleetId }: RecordLine, wanted: number) => fleetId === wanted,
  isOfDevice: ({ device }: RecordRow, wanted: number) => device === wanted,
});

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  present: (addresses) => "attestations" in addresses,
  apply: applyToAttestation,
  forgetAbove: forgetAttestationAbove,
  trim: trimRecords,
  routes: [
    {
      path: "/attestation",
      about: "Numbers of devices by their newest attestation record, and of batches on the ledger",
      answer: ({ database, now }): AttestationTotals => totals(database, now()),
    },
    {
      path: "/attestation/devices",
      about: "Devices with their newest attestation record. A number in `q` finds that device",
      list: { filters: ["fleet"] },
      answer: (context, query): Page<RecordLine> =>
        readPage(context.database, query, list(context, "SELECT * FROM attestationRecords WHERE isNewest = 1")),
    },
    {
      path: "/attestation/failed",
      about: "Devices whose newest attestation record says that they do not satisfy the policy, and why",
      list: { filters: ["fleet"] },
      answer: (context, query): Page<RecordLine> =>
        readPage(
          context.database,
          query,
          list(context, "SELECT * FROM attestationRecords WHERE isNewest = 1 AND reason > 0"),
        ),
    },
    {
      path: "/attestation/devices/:index",
      about: "All attestation records of a device",
      parameters: { index: INDEX },
      list: {},
      answer: (context, query): Page<RecordLine> =>
        readPage(
          context.database,
          query,
          list(context, "SELECT * FROM attestationRecords WHERE device = ?", [query.number("index")]),
        ),
    },
    {
      path: "/attestation/policies",
      about: "Appraisal policies that registrars have set for their fleets",
      list: { filters: ["fleet"] },
      answer: (context, query): Page<FleetPolicyLine> =>
        readPage<PolicyRow, FleetPolicyLine>(context.database, query, {
          sql: "SELECT * FROM appraisalPolicies WHERE until IS NULL",
          key: "id",
          counts: "rows",
          item: (row) => policyLine(context, row),
          isOfFleet: ({ fleetId }, _, wanted) => fleetId === wanted,
        }),
    },
    {
      path: "/attestation/batches",
      about: "Batches of attestation records on the ledger",
      list: {},
      answer: ({ database }, query): Page<BatchLine> =>
        readPage<BatchRow, BatchLine>(database, query, {
          sql: "SELECT * FROM attestationBatches",
          key: "number",
          item: (row) => {
            const { number, records, root, isRead } = row;
            return { number, records, root, isRead: isRead === 1, source: sourceOf(row) };
          },
        }),
    },
  ],
};
