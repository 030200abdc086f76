/**
 * Derives a package's dependencies on system libraries from its binaries. dpkg-shlibdeps would need the libraries of each
 * architecture on the building machine, and would make the result depend on their versions.
 */
import { closeSync, openSync, readSync } from "node:fs";
import { join } from "node:path";

import { BuildError, filesIn, output } from "./files.js";

/** The versions in Ubuntu 22.04, the oldest system that the packages admit. */
const NEWEST: Readonly<Record<string, string>> = { libc6: "2.35", "libgcc-s1": "12", "libstdc++6": "12" };

const PACKAGES: readonly (readonly [RegExp, string])[] = [
  [/^(lib(c|m|dl|rt|pthread|resolv|util)|ld-linux-[\w-]+)\.so\.\d$/, "libc6"],
  [/^libatomic\.so\.1$/, "libatomic1"],
  [/^libgcc_s\.so\.1$/, "libgcc-s1"],
  [/^libstdc\+\+\.so\.6$/, "libstdc++6"],
];

/** Releases of GCC, with the newest versions of symbols in their libstdc++ (the chapter "ABI Policy" of its manual). */
const GCC = [
  { release: "5", GLIBCXX: "3.4.21", CXXABI: "1.3.9" },
  { release: "11", GLIBCXX: "3.4.29", CXXABI: "1.3.13" },
  { release: "12", GLIBCXX: "3.4.30", CXXABI: "1.3.13" },
];

const compare = (one: string, other: string): number => one.localeCompare(other, "en", { numeric: true });

/** Returns the package that defines a version of symbols, with its first release that does, if that is known. */
function originOf(kind: string, version: string): [string, string | undefined] {
  if (kind === "GLIBC") return ["libc6", /^[\d.]+$/.test(version) ? version : undefined];
  if (kind === "GCC") return ["libgcc-s1", version.replace(/(\.0)+$/, "")];
  return ["libstdc++6", GCC.find((gcc) => compare(gcc[kind as "GLIBCXX" | "CXXABI"], version) >= 0)?.release];
}

/**
 * Returns the entries for `Depends`.
 * @param reports the output of `readelf --dynamic --version-info`, by file
 */
export function dependenciesOf(reports: Readonly<Record<string, string>>): string[] {
  const needed = new Map<string, string>();
  for (const [file, report] of Object.entries(reports)) {
    for (const [, library = ""] of report.matchAll(/\(NEEDED\).*\[(.+)\]/g)) {
      const name = PACKAGES.find(([pattern]) => pattern.test(library))?.[1];
      if (name === undefined)
        throw new BuildError(`${file} needs ${library}: add its package to scripts/tooling/packages/libraries.ts`);
      needed.set(name, needed.get(name) ?? "");
    }
    for (const [, kind = "", version = ""] of report.matchAll(/ Name: (GLIBC|GLIBCXX|CXXABI|GCC)_(\S+) +Flags/g)) {
      const [name, release] = originOf(kind, version);
      if (release === undefined || compare(release, NEWEST[name] ?? "") > 0) {
        const remedy = "Build on Debian 12, or pin an earlier version of that binary.";
        throw new BuildError(`${file} needs ${kind}_${version}, which Ubuntu 22.04 lacks. ${remedy}`);
      }
      if (compare(release, needed.get(name) ?? "") > 0) needed.set(name, release);
    }
  }
  return [...needed].map(([name, release]) => (release === "" ? name : `${name} (>= ${release})`)).toSorted();
}

function isElf(path: string): boolean {
  const [descriptor, start] = [openSync(path, "r"), Buffer.alloc(4)];
  readSync(descriptor, start);
  closeSync(descriptor);
  return start.toString("latin1") === "\x7fELF";
}

export function librariesIn(root: string): string[] {
  const reportOf = (file: string): string =>
    output("readelf", ["--wide", "--dynamic", "--version-info", file], root, { LC_ALL: "C" });
  const binaries = filesIn(root).filter((file) => isElf(join(root, file)));
  return dependenciesOf(Object.fromEntries(binaries.map((file) => [file, reportOf(file)])));
}
