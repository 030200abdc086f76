/**
 * Collects and verifies the audit logs of a key's custodians (docs/protocol/custody.md, section 9). A log's position
 * is its length and latest hash, and a head is a position that the custodian has signed. The client stores the newest
 * heads, so that no custodian can rewrite its log between two audits unnoticed.
 */
import { join } from "node:path";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { list } from "../../base/encoding/reader.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { type AuditEntry, type AuditHead, headValue, readHead } from "../core/audit.js";
import { type Finding, type KnownPosition, type LogProblem, checkLog } from "../core/audit-check.js";
import type { AnchoredPositions } from "../core/audit-anchor.js";
import { type AuditedEvent, type MergeProblem, mergeLogs } from "../core/audit-merge.js";
import { type Custodian, positionOf } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import { pinOfKey } from "../core/message.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import type { KeyAccess } from "./custody-keys.js";

const FOLDER = "audits";
/** Limit on stored log heads: one for each custodian that the key has had since the first audit. */
const MAXIMUM_HEADS = 1_024;

export interface AuditFinding extends Finding<LogProblem | MergeProblem | "unreachable"> {
  readonly custodian?: Custodian;
}

export interface KeyAudit {
  /** The events from all custodians' logs, merged, oldest first. */
  readonly events: readonly (Omit<AuditedEvent, "custodians"> & { readonly custodians: readonly Custodian[] })[];
  readonly findings: readonly AuditFinding[];
  /** For each custodian, the latest signed log position that passed an audit. */
  readonly heads: readonly AuditHead[];
  /** The log positions that are recorded on the ledger. */
  readonly anchor: AnchoredPositions | undefined;
}

/**
 * Audits a key. An unreachable or unreadable custodian or ledger is reported as a finding, not thrown.
 * @throws file system errors
 */
export async function auditKey({ folder, custodians, directory }: KeyAccess, record: KeyRecord): Promise<KeyAudit> {
  const { plan } = record;
  const { keyId } = plan;
  const file = join(folder.path, FOLDER, `${toHex0x(keyId).slice(2)}.cbor`);
  const known = await readHeads(file);
  const findings: AuditFinding[] = [];
  const heads: AuditHead[] = [];
  const anchor = await directory?.reader.anchorOf(record).catch((error: unknown) => {
    findings.push({ problem: "unreachable", detail: `the ledger: ${reasonOf(error)}` });
    return undefined;
  });
  const positionsOf = ({ pin }: Custodian): KnownPosition[] => [
    ...known
      .filter(({ key }) => equalBytes(pinOfKey(key) ?? new Uint8Array(), pin))
      .map((head) => ({ ...head, source: "seen by an earlier audit of this client" })),
    ...(anchor?.positions ?? [])
      .filter(({ prefix }) => equalBytes(prefix, pin.subarray(0, prefix.length)))
      .map((position) => ({ ...position, source: `on the ledger since epoch ${anchor?.epoch}` })),
  ];
  const logs = await Promise.all(
    plan.custodians.map(async (custodian): Promise<readonly AuditEntry[] | undefined> => {
      try {
        const log = await custodians.audit(custodian, keyId);
        const checked = checkLog(log, positionsOf(custodian), {
          keyId,
          custodian: custodian.pin,
          signatures: nativeSignatures,
        });
        findings.push(...checked.findings.map((finding) => ({ ...finding, custodian })));
        if (checked.findings.every(({ problem }) => problem === "order")) heads.push(log.head);
        return checked.entries;
      } catch (error) {
        findings.push({ problem: "unreachable", custodian, detail: reasonOf(error) });
        return undefined;
      }
    }),
  );
  const merged = mergeLogs(plan, logs);
  const isKnown = ({ key }: AuditHead): boolean => heads.some((head) => equalBytes(head.key, key));
  const newest = [...known.filter((head) => !isKnown(head)), ...heads];
  await makeFolder(join(folder.path, FOLDER));
  await writeAtomically(file, encodeCbor(newest.map(headValue)));
  const at = (position: number): Custodian => plan.custodians[position] as Custodian;
  return {
    anchor,
    heads: newest.filter(({ key }) => positionOf(plan, pinOfKey(key) ?? new Uint8Array()) !== undefined),
    events: merged.events.map((event) => ({ ...event, custodians: event.custodians.map(at) })),
    findings: [
      ...findings,
      ...merged.findings.map(({ custodian, ...finding }) => ({
        ...finding,
        ...(custodian !== undefined && { custodian: at(custodian) }),
      })),
    ],
  };
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

async function readHeads(file: string): Promise<readonly AuditHead[]> {
  const content = await readIfPresent(file);
  if (content === undefined) return [];
  const limits = { maximumLength: 1 << 20, maximumDepth: 2 };
  return list(readHead, 0, MAXIMUM_HEADS)(decodeCbor(Uint8Array.from(content), "heads", limits), "heads");
}
