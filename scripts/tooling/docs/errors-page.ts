/** Generates docs/reference/errors.md, with a table for each part. */
import { type Place, errorsByFile } from "./source-errors.js";

const HEAD = `# Errors

Every error has a stable code for programs, a message with the cause, and advice. With \`--json\` a command prints
\`{"error":{"code","kind","message","advice","details"}}\`; servers respond with the same fields. The kind determines the exit code
([commands](commands.md)). "…" is a placeholder for values. Errors of contracts are documented in \`contracts/interfaces\`.
The [P-256 issuer](../options/issuer.md), which some of these errors concern, is experimental.

Errors are grouped by the part that reports them. A code can have several causes, in several parts, so search the whole page.
`;

/** The headings, with the beginnings of their paths below `src`. A file belongs to the first one that matches. */
const PARTS: Readonly<Record<string, readonly string[]>> = {
  Certificates: ["ca/", "issuer/", "commands/certificates/"],
  Devices: ["device/", "commands/device/"],
  Fleets: ["fleet/", "registrar/", "commands/fleet/"],
  EST: ["est/"],
  ACME: ["acme/"],
  CoAP: ["coap/"],
  "Shards and sealing": ["shards/", "sealing/", "commands/shards/", "commands/sealing/"],
  Custody: ["custody/", "commands/custody/"],
  Attestation: ["attestation/", "commands/attestation/"],
  Validators: ["committee/", "daemon/", "commands/committee/", "commands/validator/"],
  "Founding and governance": ["operator/", "invitation/", "commands/mesh/", "commands/invitations/"],
  Ledger: ["ledger/"],
  "Consortium nodes": ["chain/", "commands/chain"],
  Explorer: ["explorer/", "commands/explorer"],
  "Local and test meshes": ["local/", "hardhat/", "demo/", "testing/"],
  "Command line": ["cli/", "terminal/", "commands/"],
  "Verification and cryptography": ["base/encoding/", "base/crypto/", "base/statements/"],
  "Files and networking": ["base/"],
};

function partOf(file: string): string {
  const [part] = Object.entries(PARTS).find(([, starts]) => starts.some((start) => file.startsWith(start))) ?? [];
  if (part === undefined) throw new Error(`src/${file} has errors: add its folder to PARTS in ${import.meta.filename}`);
  return part;
}

function cell(text: string): string {
  const plain = text
    .trim()
    .replace(/[.;]$/, "")
    .replaceAll(/…(?: ?…)+/g, "…");
  return plain.replaceAll("|", "\\|").replaceAll("<", "\\<").replaceAll("\n", " ");
}

function table(places: readonly Place[]): string {
  const rows = places.map(({ code, problem, advice }) => `| \`${code}\` | ${cell(problem)} | ${cell(advice)} |\n`);
  return `| code | cause | remedy |\n|---|---|---|\n${[...new Set(rows)].toSorted().join("")}`;
}

export function errorsPage(sources: string): string {
  const parts = new Map(Object.keys(PARTS).map((part): [string, Place[]] => [part, []]));
  for (const [file, places] of errorsByFile(sources)) if (places.length > 0) parts.get(partOf(file))?.push(...places);
  const links = [...parts.keys()].map((part) => `- [${part}](#${part.toLowerCase().replaceAll(" ", "-")})\n`);
  return [HEAD, links.join(""), ...[...parts].map(([part, places]) => `## ${part}\n\n${table(places)}`)].join("\n");
}
