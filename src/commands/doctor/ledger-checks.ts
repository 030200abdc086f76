/** Checks of a mesh's nodes, and of what its ledger says of the data folders of this machine. */
import { join } from "node:path";

import { expectAnchor } from "../../ledger/anchor-check.js";
import { Endpoint } from "../../ledger/endpoint.js";
import { distinctEndpoints, quorumRule } from "../../ledger/endpoints/group.js";
import { falseNaming } from "../../ledger/false-naming.js";
import { expectFitNodes } from "../../ledger/node-check.js";
import { NEEDED_BLOCKS, historyOfNode } from "../../ledger/node-history.js";
import { LedgerSource } from "../../ledger/source.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { issuerStatus } from "../mesh/issuer.js";
import { readEndings } from "../../operator/mesh/mesh-deadlines.js";
import { JOINT_DEADLINES } from "../../shards/ledger/joint-deadlines.js";
import { checkKeys } from "../../fleet/channel-keys/service.js";
import { mostUrgent } from "../../ca/core/ledger-deadlines.js";
import { accountOf } from "../mesh/next.js";
import { type MeshLedger, blockTime, withLedger } from "../../committee/client/ledger.js";
import { type MeshStatus, meshStatus, failureOfMesh } from "../../operator/mesh/mesh-status.js";
import { balanceOf, fundsOf, gasPriceOf, memberGas, roughEther } from "../../committee/client/running-costs.js";
import { NODES_REMEDY, describeNodes, isComplete } from "../../committee/core/margin.js";
import { describeCondition } from "../../committee/core/condition.js";
import { keysDisabled, meshDissolved } from "../../committee/core/disabled-keys.js";
import { HistoryMark } from "../../committee/node/chain/history-mark.js";
import { readSettings } from "../../daemon/settings.js";
import { nowSeconds } from "../shared/trust.js";
import { type Finding, attempt, failure, ok, problem, warning, timeLeft } from "./finding.js";
import { checkCandidates } from "./candidate-check.js";
import { conditionFinding } from "./condition-finding.js";
import type { Examined } from "./folder-checks.js";
import { checkBudgets } from "./grant-budgets.js";
import { deadlineFinding } from "./grant-ends.js";
import { checkAuthorship, checkLeftOut, checkRootKey } from "./root-checks.js";
import { checkMissingFleets } from "./missing-fleets.js";
import { checkShards } from "./shard-checks.js";
import { SYNCHRONISE, checkBundle, clockFinding, reportsOf, tooOldFindings } from "./swarm-checks.js";
import { checkFleetScopes } from "./fleet-scopes.js";
import { checkFleetProfiles } from "./fleet-profiles.js";
import { checkTightenedFleets } from "./tightened-fleets.js";
import { checkUpgrades } from "./upgrade-checks.js";
import { checkLifetimes, checkOutageBudget } from "./short-lifetimes.js";
import { memberNamed } from "../../committee/core/operator-name.js";

/** A node is considered behind if its newest block is older than this (ten Ethereum slots). */
const STALE_SECONDS = 120;

export interface LedgerFindings {
  readonly ofMesh: readonly Finding[];
  readonly byFolder: ReadonlyMap<Examined, readonly Finding[]>;
}

const REPEATED_ENDPOINT = warning(
  "node",
  "`rpc` of the mesh file repeats an endpoint, which has only one vote",
  'Replace the repeat by an independent endpoint. If it is your own node, list it once and first, with `"ownNode": true`.',
);

