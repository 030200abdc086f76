/**
 * Turns a folder into a Debian package with dpkg-deb. That tool defines the format, and every Debian has it at the version
 * of its release, 1.21 in Debian 12. nfpm would add a download, and help only with formats that Swarmkeep does not build.
 */
import { createHash } from "node:crypto";
import { readFileSync, readdirSync, renameSync, utimesSync } from "node:fs";
import { join } from "node:path";

import manifest from "../../../package.json" with { type: "json" };
import type { Architecture } from "./downloads.js";
import { BuildError, bytesIn, commitTime, filesIn, output, write } from "./files.js";
import { librariesIn } from "./libraries.js";

/** The first version with zstd, which packs Node in seconds where xz takes a minute. */
const OLDEST_DPKG = "1.21.18";

export interface Control {
  readonly name: string;
  readonly architecture: Architecture;
  /** Dependencies besides the libraries that the binaries need. */
  readonly depends?: readonly string[];
  /** Other relations to packages, such as `Conflicts`. */
  readonly relations: Readonly<Record<string, string>>;
  /** The summary, and then the lines of the description. */
  readonly description: readonly string[];
  /** Maintainer scripts by name. */
  readonly scripts: Readonly<Record<string, string>>;
}

export function expectDpkg(): void {
  const version = /version (\d\S*)/.exec(output("dpkg-deb", ["--version"], undefined, { LC_ALL: "C" }))?.[1] ?? "0";
  if (version.localeCompare(OLDEST_DPKG, "en", { numeric: true }) < 0)
    throw new BuildError(`dpkg-deb ${version} is older than ${OLDEST_DPKG}: build on Debian 12`);
}

/** Writes the package of the files in `root` into `folder`, and returns its path. */
export function writeArchive(root: string, control: Control, folder: string): string {
  const { name, architecture, depends = [], relations, description, scripts } = control;
  const fields = {
    Package: name,
    Version: manifest.version,
    Architecture: architecture,
    // The project has no address, and the field needs one.
    Maintainer: "Swarmkeep maintainers <maintainers@swarmkeep.invalid>",
    "Installed-Size": Math.ceil(bytesIn(root) / 1024),
    Section: "net",
    Priority: "optional",
    Depends: [...librariesIn(root), ...depends].join(", "),
    ...relations,
    Description: description.join("\n "),
  };
  // For `dpkg --verify`.
  const sumOf = (file: string): string =>
    createHash("md5")
      .update(readFileSync(join(root, file)))
      .digest("hex");
  const sums = filesIn(root).map((file) => `${sumOf(file)}  ${file}\n`);
  write(join(root, "DEBIAN/md5sums"), sums.join(""));
  const lines = Object.entries(fields).map(([field, value]) => `${field}: ${value}\n`);
  write(join(root, "DEBIAN/control"), lines.join(""));
  for (const [script, text] of Object.entries(scripts)) write(join(root, "DEBIAN", script), text, 0o755);

  const file = join(folder, `${name}_${manifest.version}_${architecture}.deb`);
  // dpkg-deb sorts the entries. It uses SOURCE_DATE_EPOCH for the archive's own members, but keeps earlier times of files.
  const time = commitTime();
  for (const path of ["", ...readdirSync(root, { recursive: true, encoding: "utf8" })])
    utimesSync(join(root, path), time, time);
  const words = ["--root-owner-group", "-Zzstd", "-z10", "--build", root, `${file}.part`];
  output("dpkg-deb", words, undefined, { SOURCE_DATE_EPOCH: String(time.getTime() / 1000) });
  renameSync(`${file}.part`, file);
  return file;
}
