/**
 * Anchors custodians' audit logs: writes each log's length and latest hash to the ledger, so that the log cannot be
 * rewritten unnoticed. A key is anchored at most once per epoch, and only if its logs have grown.
 */
import { MAXIMUM_CHANGES } from "../core/directory.js";
import type { AuditHead } from "../core/audit.js";
import type { KeyRecord } from "../core/record.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type AuditFinding, auditKey } from "./audit.js";
import { type KeyAccess, isCustomerOf } from "./custody-keys.js";

export interface Anchoring {
  /** Names of the keys whose logs were anchored. */
  readonly anchored: readonly string[];
  readonly findings: readonly (AuditFinding & { readonly key: string })[];
}

/**
 * Checks that the client has a mesh, on whose ledger audit logs can be anchored.
 * @throws SwarmkeepError `no-directory`
 */
export function expectLedger({ directory }: KeyAccess): void {
  if (directory !== undefined) return;
  throw new SwarmkeepError("this client has no ledger for the state of the logs", {
    kind: "usage",
    code: "no-directory",
    advice: "Run `swarmkeep keys init --mesh` with the file of a mesh first.",
  });
}

/**
 * Audits the named keys that this client owns, and anchors their logs. If a log contradicts the ledger or an earlier
 * audit, that custodian's previously verified length and hash are anchored instead.
 * @throws errors from `DirectoryClient.anchor` and `auditKey`
 */
export async function anchorLogs(access: KeyAccess, names: readonly string[]): Promise<Anchoring> {
  const { folder, directory } = access;
  if (directory === undefined) return { anchored: [], findings: [] };
  const epoch = await directory.epoch();
  const due: { name: string; record: KeyRecord; heads: readonly AuditHead[] }[] = [];
  const findings: (AuditFinding & { key: string })[] = [];
  for (const { name, record } of await folder.all()) {
    if (!names.includes(name) || record === undefined || !isCustomerOf(access, record)) continue;
    const audit = await auditKey(access, record);
    findings.push(...audit.findings.map((finding) => ({ ...finding, key: name })));
    const { anchor, heads } = audit;
    const anchored = new Set(anchor?.positions.map(({ hash }) => hash.join()));
    const isNew = heads.some(({ hash }) => !anchored.has(hash.join()));
    if (isNew && (anchor === undefined || anchor.epoch < epoch)) due.push({ name, record, heads });
  }
  for (let start = 0; start < due.length; start += MAXIMUM_CHANGES) {
    await directory.anchor(due.slice(start, start + MAXIMUM_CHANGES), epoch);
  }
  return { anchored: due.map(({ name }) => name), findings };
}