export async function checkLedger(
  mesh: MeshFile,
  folders: readonly Examined[],
  operatorNames: readonly string[] = [],
  passphrase?: (folder: string) => Promise<string>,
): Promise<LedgerFindings> {
  const byFolder = new Map<Examined, readonly Finding[]>();
  const ofMesh: Finding[] = [];
  const hasDaemon = folders.some(({ role }) => role === "validator" || role === "holder");
  try {
    await withLedger(mesh, async (ledger) => {
      const finalityBlocks = Number((await ledger.contracts.anchor.parameters()).finalityBlocks);
      const list = distinctEndpoints(mesh);
      if (list.rpc.length < mesh.rpc.length) ofMesh.push(REPEATED_ENDPOINT);
      const nodes = await Promise.all(list.rpc.map((url) => checkNode(mesh, url, finalityBlocks)));
      const usable = nodes.filter((findings) => findings.every(({ level }) => level !== "problem")).length;
      const isEnough = !hasDaemon || usable >= quorumRule(list.rpc.length, list).quorum;
      const softened = (one: Finding): Finding =>
        one.level === "problem" && isEnough ? { ...one, level: "warning" } : one;
      ofMesh.push(...nodes.flat().map(softened));
      const naming = await falseNaming(ledger.places, ledger.endpoint.provider);
      if (naming !== undefined) ofMesh.push(failure("successor", naming));
      const status = await meshStatus(ledger, operatorNames);
      if (status.dissolved !== undefined) return void ofMesh.push(failure("signing", meshDissolved()));
      if (status.recovery !== undefined)
        ofMesh.push(warning("recovery", status.recovery.message, status.recovery.remedy));
      if (status.keysStolen === true) ofMesh.push(failure("signing", keysDisabled()));
      ofMesh.push(...(await checkSwarm(ledger, status)), ...tooOldFindings(status.members), ...nodeFindings(status));
      ofMesh.push(...(await attempt("certificate", () => checkLeftOut(ledger))));
      for (const { path } of folders.filter(({ role }) => role === "operator")) {
        ofMesh.push(...(await attempt("certificate", () => checkAuthorship(ledger, path))));
        ofMesh.push(...(await attempt("root-key", () => checkRootKey(ledger, path))));
      }
      ofMesh.push(...(await attempt("deadline", () => checkDeadlines(ledger, status, folders))));
      // Only the founder can act on these warnings, which would fail `--strict` for all other roles.
      if (folders.some(({ role }) => role === "operator")) {
        ofMesh.push(...(await attempt("upgrade", () => checkUpgrades(ledger))));
        ofMesh.push(...(await attempt("upgrade", () => checkOutageBudget(ledger))));
        ofMesh.push(...(await attempt("registration", () => checkCandidates(ledger, status))));
      }
      for (const folder of folders) byFolder.set(folder, await checkMember(folder, ledger, status, passphrase));
    });
  } catch (error) {
    ofMesh.push(failure("node", error));
  }
  return { ofMesh, byFolder };
}

async function checkNode(mesh: MeshFile, url: string, finalityBlocks: number): Promise<readonly Finding[]> {
  const endpoint = new Endpoint({ url, chainId: mesh.chainId });
  const { label } = endpoint;
  return attempt("node", async () => {
    await expectAnchor(endpoint, mesh.anchor, mesh.deployedBlock);
    const fit = await attempt("node", async () => {
      await expectFitNodes([endpoint], finalityBlocks);
      return ageFinding(label, nowSeconds() - (await blockTime(endpoint)));
    });
    const history = await attempt("history", async () => {
      const { head, firstBlock, lack } = await historyOfNode(endpoint, mesh.deployedBlock);
      if (lack === undefined) return ok("history", `${label} has all blocks of the mesh`);
      if (head - firstBlock < NEEDED_BLOCKS) return failure("history", lack);
      return ok("history", `${label} has the blocks from ${firstBlock} on; snapshots replace the earlier ones`);
    });
    return [...fit, ...history];
  }).finally(() => endpoint.close());
}

/** @param age of the node's newest block by this machine's clock, in seconds */
export function ageFinding(label: string, age: number): Finding {
  if (age < -CLOCK_SKEW_SECONDS)
    return problem("clock", `this machine's clock is ${-age} s behind the newest block of ${label}`, SYNCHRONISE);
  if (age <= STALE_SECONDS) return ok("node", `${label} serves the mesh, with final blocks and proofs`);
  const remedy = "Check that the node has peers and is synchronised, and that this machine's clock is not ahead.";
  return problem("node", `the newest block of ${label} is ${age} s old`, remedy);
}

