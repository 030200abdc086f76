/** The commands in the comments of deploy/systemd: lines that begin with `#   $ `. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const SYSTEMD: string = fileURLToPath(new URL("../../deploy/systemd", import.meta.url));

/** Returns the paths of all files in deploy/systemd, relative to that folder. */
export function systemdFiles(): string[] {
  return readdirSync(SYSTEMD, { recursive: true, encoding: "utf8" }).filter((name) => name !== "drop-ins");
}

/** Returns a file's steps. A step is a script of consecutive commands. */
export function stepsOf(file: string): string[] {
  const blocks = readFileSync(join(SYSTEMD, file), "utf8").match(/(?:^# {3}\$ .*\n)+/gm) ?? [];
  return blocks.map((block) => block.replaceAll(/^# {3}\$ /gm, ""));
}
