// The suite of `npm test`: its files, and the rules that make it the same on every machine.
import { listedFiles, sourcesOf } from "./test-sources.mjs";

export const SUITE = "test/suite.txt";

/**
 * Source patterns that show that a test depends on the machine. test/only-node.ts detects other programs at run time.
 */
const NEEDS = {
  "another program": /\bwithTool\b|["'`]\/usr\//,
  "anvil, which some platforms cannot run": /\b(startLocalNode|availableKinds|sharedMesh)\b/,
  "published vectors": /\bwithVectors\b|\breadVector|SWARMKEEP_VECTORS/,
  "a folder beside the checkout": /\.\.\/shared\b(?![\w./-]*\.js")/,
  "/proc or /sys": /(?<![\w.])\/(proc|sys)\b/,
  "a second loopback address": /\b127\.(?!0\.0\.[01]\b)\d+\.\d+\.|["'`]::1["'`]|\/\/\[::1\]/,
  "a certain user": /\b[gs]ete?[ug]id\b|\buserInfo\b|\bl?chown/,
  "a certain platform": /\bprocess\.(platform|arch)\b|\bnetworkInterfaces\b/,
  "a condition under which it is skipped": /\b(it|describe|this)\.skip\b/,
};
/** These define `withTool` and `withVectors` beside functions that any test may use. */
const DEFINITIONS = ["test/tools.ts", "test/vectors.ts"];
const COMMENT = /^\s*(\/\/|\/?\*)/;

/** Variables that the suite inherits: those that Node itself may need. */
const INHERITED = /^(TMPDIR|TEMP|TMP|SYSTEMROOT|LD_LIBRARY_PATH|NODE_COMPILE_CACHE)$/i;

export const suiteFiles = () => listedFiles(SUITE);

/** Returns a sentence for each line of a test or of its fixtures that needs more than Node. */
export function machineNeeds(test) {
  const found = [];
  for (const [path, text] of sourcesOf(test)) {
    if (DEFINITIONS.includes(path)) continue;
    for (const [index, line] of text.split("\n").entries()) {
      const need = Object.keys(NEEDS).find((name) => NEEDS[name].test(line));
      if (need !== undefined && !COMMENT.test(line)) found.push(`${test} depends on ${need} (${path}:${index + 1})`);
    }
  }
  return found;
}

/** Returns an environment without the user's programs, settings and home. `empty` is a new folder. */
export function bareEnvironment(environment, empty) {
  const inherited = Object.entries(environment).filter(([name]) => INHERITED.test(name));
  return { ...Object.fromEntries(inherited), PATH: empty, HOME: empty, USERPROFILE: empty };
}
