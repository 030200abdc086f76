/** Compares the npm scripts, environment variables and pages that a text names with the checkout. */
import { existsSync, readFileSync } from "node:fs";

import { headingsOf } from "../headings.js";
import type { Fault } from "./faults.js";

const read = (path: string): string => readFileSync(path, "utf8");
const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };

/** Returns whether the last program of a script declares an option. Those of other programs are accepted. */
export function scriptHas(script: string, option: string): boolean {
  if (script === "test") return ["--grep", "--bail", "--parallel"].includes(option);
  const command = scripts[script === "test:all" ? "test:gate" : script] ?? "";
  const file = /(scripts\/tooling\/(?:gate\/main\.ts|\w+\.mjs)|src\/demo\/\w+\.js)(?!.*gate\/main)[^&]*$/.exec(
    command,
  )?.[1];
  const declared = new RegExp(`[" ]${option.slice(2)}"?: (flag|text|number|\\{ type)|"${option}[" ]`);
  return file === undefined || option === "--help" || declared.test(read(file.replace(/\.js$/, ".ts")));
}

/** Returns the variables that a source reads or sets, as opposed to those in its messages. */
export function variablesOf(source: string): string[] {
  return (
    source.match(/SWARMKEEP_(?:(?<=\w\.SWARMKEEP_)\w+|(?<="SWARMKEEP_)\w+(?=")|(?<=[{, ] SWARMKEEP_)\w+(?=: ))/g) ?? []
  );
}

export function unknownNamesIn(text: string, isVariable: (name: string) => boolean): Fault[] {
  const faults: Fault[] = [];
  const lacks = (kind: string, word: string): unknown => faults.push({ word, problem: `there is no ${kind} ${word}` });
  for (const [, script = "test", rest = ""] of text.matchAll(
    /npm (?:test|run (?:-s |--silent )?([a-z]+(?:[:-][a-z]+)*))( -- [^`\n]*)?/g,
  )) {
    if (!(script in scripts)) lacks("script", script);
    for (const [option] of rest.matchAll(/--[a-z-]+/g)) if (!scriptHas(script, option)) lacks("option", option);
  }
  // After -D, the name is a variable of CMake.
  for (const [name] of text.matchAll(/(?<!-D)SWARMKEEP_\w*[A-Z0-9]\b/g)) if (!isVariable(name)) lacks("variable", name);
  for (const [link, page = "", anchor] of text.matchAll(/(?<![\w/-])(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)) {
    if (!existsSync(page) || (anchor !== undefined && !headingsOf(read(page)).includes(anchor))) lacks("page", link);
  }
  return faults;
}
