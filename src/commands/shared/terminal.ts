/** Questions to the person who runs a command. */
import { createInterface } from "node:readline/promises";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { pasteable } from "../../base/runtime/service-role.js";
import type { CommandContext } from "../../terminal/command.js";

export interface Terminal {
  readonly write: (text: string) => void;
  /** Undefined without a terminal. */
  readonly ask: ((question: string) => Promise<string>) | undefined;
}

/** Returns a prompt on the standard error. It asks questions only at a terminal, so that scripts do not block. */
export function ownTerminal(): Terminal {
  const isTerminal = process.stdin.isTTY && process.stderr.isTTY;
  return { write: (text) => void process.stderr.write(pasteable(text)), ask: isTerminal ? askAtTerminal : undefined };
}

/** Returns whether a person at the terminal answers with yes. */
export async function agrees({ ask }: Pick<Terminal, "ask">, question: string): Promise<boolean> {
  return ask !== undefined && /^y(es)?$/i.test((await ask(`${question} [y/N] `)).trim());
}

/** The option of every command that calls `confirmPermanent`. */
export const YES = ["--yes", "make the permanent change without asking; required without a terminal"] as const;

export interface Consent {
  readonly yes?: boolean | undefined;
}

interface Prompt {
  readonly question?: string;
  readonly terminal?: Terminal;
}

/**
 * Requires `--yes`, or else describes a change that cannot be undone, and requires a yes at a terminal.
 * @throws SwarmkeepError `not-confirmed`
 */
export async function confirmPermanent(
  { globals }: Pick<CommandContext, "globals">,
  { yes }: Consent,
  describe: () => readonly string[] | Promise<readonly string[]>,
  { question = "This cannot be undone. Continue?", terminal = ownTerminal() }: Prompt = {},
): Promise<void> {
  if (yes === true) return;
  const change = await describe();
  if (terminal.ask !== undefined || globals.json !== true) terminal.write(`${change.join("\n")}\n`);
  if (terminal.ask === undefined) {
    throw new SwarmkeepError("the change is permanent, and there is no terminal to confirm it", {
      kind: "refused",
      code: "not-confirmed",
      advice: "Check the change, and run the command again at a terminal, or with --yes.",
      details: { change },
    });
  }
  if (await agrees(terminal, question)) return;
  throw new SwarmkeepError("the change was not made: the answer was not y", {
    kind: "refused",
    code: "not-confirmed",
    advice: "Run the command again and answer with y, or give --yes.",
  });
}

/** Returns an empty answer if the input ends, as by Ctrl-D. */
async function askAtTerminal(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const ended = new Promise<undefined>((resolve) => terminal.once("close", () => resolve(undefined)));
  try {
    const answer = await Promise.race([ended, terminal.question(question).catch(() => undefined)]);
    if (answer === undefined) process.stderr.write("\n");
    return answer ?? "";
  } finally {
    terminal.close();
  }
}
