/** The files for systemd from deploy/systemd, and the maintainer scripts from deploy/debian that manage the units. */
import { readdirSync } from "node:fs";
import { join } from "node:path";

import { CHECKOUT, readSource } from "./files.js";

export type ProgramPackage = "swarmkeep" | "swarmkeep-agent";

const unitText = (unit: string): string => readSource(`deploy/systemd/${unit}`);
const isOfUser = (unit: string): boolean => /^WantedBy=default\.target$/m.test(unitText(unit));

function unitsOf(name: ProgramPackage): string[] {
  const all = readdirSync(join(CHECKOUT, "deploy/systemd")).filter((file) => /^swarmkeep-.*\.[a-z]+$/.test(file));
  return name === "swarmkeep" ? all : all.filter((unit) => /^swarmkeep-(device|reload)\b/.test(unit));
}

/** Returns the entries of sysusers.conf or tmpfiles.conf, without the comments on installing by hand. */
function entriesOf(file: string, name: ProgramPackage): string {
  const isOfOtherRole = (line: string): boolean => /swarmkeep-(?!device\b|tls\b)/.test(line);
  const lines = readSource(`deploy/systemd/${file}`).split("\n");
  const kept = lines.filter((line) => /^[^#]/.test(line) && (name === "swarmkeep" || !isOfOtherRole(line)));
  return `${kept.join("\n")}\n`;
}

/** Returns a drop-in that lets swarmkeep-up.service use geth, since the package has no anvil. */
function upOnGeth(): string {
  const command = /^ExecStart=.*$/m.exec(unitText("swarmkeep-up.service"))?.[0];
  return `# The package has no anvil, so this unit needs swarmkeep-engines.\n[Service]\nExecStart=\n${command} --node geth\n`;
}

/** Returns the units, users and folders of a package: the texts of the files, by path. */
export function systemdFiles(name: ProgramPackage): Record<string, string> {
  const units = unitsOf(name).map((unit): [string, string] => [
    `usr/lib/systemd/${isOfUser(unit) ? "user" : "system"}/${unit}`,
    unitText(unit),
  ]);
  return {
    ...Object.fromEntries(units),
    ...(name === "swarmkeep" && { "usr/lib/systemd/system/swarmkeep-up.service.d/10-geth.conf": upOnGeth() }),
    "usr/lib/sysusers.d/swarmkeep.conf": entriesOf("sysusers.conf", name),
    "usr/lib/tmpfiles.d/swarmkeep.conf": entriesOf("tmpfiles.conf", name),
  };
}

/** Returns a file of deploy/debian, with each `@NAME@` replaced. */
export function filled(template: string, values: Readonly<Record<string, string>>): string {
  return readSource(`deploy/debian/${template}`).replace(/@([A-Z]+)@/g, (_, name: string) => {
    if (values[name] === undefined) throw new Error(`${template} needs a value for ${name}`);
    return values[name];
  });
}

/** Returns arguments for `systemctl list-units` that also match the instances of templates. */
function patternsOf(units: readonly string[]): string {
  return units.map((unit) => `'${unit.replace("@", "@*")}'`).join(" ");
}

export function programScripts(name: ProgramPackage): Record<string, string> {
  const isServer = name === "swarmkeep";
  const values = {
    PACKAGE: name,
    OTHER: isServer ? "swarmkeep-agent" : "swarmkeep",
    GUARD: isServer ? readSource("deploy/debian/server.guard") : "",
    UNITS: patternsOf(unitsOf(name).filter((unit) => !isOfUser(unit))),
  };
  return Object.fromEntries(["postinst", "prerm", "postrm"].map((script) => [script, filled(script, values)]));
}

export function engineScripts(): Record<string, string> {
  const units = unitsOf("swarmkeep").filter((unit) => /^ExecStart=.* swarmkeep (chain|up) /m.test(unitText(unit)));
  return { postinst: filled("engines.postinst", { UNITS: patternsOf(units) }) };
}