/** Reports the votes on a consortium's ledger, with the mesh's margin. */
export function nodeFindings({ ledgerNodes, mayFail = 0 }: Pick<MeshStatus, "ledgerNodes" | "mayFail">): Finding[] {
  if (ledgerNodes === undefined) return [];
  const words = describeNodes(ledgerNodes);
  if (ledgerNodes.isHalted || ledgerNodes.voting < ledgerNodes.needed) return [problem("node", words, NODES_REMEDY)];
  const text = `${words}; ${Math.max(0, mayFail)} more of the validators and nodes may fail`;
  return [isComplete(ledgerNodes) ? ok("node", text) : warning("node", text, NODES_REMEDY)];
}

async function checkSwarm(ledger: MeshLedger, { members, office, signing }: MeshStatus): Promise<Finding[]> {
  if (office === undefined) {
    return [
      warning(
        "signing",
        "the mesh has no group keys yet",
        "Start its validators; `swarmkeep mesh next` shows what is missing.",
      ),
    ];
  }
  const answering = members.filter(({ answers }) => answers === true).map(({ endpoint }) => endpoint);
  const away = members.filter((one) => one.seat !== undefined && one.problem !== undefined && !one.tooOld);
  const count = `${signing.ready} validators are ready to sign, and ${signing.needed} are needed`;
  const text = `${count}; not ready: ${away.map((one) => `${memberNamed(one)} ${one.condition ? describeCondition(one.condition) : one.problem}`).join("; ")}`;
  const remedy =
    "Their operators have to start them, and run `swarmkeep doctor`. If they run, check this machine's network.";
  const findings = [
    signing.canSign && away.length === 0
      ? ok("signing", count)
      : (signing.canSign ? warning : problem)("signing", away.length === 0 ? count : text, remedy),
    ...[clockFinding([...(await reportsOf(answering)).reports.values()].map(({ ahead }) => ahead)) ?? []].flat(),
  ];
  if (!office.certified) {
    return [
      ...findings,
      problem(
        "certificate",
        "the root CA has not certified the group keys",
        "The founder has to run `swarmkeep mesh certify`.",
      ),
    ];
  }
  if (answering.length === 0) return findings;
  const issuer = async (): Promise<Finding[]> =>
    (await issuerStatus(ledger)).report.warnings.map((one) =>
      warning("certificate", one, "`swarmkeep mesh issuer show` has the details."),
    );
  return [
    ...findings,
    ...(await attempt("certificate", () => checkBundle(answering, ledger.mesh.rootFingerprint))),
    ...(await attempt("certificate", issuer)),
  ];
}

/** A registrar sees all its own deadlines, and operators see the urgent ones of all registrars. */
async function checkDeadlines(
  ledger: MeshLedger,
  status: MeshStatus,
  folders: readonly Examined[],
): Promise<Finding[]> {
  const [{ deadlines: all, fleets }, now] = [await readEndings(ledger, JOINT_DEADLINES), nowSeconds()];
  // `checkSwarm` reports validators that do not serve their documents.
  const ofDocuments = (await issuerStatus(ledger).catch(() => undefined))?.deadlines ?? [];
  const first = failureOfMesh(status, { deadlines: [...all, ...ofDocuments], fleets }, now);
  const registrars = folders.filter(({ role }) => role === "registrar");
  const accounts = await Promise.all(registrars.map(({ path }) => accountOf(path).catch(() => undefined)));
  const isOperator = folders.some(({ role }) => role === "operator" || role === "validator");
  const own = all.filter(({ registrar }) => registrar === undefined || accounts.includes(registrar));
  const shown = [...new Set([...own, ...(isOperator ? mostUrgent(all, now) : [])])].map((one) =>
    deadlineFinding(one, now),
  );
  return first === undefined ? shown : [timeLeft(first, status.signing.canSign, now), ...shown];
}

