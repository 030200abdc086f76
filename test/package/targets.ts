/** Finds the files that the pages of the package point to, and that it lacks. */
import { readFileSync } from "node:fs";
import { posix } from "node:path";

/**
 * Returns each link, and each path below `deploy`, `docs`, `examples` or `native` in code marks, whose target is not among `files`.
 * @param files paths below `root`, with `/`
 */
export function missingTargets(root: string, files: readonly string[]): string[] {
  const ended = files.map((file) => `${file}/`);
  const has = (target: string): boolean => {
    const start = posix.join(target, "/");
    return ended.some((file) => file.startsWith(start));
  };
  return files
    .filter((file) => file.endsWith(".md") && !file.startsWith("dist/"))
    .flatMap((page) => {
      const text = readFileSync(`${root}/${page}`, "utf8");
      const linked = [...text.matchAll(/\]\((?![a-z]+:)([^)\s#]+)/g)].map(([, path = ""]) =>
        posix.join(posix.dirname(page), path),
      );
      // The page for contributors describes a checkout, and tests are not shipped.
      const marked =
        page === "CONTRIBUTING.md" ? [] : [...text.matchAll(/`((?:deploy|docs|examples|native)\/[\w./-]+)`/g)];
      const named = marked.map(([, path = ""]) => path).filter((path) => !path.includes(".test."));
      return [...linked, ...named].filter((target) => !has(target)).map((target) => `${page} -> ${target}`);
    });
}
