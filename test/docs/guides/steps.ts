/**
 * Reads the commands of the tutorial and the guides, with the results that the pages promise.
 * docs/internals/writing-tests.md has the notation.
 */
import { readFileSync } from "node:fs";

const MACHINES = [
  "each validator",
  "one validator",
  "each site",
  "each other site",
  "one site",
  "restored site",
  "registrar",
  "one device",
  "new device",
] as const;

export interface Step {
  /** Page and line, for messages. */
  readonly place: string;
  /** The heading above it. */
  readonly section: string;
  /** As on the page; a loop, a function or a here-document has several lines. */
  readonly text: string;
  /** The comment at the end of the command, without `#`. */
  readonly comment: string;
  /** Patterns of `#>` lines. */
  readonly prints: readonly RegExp[];
  readonly exitCode: number;
  readonly runsOn: "own machine" | (typeof MACHINES)[number];
  readonly isRepeated: boolean;
  readonly isDaemon: boolean;
  /** The reason, if its block is marked as not run. */
  readonly notRun: string | undefined;
}

/** Returns the steps of all `sh` blocks. @throws Error if a block is marked without a reason, or begins with a result */
export function stepsOf(page: string, markdown = readFileSync(page, "utf8")): Step[] {
  const lines = markdown.split("\n");
  const steps: Step[] = [];
  let section = "";
  let notRun: string | undefined;
  for (let at = 0; at < lines.length; at++) {
    const line = lines[at] as string;
    const [, indent, language] = /^( *)```(\w*)$/.exec(line) ?? [];
    if (indent !== undefined) {
      const end = lines.indexOf(`${indent}\`\`\``, at + 1);
      if (end < 0) throw new Error(`${page}:${at + 1}: the block has no end`);
      const block = lines.slice(at + 1, end).map((one) => one.slice(indent.length));
      if (language === "sh")
        steps.push(...stepsOfBlock(block, page, at + 2).map((step) => ({ ...step, section, notRun })));
      [at, notRun] = [end, undefined];
    } else if (line.includes("<!-- not run")) {
      notRun = /<!-- not run: (\S.*) -->/.exec(line)?.[1];
      if (notRun === undefined) throw new Error(`${page}:${at + 1}: a block that is not run needs a reason`);
    } else if (line.trim() !== "") {
      section = /^#+ (.+)$/.exec(line)?.[1] ?? section;
      notRun = undefined;
    }
  }
  return steps;
}

function stepsOfBlock(lines: readonly string[], page: string, firstLine: number): Omit<Step, "section" | "notRun">[] {
  const commands: { place: string; text: string; prints: RegExp[] }[] = [];
  let documentEnd: string | undefined;
  for (const [at, line] of lines.entries()) {
    const last = commands.at(-1);
    if (last !== undefined && (documentEnd !== undefined || last.text.endsWith("\\") || /^( |done\b|\}$)/.test(line))) {
      last.text += `\n${line}`;
      if (line === documentEnd) documentEnd = undefined;
    } else if (line.startsWith("#> ")) {
      if (last === undefined) throw new Error(`${page}:${firstLine + at}: a result without a command`);
      last.prints.push(patternOf(line.slice(3)));
    } else if (!/^(#|$)/.test(line)) {
      commands.push({ place: `${page}:${firstLine + at}`, text: line, prints: [] });
      documentEnd = /<<'(\w+)'$/.exec(line)?.[1];
    }
  }
  return commands.map((command) => {
    const [, code = command.text, comment = ""] = /^(.*\S) +# (.*)$/s.exec(command.text) ?? [];
    const inOwnTerminal = comment.includes("keeps running");
    // The tests have no terminal at which to answer.
    const typed = comment.includes("answer y") ? code.replace(/( &)?$/, " --yes$1") : code;
    return {
      ...command,
      text: inOwnTerminal ? `${typed} &` : typed,
      comment,
      exitCode: Number(/exits with (\d+)/.exec(comment)?.[1] ?? 0),
      runsOn: MACHINES.find((who) => comment.includes(who)) ?? "own machine",
      isRepeated: /\brepeat\b/.test(comment),
      isDaemon: inOwnTerminal || code.endsWith(" &"),
    };
  });
}

/** `...` matches anything within a line, and a space any spaces. */
function patternOf(text: string): RegExp {
  const literal = (part: string): string => part.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&").replace(/ +/g, " +");
  return new RegExp(
    text
      .split(/ *\.\.\. */)
      .map(literal)
      .join(".*"),
  );
}
