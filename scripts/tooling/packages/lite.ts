/** The archives of swarmkeep-lite: a static program for each processor, and sources that build without a network. */
import { readFileSync, readdirSync, renameSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";

import manifest from "../../../package.json" with { type: "json" };
import { CHECKOUT, commitTime, copy, copyFolder, output } from "./files.js";
import { LITE_SOURCES, PROCESSORS, type Processor, staticAgent, zigFolder } from "./lite-programs.js";

const nameOf = (kind: string): string => `swarmkeep-lite-${manifest.version}-${kind}`;
const GUIDE = "docs/devices/small-devices.md";

/** Returns the folders of the dependencies that a build has used: the cache may have earlier versions too. */
function dependenciesOf(build: string): string[] {
  const commands = readFileSync(join(build, "compile_commands.json"), "utf8");
  return readdirSync(LITE_SOURCES).filter((name) => commands.includes(`/lite-sources/${name}/`));
}

function addTexts(root: string, dependencies: readonly string[]): void {
  copy(join(CHECKOUT, "LICENSE"), join(root, "LICENSE"));
  copy(join(CHECKOUT, GUIDE), join(root, basename(GUIDE)));
  for (const name of dependencies) {
    // blst's files name the Apache License 2.0, but its crate lacks the text.
    const folder = name.startsWith("blst-") ? CHECKOUT : join(LITE_SOURCES, name);
    copy(join(folder, "LICENSE"), join(root, "licenses", `${name}.txt`));
  }
}

/** Copies the committed files of a folder of the checkout. */
function addCommitted(folder: string, to: string): void {
  for (const file of output("git", ["ls-files", "-z"], join(CHECKOUT, folder)).split("\0").filter(Boolean)) {
    const from = join(CHECKOUT, folder, file);
    copy(from, join(to, file), (statSync(from).mode & 0o100) === 0 ? 0o644 : 0o755);
  }
}

function pack(root: string, folder: string): string {
  const file = join(folder, `${basename(root)}.tar.gz`);
  const fixed = [
    "--sort=name",
    `--mtime=@${commitTime().getTime() / 1000}`,
    "--owner=0",
    "--group=0",
    "--numeric-owner",
  ];
  const words = ["--create", ...fixed, "--use-compress-program=gzip -9n", "--file", `${file}.part`, basename(root)];
  output("tar", words, dirname(root), { LC_ALL: "C" });
  renameSync(`${file}.part`, file);
  return file;
}

/** Writes the archives into `folder`, and yields each with the folder of its files. */
export function* liteArchives(work: string, folder: string): Generator<{ file: string; root: string }> {
  let dependencies: string[] = [];
  for (const processor of Object.keys(PROCESSORS) as Processor[]) {
    const [root, build] = [join(work, nameOf(processor)), join(work, `lite-${processor}`)];
    copy(staticAgent(processor, build), join(root, "swarmkeep-lite"), 0o755);
    dependencies = dependenciesOf(build);
    addCommitted("embedded/service", root);
    addTexts(root, dependencies);
    copy(join(zigFolder(), "lib/libc/musl/COPYRIGHT"), join(root, "licenses/musl.txt"));
    copy(join(zigFolder(), "LICENSE"), join(root, "licenses/zig.txt"));
    yield { file: pack(root, folder), root };
  }
  const root = join(work, nameOf("source"));
  addCommitted("embedded", join(root, "embedded"));
  for (const name of dependencies) copyFolder(join(LITE_SOURCES, name), join(root, "embedded/vendor", name));
  addTexts(root, dependencies);
  yield { file: pack(root, folder), root };
}
