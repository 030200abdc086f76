/** Questions to the person who runs a command. */
import { createInterface } from "node:readline/promises";

import type { Terminal } from "../../committee/client/mesh/key-holders.js";

/** Writes to the standard error, and asks only at a terminal: scripts have their own checks. */
export function ownTerminal(): Terminal {
  const isTerminal = process.stdin.isTTY && process.stderr.isTTY;
  return { write: (text) => void process.stderr.write(text), ask: isTerminal ? askAtTerminal : undefined };
}

async function askAtTerminal(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  try {
    return await terminal.question(question);
  } finally {
    terminal.close();
  }
}
