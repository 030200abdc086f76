/** Checks of one role that need no ledger: its settings, its process, and its own certificates. */
import { FLOOD_REMEDY } from "../../chain/flood/flood.js";
import { join } from "node:path";

import { ADD_A_MIRROR } from "../../base/net/wait-overflow.js";
import * as v from "../../base/encoding/schema.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { parsePem } from "../../base/encoding/pem.js";
import { httpRequest } from "../../base/net/http-request.js";
import { accepts } from "../../base/net/port-probe.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { lockHolder } from "../../base/runtime/lock.js";
import { deadlineOf } from "../../base/statements/deadlines.js";
import { decodeText } from "../../base/statements/text.js";
import { conditionIn } from "../../committee/core/condition.js";
import { loaded } from "../../terminal/command.js";
import { nowSeconds } from "../shared/trust.js";
import { type Check, type Finding, attempt, expiry, ok, problem, warning } from "./finding.js";
import { conditionFinding } from "./condition-finding.js";
import type { Examined } from "./folder-checks.js";
import { SYNCHRONISE, checkDevice, reportsOf, tooOldFindings } from "./swarm-checks.js";

export const NOT_RUNNING = "no process uses the folder";
const TIMEOUT_MILLISECONDS = 10_000;
/** Commands of the roles that have to run all the time. */
const DAEMONS: ReadonlyMap<string, string> = new Map([
  ["validator", "validator run"],
  ["holder", "holder run"],
  ["coap-gateway", "coap run"],
  ["own-mesh", "up"],
]);
/** Fields of a validator's `/health`, each a sentence or null. */
const WARNINGS: readonly (readonly [field: string, check: Check, remedy: string])[] = [
  ["copyWarning", "process", "If two processes run, stop the one that the warning names."],
  ["clockWarning", "clock", SYNCHRONISE],
  ["finalityWarning", "node", "Check the chain. If it stays that slow, exit before the next handover."],
  [
    "entryWarning",
    "registration",
    "Fund the validator's account and restart the validator, so that it updates its registry entry.",
  ],
  [
    "accountWarning",
    "registration",
    "Unless that process was yours, replace the validator: see docs/operate/thefts.md. A restored backup with an old TLS key needs `swarmkeep validator replace-tls-key`.",
  ],
  ["crlWarning", "signing", "Run `swarmkeep mesh issuer show`, and read the validator's log."],
  ["capacityWarning", "reachability", ADD_A_MIRROR],
  ["floodWarning", "node", FLOOD_REMEDY],
  ["spendingWarning", "balance", "See docs/operate/spending.md for the limits of a validator."],
  [
    "recordsWarning",
    "reachability",
    "Start the members of the current and the previous committee, if they still exist.",
  ],
  ["reachWarning", "reachability", "Open or forward the port of its registered address for the other validators."],
];

export async function checkRole({ path, role }: Examined): Promise<readonly Finding[]> {
  const [user, command] = [await lockHolder(path), DAEMONS.get(role)];
  const findings: Finding[] = [];
  if (user !== undefined) findings.push(ok("process", `${user.description} uses the folder`));
  else if (command !== undefined) findings.push(warning("process", NOT_RUNNING, `Start it: swarmkeep ${command}`));
  if (role === "device") findings.push(...(await attempt("files", () => checkDevice(path))));
  if (role === "operator") findings.push(...(await attempt("certificate", () => checkRoot(path))));
  if (role === "validator") findings.push(...(await attempt("files", () => checkValidator(path, user !== undefined))));
  if (role === "holder") findings.push(...(await attempt("files", () => checkHolder(path, user !== undefined))));
  if (role === "registrar") findings.push(...(await attempt("device-keys", () => checkRegistrar(path))));
  if (role === "registrar") findings.push(...(await attempt("disk", () => checkAudit(path))));
  if (role === "keys") findings.push(...(await attempt("files", () => checkCustodians(path))));
  if (role === "keys") findings.push(...(await attempt("recovery-files", () => checkRecovery(path))));
  return findings;
}

async function checkRegistrar(path: string): Promise<Finding[]> {
  return (await loaded("doctor", () => import("./delivered-keys.js"))).checkDeliveredKeys(path);
}

async function checkRecovery(path: string): Promise<Finding> {
  return (await loaded("doctor", () => import("./plain-recovery.js"))).checkRecoveryFiles(path);
}

