/** Asks for a passphrase at a terminal. */
import { createInterface } from "node:readline";
import { type Readable, Writable } from "node:stream";

import { SwarmkeepError } from "../base/runtime/errors.js";

export interface Keyboard {
  readonly input: Readable;
  /** Receives the questions, and nothing that is typed. */
  readonly write: (text: string) => void;
}

const OWN: Keyboard = { input: process.stdin, write: (text) => void process.stderr.write(text) };

/**
 * Reads a passphrase without echo; a new one twice, since a mistyped one would lock its folder.
 * @throws SwarmkeepError `passphrase-cancelled` at Ctrl-C or Ctrl-D, `passphrase-differs`
 */
export async function typedPassphrase(
  folder: string | undefined,
  isNew: boolean,
  { input, write } = OWN,
): Promise<string> {
  // Readline switches the terminal's echo off before the first question shows, and its own echo is discarded.
  const discarded = new Writable({ write: (_text, _encoding, done) => done() });
  const terminal = createInterface({ input, output: discarded, terminal: true, historySize: 0 });
  const lines = terminal[Symbol.asyncIterator]();
  const ask = async (question: string): Promise<string> => {
    write(question);
    const { done, value } = await lines.next();
    write("\n");
    if (done !== true) return value;
    throw new SwarmkeepError("no passphrase was typed", {
      kind: "usage",
      code: "passphrase-cancelled",
      advice: "Run the command again, and type the passphrase or give --passphrase-file.",
    });
  };
  try {
    const typed = await ask(
      `${isNew ? "New passphrase" : "Passphrase"}${folder === undefined ? "" : ` for ${folder}`}: `,
    );
    if (!isNew || (await ask("Repeat it: ")) === typed) return typed;
    throw new SwarmkeepError("the two passphrases differ", {
      kind: "usage",
      code: "passphrase-differs",
      advice: "Run the command again, and type the same passphrase twice.",
    });
  } finally {
    terminal.close();
  }
}
