/** Puts positions of custodians' logs on the ledger, once in each epoch of the swarm and only for keys that were used since. */
import { MAXIMUM_CHANGES } from "../core/directory.js";
import type { AuditHead } from "../core/audit.js";
import type { KeyRecord } from "../core/record.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type AuditFinding, auditKey } from "./audit.js";
import { type KeyAccess, isCustomerOf } from "./custody-keys.js";

export interface Anchoring {
  /** Names of the keys whose positions were put on the ledger. */
  readonly anchored: readonly string[];
  readonly findings: readonly (AuditFinding & { readonly key: string })[];
}

/** @throws SwarmkeepError `no-directory` */
export function expectLedger({ directory }: KeyAccess): void {
  if (directory !== undefined) return;
  throw new SwarmkeepError("this client has no ledger for the state of the logs", {
    kind: "usage",
    code: "no-directory",
    advice: "Run `swarmkeep keys init --mesh` with the file of a mesh first.",
  });
}

/**
 * Audits keys that this client has created, and anchors their logs. Positions that contradict the ledger or earlier audits are not
 * anchored: the previous one of that custodian stays.
 * @throws those of `DirectoryClient.anchor` and `auditKey`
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