async function checkMember(
  { path, role }: Examined,
  ledger: MeshLedger,
  status: MeshStatus,
  passphrase?: (folder: string) => Promise<string>,
): Promise<Finding[]> {
  const { endpoint, mesh } = ledger;
  const history = await attempt("history", async () => {
    const finalityBlocks = Number(status.parameters.finalityBlocks);
    await new HistoryMark(join(path, "finalised.json")).check(
      new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks }),
    );
    return [];
  });
  // Ignore a damaged account file here; the file check reports it.
  const account = await accountOf(path).catch(() => undefined);
  if (account === undefined) return [...history];
  const member = status.members.find((one) => one.account === account);
  const balance = await attempt("balance", async () => {
    const seats = status.office?.seats ?? status.quorum.seats;
    const postEvery = role === "validator" ? ((await readSettings(path)).postEvery ?? 1) : undefined;
    const gas =
      postEvery === undefined
        ? 0
        : memberGas({ chainId: mesh.chainId, seats, parameters: status.parameters }, postEvery);
    const funds = fundsOf(await balanceOf(endpoint, account), await gasPriceOf(endpoint), gas);
    const has = `the account ${account} has ${roughEther(funds.balance)}`;
    const remedy = `Send ether to it on chain ${mesh.chainId}.`;
    if (funds.warning === undefined)
      return ok("balance", funds.daysLeft === undefined ? has : `${has}, for about ${Math.floor(funds.daysLeft)} days`);
    if (postEvery === undefined)
      return warning("balance", `${has}, which may be too little for its next transaction`, remedy);
    return (funds.daysLeft === 0 ? problem : warning)("balance", `the account ${account} ${funds.warning}`, remedy);
  });
  const keys = role === "registrar" ? await attempt("channel-keys", () => checkChannelKeys(mesh, account, path)) : [];
  const budgets = role === "registrar" ? await attempt("deadline", () => checkBudgets(ledger, account)) : [];
  const fleets =
    role === "registrar" ? await attempt("fleets", () => checkTightenedFleets(ledger, account, path, passphrase)) : [];
  const profiles = role === "registrar" ? await attempt("fleets", () => checkFleetProfiles(ledger, account, path)) : [];
  const scopes = role === "registrar" ? await attempt("fleets", () => checkFleetScopes(ledger, account, path)) : [];
  const lifetimes = ["registrar", "operator"].includes(role)
    ? await attempt("fleets", () => checkLifetimes(ledger, role === "registrar" ? { account, path } : undefined))
    : [];
  return [
    ...history,
    ...balance,
    ...fleets,
    ...profiles,
    ...scopes,
    ...lifetimes,
    ...(role === "registrar" ? await attempt("batches", () => checkMissingFleets(ledger, account, path)) : []),
    ...(role === "registrar" ? await attempt("shards", () => checkShards(ledger, account, path)) : []),
    ...budgets,
    ...keys,
    ...(role === "validator" ? standingOf(member) : []),
  ];
}

async function checkChannelKeys(mesh: MeshFile, address: string, path: string): Promise<Finding[]> {
  const { holdings, shortages, unread } = await checkKeys({ mesh, address, batches: join(path, "batches") });
  const findings = [
    ...shortages.map((one) => (one.blocksEnrolment ? problem : warning)("channel-keys", one.message, one.remedy)),
    ...unread.map((error) => failure("channel-keys", error)),
  ];
  return findings.length > 0 || holdings.length === 0 ? findings : [ok("channel-keys", "no member lacks channel keys")];
}

export function standingOf(member: MeshStatus["members"][number] | undefined): Finding[] {
  if (member === undefined) {
    return [
      warning(
        "registration",
        "it is not a candidate of this mesh",
        "Send its member.json to the founder; `swarmkeep mesh next` shows the steps.",
      ),
    ];
  }
  const { state, seat, endpoint, answers, problem: fault, condition } = member;
  const registration =
    state === "active"
      ? ok("registration", seat === undefined ? "it is a candidate without a seat" : `it has seat ${seat}`)
      : warning(
          "registration",
          `its state on the ledger is ${state}`,
          "`swarmkeep mesh next` shows its steps; an admitted validator registers when it starts.",
        );
  if (answers === undefined) return [registration];
  if (!answers) {
    const remedy =
      "Start it, and open or forward this port. If the address is wrong, give `validator init` another --endpoint.";
    return [
      registration,
      problem("reachability", `it does not answer at its registered address ${endpoint}: ${fault}`, remedy),
    ];
  }
  return [
    registration,
    fault === undefined || condition === undefined
      ? ok("reachability", `it answers at ${endpoint}`)
      : conditionFinding(condition),
  ];
}
