/** docs/design/figures.md, generated from the committed results. */
import { writeFileSync } from "node:fs";

import { type GasRow, type OffchainRow, goalText, meetsGoal } from "./figure.js";
import { COMMON_SETTINGS, METHODS, methodOf } from "./methods.js";
import { reasonForMiss } from "./misses.js";
import { GAS_FILE, OFFCHAIN_FILE, readRows } from "./results.js";

export const FIGURES = new URL("../docs/design/figures.md", import.meta.url);

/** Figures by which users decide, each with its question and a short unit. */
const HEADLINES: readonly (readonly [operation: string, words: string, unit: string])[] = [
  ["certificateBytes", "Size of a compact certificate", "bytes"],
  ["drlProofBytes1048576", "Size of the proof that one of a million devices is not revoked", "bytes"],
  ["enrolOverRoundTrip", "A device's first certificate", "round trips"],
  ["revocationSeconds", "From a revocation to its refusal by an offline verifier, on a local chain", "s"],
  ["estOverVault", "Certificates by EST of four validators, beside Vault on three nodes", "times as many"],
  ["mutualTlsHandshakesOverPlain", "Mutual TLS with revocation checks, beside plain TLS", "times as many handshakes"],
  ["registerFleet1M", "Registering a million devices", "gas"],
  ["rotation7", "Handing the keys to the next committee of seven", "gas"],
  ["verifySwarmSignature", "Verifying the swarm's signature in a contract", "gas"],
  ["custodySignOverFloor3of5", "A signature by three of five custodians", "times the delay of the network"],
  ["validatorResidentMegabytes", "Memory of an idle validator", "MB"],
  ["agentInstalledMegabytes", "Installed size of the device agent", "MB"],
];

/** A row belongs to the first part that matches its name. The page lists them in the order of `PARTS_SHOWN`. */
const PARTS: readonly (readonly [title: string, operations: RegExp])[] = [
  ["A million devices", /^(shipped|handoverOverSteady|addOne|revoke5000Over)/],
  ["Sealing", /^(seal|gcmSiv)/],
  ["Key shards", /shard|^rebuild/i],
  ["Custody", /custod|KeyDirectory|^anchorLogs/i],
  ["Attestation", /^(attest|verdicts|anonymous|presentationOnChain)|credential/i],
  ["Explorer", /^explorer/],
  [
    "Programs",
    /^(firstStart|hardhat|agent|lite|chip|validator|idle|ledger|upIdle|consortiumIdle|flooded|loopPause)|Unbundled|5Years/,
  ],
  [
    "Certificates",
    /certificate|^(bundle|handover|proofSeconds|burst|overload|drl|crl|enrol|renew|issued|x509|est|acme|mutualTls|provision|registrar|inventory|p256Twin|revo|postHead|registerFleet)/i,
  ],
  ["Committee", /./],
];
const PARTS_SHOWN = [
  "A million devices",
  "Certificates",
  "Key shards",
  "Sealing",
  "Custody",
  "Attestation",
  "Committee",
  "Explorer",
  "Programs",
];

const INTRODUCTION = `This page lists the results of the benchmarks. Each row links to its [method](#methods), and names the version
that was in development when it was measured, with the processor if that was recorded. Rows are not measured again for each version. [Further
measurements](measurements.md) has the values that have no row, [capacity](capacity.md) what to plan, and
[costs](costs.md) the totals.

\`npm run bench\` generates the page from \`bench/results\`. \`npm run bench -- NAME...\` measures single rows; \`gas\`,
\`offchain\`, \`growth\` and \`fleetAt1M\` are groups.`;

/** Returns the text of docs/design/figures.md. */
export function figuresPage(gas: readonly GasRow[], offchain: readonly OffchainRow[]): string {
  const rows: OffchainRow[] = [...gas.map((row) => ({ ...row, value: row.gas, unit: "gas" })), ...offchain];
  const headlines = HEADLINES.map(([operation, words, unit]) => {
    const row = rows.find((one) => one.operation === operation);
    if (row === undefined) throw new RangeError(`there is no result for the headline ${operation}`);
    return [words, `${number(row.value)} ${unit}`, goal(row), row.version, methodLink(operation, `\`${operation}\``)];
  });
  const withGoal = rows.filter((row) => row.goal !== null);
  const missed = withGoal.filter((row) => !meetsGoal(row, row.value));
  const parts = PARTS_SHOWN.map((title) => {
    const own = rows.filter(({ operation }) => PARTS.find(([, pattern]) => pattern.test(operation))?.[0] === title);
    const cells = own.map((row) => [
      `\`${row.operation}\``,
      `${number(row.value)} ${row.unit}`,
      meetsGoal(row, row.value) ? goal(row) : `${goal(row)}: ${reasonForMiss(row.operation) ?? ""}`,
      elsewhere(row),
      row.processor === undefined ? row.version : `${row.version}, on ${row.processor}`,
      methodLink(row.operation),
    ]);
    return `## ${title}\n\n${table(["figure", "value", "goal", "best published elsewhere", "version", "method"], cells)}`;
  });
  const summary = `${missed.length} of the ${withGoal.length} rows with a goal miss it. The tables below mark each with its reason.`;
  return [
    `# Figures\n\n${INTRODUCTION}\n\n${table(["", "value", "goal", "version", "row"], headlines)}`,
    `${summary}\n`,
    ...parts,
    `## Methods\n\n${COMMON_SETTINGS}\n`,
    ...METHODS.map(({ title, text }) => `### ${title}\n\n${text}\n`),
  ].join("\n");
}

function methodLink(operation: string, words?: string): string {
  const { title } = methodOf(operation);
  return `[${words ?? title}](#${title.toLowerCase().replaceAll("'", "").replaceAll(" ", "-")})`;
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |\n`).join("");
}

function number(value: number): string {
  return value.toLocaleString("en-US", { maximumFractionDigits: 3 });
}

function goal(row: OffchainRow): string {
  return `${goalText(row)}${meetsGoal(row, row.value) ? "" : ", **missed**"}`;
}

function elsewhere({ best, source }: OffchainRow): string {
  if (best === null) return source ?? "";
  return source === null ? number(best) : `${number(best)} (${source})`;
}

export function writeFigures(): void {
  writeFileSync(FIGURES, figuresPage(readRows(GAS_FILE), readRows(OFFCHAIN_FILE)));
}