async function checkAudit(path: string): Promise<Finding[]> {
  return (await loaded("doctor", () => import("./audit-size.js"))).checkAuditSize(path);
}

async function checkRoot(path: string): Promise<Finding[]> {
  const content = await readIfPresent(join(path, "root.pem"));
  return (content === undefined ? [] : parsePem(decodeText(content)).slice(0, 1)).map(({ der }) => {
    const { notAfter } = decodeX509Certificate(der, "root");
    return expiry(deadlineOf("root", notAfter), nowSeconds());
  });
}

async function checkValidator(path: string, isRunning: boolean): Promise<readonly Finding[]> {
  const { sidePort, endpoint } = await (
    await loaded("doctor", () => import("../../daemon/settings.js"))
  ).readSettings(path);
  if (!isRunning) return [];
  if (!sidePort) {
    const { reports, versions } = await reportsOf([endpoint]);
    const [report, tooOld] = [reports.get(endpoint), tooOldFindings(versions)];
    if (report === undefined && tooOld.length > 0) return tooOld;
    if (report === undefined) return [unanswered(`the validator does not answer at ${endpoint}`)];
    return [conditionFinding(report.condition)];
  }
  const limits = { maximumBytes: 65_536, milliseconds: TIMEOUT_MILLISECONDS };
  try {
    const { body } = await httpRequest(`http://127.0.0.1:${sidePort}/health`, limits);
    return healthFindings(v.readJson(v.anyObject, body, v.unexpected("/health")));
  } catch {
    return [unanswered(`the validator does not serve /health on port ${sidePort}`)];
  }
}

function unanswered(message: string): Finding {
  return problem("process", message, "Read its log: it opens its ports when it has reached the ledger.");
}

export function healthFindings(health: Readonly<Record<string, unknown>>): Finding[] {
  const { silence } = health;
  const condition = conditionIn(health);
  const remedy = "Signing resumes automatically once this is resolved; the validator's log has the details.";
  return [
    ...(condition === undefined ? [] : [conditionFinding(condition)]),
    ...(condition === undefined && typeof silence === "string"
      ? [problem("signing", `it signs nothing: ${silence}`, remedy)]
      : []),
    ...WARNINGS.flatMap(([field, check, own]) =>
      typeof health[field] === "string" ? warning(check, health[field], own) : [],
    ),
  ];
}

/** Tests only the port. A real request would need a client key, and so the passphrase. */
async function checkHolder(path: string, isRunning: boolean): Promise<Finding[]> {
  const { endpoint } = await (
    await loaded("doctor", () => import("../../daemon/holder-folder.js"))
  ).readHolderSettings(path);
  if (!isRunning) return [];
  if (await accepts(endpoint, TIMEOUT_MILLISECONDS)) return [ok("reachability", `${endpoint} accepts connections`)];
  return [
    problem(
      "reachability",
      `${endpoint} accepts no connection`,
      "Open or forward this port, or give `holder init` another --endpoint.",
    ),
  ];
}

async function checkCustodians(path: string): Promise<Finding[]> {
  const plans = await (await loaded("doctor", () => import("../../custody/client/key-folder.js"))).storedPlans(path);
  const endpoints = new Set(
    [...plans.values()].flatMap(({ custodians }) => custodians.map(({ endpoint }) => endpoint)),
  );
  const reached = new Map(
    await Promise.all([...endpoints].map(async (one) => [one, await accepts(one, TIMEOUT_MILLISECONDS)] as const)),
  );
  return [...plans].map(([name, { custodians, threshold }]) => {
    const away = custodians.filter(({ endpoint }) => reached.get(endpoint) !== true);
    if (away.length === 0) return ok("reachability", `all custodians of the key ${name} accept connections`);
    const shares = custodians.reduce((sum, one) => sum + (away.includes(one) ? 0 : one.shares), 0);
    const text = `the key ${name} needs ${threshold} shares, and ${shares} can be reached; not ${away.map(({ endpoint }) => endpoint).join(", ")}`;
    const remedy = `Check the network and \`swarmkeep keys show ${name}\`; \`keys rotate --without\` replaces a lost custodian.`;
    return (shares < threshold ? problem : warning)("reachability", text, remedy);
  });
}
