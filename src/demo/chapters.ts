/** The chapters of the demonstration, one for each part. Each opens with its idea, and ends with its page in the explorer. */
import { linkTo } from "../local/explorer-links.js";
import { explorerAddress } from "../local/explorer-process.js";
import type { Running } from "../local/local-mesh.js";
import type { Progress } from "../terminal/progress.js";

/** In the order in which they are told. Each idea is one sentence, in lines that fit a terminal. */
const CHAPTERS = {
  "A swarm that is its own CA": [
    "Servers and devices stake as validators in a registry, and a committee of them, drawn for each epoch,",
    "issues and revokes certificates with threshold BLS signatures, under a key that no member holds.",
  ],
  "Key shards": [
    "A device rebuilds a short-lived key from a threshold of shards, either the committee's partial signatures",
    "or Shamir shares at holders, as the shard map on the ledger prescribes, and derives one-time keys from it.",
  ],
  Sealing: [
    "A device encrypts under the key from its shards with an IV derived from that key and the data, so that",
    "it draws no nonce that a restored or cloned device could repeat.",
  ],
  Custody: [
    "A customer's key exists only as Shamir shares at custodians, and each use asks a minimal set of them,",
    "chosen by latency, trust and bandwidth.",
  ],
  Attestation: [
    "A quorum of the committee checks the evidence of what a machine has booted against a policy on the",
    "ledger, and only an approved machine gets its certificate and shards.",
  ],
} as const;

type Chapter = keyof typeof CHAPTERS;

export interface Page {
  /** What the page shows. */
  readonly shows: string;
  readonly path: string;
}

export function sayHeading(progress: Progress, text: string): void {
  progress.say(`\n${process.stdout.isTTY ? `\u001b[1m${text}\u001b[0m` : text}`);
}

export function sayParagraph(progress: Progress, lines: readonly string[]): void {
  progress.say(lines.map((line) => `    ${line}\n`).join(""));
}

export function openChapter(progress: Progress, chapter: Chapter): void {
  const titles = Object.keys(CHAPTERS);
  sayHeading(progress, `${titles.indexOf(chapter) + 1}/${titles.length} ${chapter}`);
  sayParagraph(progress, CHAPTERS[chapter]);
}

/** Prints the link to a page, with the access key. @param page undefined if this mesh lacks the chapter's part */
export function sayPage(progress: Progress, running: Running, page: Page | undefined): void {
  if (page !== undefined) progress.say(`\n  → ${page.shows}:\n    ${linkTo(explorerAddress(running), page.path)}`);
}
