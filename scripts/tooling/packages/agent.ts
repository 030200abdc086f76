/** The package `swarmkeep-agent`: the commands of a device. */
import { cpSync, existsSync, mkdtempSync } from "node:fs";
import { dirname, join } from "node:path";

import { bundleAgent } from "./agent-bundle.js";
import type { Control } from "./archive.js";
import { type Architecture, lockedPin, unpack } from "./downloads.js";
import { CHECKOUT, copy, copyFolder } from "./files.js";
import { addPkcs11 } from "./pkcs11.js";
import { HOME, addFrame, addHelp, addNode, programControl } from "./program.js";

const DESCRIPTION = [
  "agent that keeps a device's certificate from a Swarmkeep mesh current",
  "The command swarmkeep with the commands of a device. It has its own Node.js,",
  "and a systemd unit. The package swarmkeep has the commands of all roles.",
];

/** Files that the program loads with `require` or names by path, and their licences. */
const UNBUNDLED = [
  "node_modules/@chainsafe/blst/index.js",
  "node_modules/@chainsafe/blst/package.json",
  "node_modules/@chainsafe/blst/LICENSE",
  "node_modules/hash-wasm/dist/keccak.umd.min.js",
  "node_modules/hash-wasm/package.json",
  "node_modules/hash-wasm/LICENSE",
  "native/nsm.c",
];

const BLST: Readonly<Record<Architecture, string>> = {
  amd64: "@chainsafe/blst-linux-x64-gnu",
  arm64: "@chainsafe/blst-linux-arm64-gnu",
};

function addBlst(root: string, architecture: Architecture): void {
  const folder = mkdtempSync(`${root}-blst-`);
  unpack(lockedPin(BLST[architecture]), folder);
  copyFolder(folder, join(root, HOME, "node_modules", BLST[architecture]));
}

/** Stages the files that all architectures share. */
async function stageShared(root: string): Promise<void> {
  await bundleAgent(join(root, HOME));
  for (const file of UNBUNDLED) copy(join(CHECKOUT, file), join(root, HOME, file));
  addFrame(root, "swarmkeep-agent");
  const runnable = `${root}-runnable`;
  cpSync(root, runnable, { recursive: true });
  addBlst(runnable, "amd64");
  addHelp(runnable, root);
}

export async function stageAgent(root: string, architecture: Architecture): Promise<Control> {
  const shared = join(dirname(root), "agent-shared");
  if (!existsSync(shared)) await stageShared(shared);
  cpSync(shared, root, { recursive: true });
  addBlst(root, architecture);
  if (architecture === "amd64") addPkcs11(root);
  addNode(root, "swarmkeep-agent", architecture);
  return programControl("swarmkeep-agent", architecture, DESCRIPTION);
}
