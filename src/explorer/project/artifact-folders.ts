/**
 * Folders with a project's artifacts: Hardhat's own, and Ignition's deployments, which keep a copy of what they deployed.
 * They are listed whenever a page needs them, and only changed files are read again. Nothing watches them, since
 * `hardhat clean` removes a folder, and it may not exist yet.
 */
import { opendir, stat } from "node:fs/promises";
import { join } from "node:path";

import { readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { visibleText } from "../../base/statements/text.js";
import { type Artifact, readArtifact } from "./artifact.js";

const USUAL_LIMITS = {
  artifacts: 2_000,
  /** Files and folders of any kind. */
  entries: 20_000,
  /** Levels of folders. */
  depth: 16,
  fileBytes: 2 << 20,
  totalBytes: 64 << 20,
};
type Limits = Readonly<typeof USUAL_LIMITS>;

/** Any JSON file but Ignition's list of addresses. */
const ARTIFACT_FILE = /(?<!^deployed_addresses)\.json$/;

interface KnownFile {
  /** Changes with the file. */
  readonly stamp: string;
  readonly content: Artifact | SwarmkeepError;
}

export class ArtifactFolders {
  readonly #roots: readonly string[];
  readonly #onProblem: (message: string) => void;
  readonly #limits: Limits;
  #files = new Map<string, KnownFile>();
  /** Problems of the previous listing, which are not reported again. */
  #reported = new Set<string>();
  #reading: Promise<readonly Artifact[]> | undefined;

  constructor(roots: readonly string[], onProblem: (message: string) => void, limits: Partial<Limits> = {}) {
    this.#roots = roots;
    this.#onProblem = onProblem;
    this.#limits = { ...USUAL_LIMITS, ...limits };
  }

  /** Returns the valid artifacts in the order of their paths, and reports the others. Concurrent calls share the work. */
  read(): Promise<readonly Artifact[]> {
    return (this.#reading ??= this.#read().finally(() => (this.#reading = undefined)));
  }

  async #read(): Promise<readonly Artifact[]> {
    const problems = new Set<string>();
    const files = new Map<string, KnownFile>();
    const { artifacts, fileBytes, totalBytes } = this.#limits;
    let bytes = 0;
    for (const path of await this.#list(problems)) {
      // The compiler may have removed the file meanwhile.
      const stats = await stat(path).catch(() => undefined);
      if (stats === undefined) continue;
      if (stats.size <= fileBytes) bytes += stats.size;
      if (files.size === artifacts || bytes > totalBytes) {
        problems.add(
          `${path} and all later files are skipped: the limit is ${artifacts} artifacts and ${totalBytes} bytes.`,
        );
        break;
      }
      const stamp = `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`;
      const known = this.#files.get(path);
      const content = known?.stamp === stamp ? known.content : await contentOf(path, fileBytes);
      files.set(path, { stamp, content });
      if (content instanceof SwarmkeepError)
        problems.add(`An artifact is skipped: ${content.message}. ${content.advice}`);
    }
    for (const problem of problems) if (!this.#reported.has(problem)) this.#onProblem(visibleText(problem));
    [this.#files, this.#reported] = [files, problems];
    return [...files.values()].flatMap(({ content }) => (content instanceof SwarmkeepError ? [] : content));
  }

  /** Lists the files that Hardhat takes for artifacts: JSON below the top level, except in `build-info`. */
  async #list(problems: Set<string>): Promise<string[]> {
    const { entries, depth: deepest } = this.#limits;
    const paths: string[] = [];
    const folders = this.#roots.map((folder) => ({ folder, depth: 0 }));
    let count = 0;
    for (const { folder, depth } of folders) {
      try {
        // A symbolic link is neither a file nor a folder here, so none is followed.
        for await (const entry of await opendir(folder)) {
          if (++count > entries) {
            problems.add(
              `The folders of artifacts have more than ${entries} files and folders. The others are skipped.`,
            );
            return paths.toSorted();
          }
          const path = join(folder, entry.name);
          if (entry.isFile() && depth > 0 && ARTIFACT_FILE.test(entry.name)) paths.push(path);
          if (!entry.isDirectory() || entry.name === "build-info") continue;
          if (depth < deepest) folders.push({ folder: path, depth: depth + 1 });
          else problems.add(`${path} is skipped: artifacts are at most ${deepest} folders deep.`);
        }
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        problems.add(
          code === "ENOENT"
            ? `${folder} does not exist. Its artifacts will be read once it does.`
            : `${folder} cannot be listed (${code}). Check the path and its permissions.`,
        );
      }
    }
    return paths.toSorted();
  }
}

async function contentOf(path: string, maximumBytes: number): Promise<KnownFile["content"]> {
  try {
    return readArtifact(await readLimited(path, maximumBytes), path);
  } catch (error) {
    if (error instanceof SwarmkeepError) return error;
    throw error;
  }
}
