/**
 * Scenario: another site builds the packages of this commit, and compares them with those in `packages`. It takes
 * minutes, and needs root and faketime, so only `npm run soak -- --rebuild` runs it.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { CACHE, CHECKOUT, output } from "../../scripts/tooling/packages/files.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";

const PACKAGES = process.env["SWARMKEEP_PACKAGES"] || "packages";
const NOBODY = "65534";
const BUILD_SECONDS = 3_600;

function hashesIn(folder: string): Record<string, string> {
  const hashOf = (file: string): string =>
    createHash("sha256")
      .update(readFileSync(join(folder, file)))
      .digest("hex");
  const files = readdirSync(folder).filter((file) => /\.(deb|tar\.gz)$/.test(file));
  return Object.fromEntries(files.map((file) => [file, hashOf(file)]));
}

/** Clones the commit into `home`, with what `npm ci` has installed. Nothing that a build has made is copied. */
function cloneInto(home: string): string {
  const clone = join(home, "other site", "sources");
  output("git", ["clone", "--quiet", "--depth=1", `file://${CHECKOUT}`, clone]);
  output("cp", ["--recursive", "node_modules", join(clone, "node_modules")]);
  // On the other site's date, the certificates of the registries would have expired.
  mkdirSync(join(clone, "cache/packages"), { recursive: true });
  const downloads = readdirSync(CACHE).filter((file) => /\.(tgz|whl)$|^lite-sources$/.test(file));
  output("cp", ["--recursive", ...downloads, join(clone, "cache/packages")], CACHE);
  return clone;
}

describe("the packages, at another site", function () {
  this.timeout(2_000 * BUILD_SECONDS);
  after(removeScratchFolders);

  it("have the same bytes under another path, user, umask, language, time zone, date and number of cores", async () => {
    expect(process.getuid?.(), "a change of the user needs root").to.equal(0);
    expect(output("git", ["status", "--porcelain"]), "changes that are not committed").to.equal("");
    expect(existsSync(PACKAGES), `${PACKAGES}, which npm run package writes`).to.equal(true);

    const home = await scratchFolder();
    const clone = cloneInto(home);
    const engines = process.env["SWARMKEEP_ENGINES"];
    if (engines) output("cp", ["--dereference", "geth", "cometbft", home], engines);
    output("chown", ["--recursive", `${NOBODY}:${NOBODY}`, home]);
    output("chmod", ["--recursive", "go=", home]);

    const user = ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"];
    const inherited = Object.keys(process.env).filter((name) => /^(npm_|XDG_|GO(PATH|CACHE|MODCACHE)$)/.test(name));
    const settings = [
      ...inherited.map((name) => `--unset=${name}`),
      `HOME=${home}`,
      `TMPDIR=${home}`,
      "USER=nobody",
      "NODE_ENV=development",
      `SWARMKEEP_ENGINES=${engines ? home : ""}`,
      "TZ=Pacific/Kiritimati",
      "LC_ALL=et_EE.UTF-8",
      // libfaketime would also shift the times that the build gives to files.
      "NO_FAKE_STAT=1",
      "FAKE_UTIME=0",
      "FAKETIME_DONT_FAKE_MONOTONIC=1",
    ];
    const build = ["sh", "-c", "umask 077; exec taskset --cpu-list 0 faketime -m -f +400d npm run package"];
    const words = [`--chdir=${clone}`, ...settings, ...user, ...build];
    const { code, stdout, stderr } = await run("env", words, undefined, BUILD_SECONDS);
    expect(code, stdout + stderr).to.equal(0);
    const hashes = hashesIn(join(clone, "packages"));
    console.log(hashes);
    expect(Object.keys(hashes)).to.have.length(10);
    expect(hashes).to.deep.equal(hashesIn(PACKAGES));
  });
});
