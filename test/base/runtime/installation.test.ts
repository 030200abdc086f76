/** The advice to install a package. test/package/advice.soak.ts runs these commands with real versions of npm. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { installCommand } from "../../../src/base/runtime/installation.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

describe("the command that installs a package", () => {
  after(removeScratchFolders);

  it("is global for a global installation, under its own prefix", () => {
    const folder = "/opt/my node/lib/node_modules/swarmkeep/";
    expect(installCommand(["@a/b@1", "c@2"], { folder })).to.equal(
      "npm install --global --prefix '/opt/my node' @a/b@1 c@2",
    );
    expect(installCommand(["@a/b@1"], { folder, compiles: true })).to.match(/ @a\/b@1 --allow-scripts=@a\/b$/);
  });

  it("names the project that depends on Swarmkeep, even if its folder is called lib", async () => {
    const project = join(await scratchFolder(), "lib");
    await mkdir(project);
    await writeFile(join(project, "package.json"), "{}");
    const folder = join(project, "node_modules", "other", "node_modules", "swarmkeep");
    expect(installCommand(["c@2"], { folder })).to.equal(`npm install --prefix ${project} c@2`);
    expect(installCommand("optional", { folder })).to.equal(`npm install --prefix ${project} --include=optional`);
    expect(installCommand(["c@2"], { folder, compiles: true })).to.contain("--json allowScripts.c=true && npm install");
  });

  it("leaves the folder of a Debian package to dpkg", async () => {
    const folder = await scratchFolder();
    await writeFile(join(folder, "package.json"), '{ "debianPackage": "swarmkeep-agent" }');
    expect(installCommand("optional", { folder })).to.equal("apt install ./swarmkeep_*.deb");
    expect(installCommand(["c@2"], { folder })).to.equal("npm install --global --prefix /usr c@2");
  });

  it("leaves the files of a checkout unchanged", () => {
    expect(installCommand(["c@2"], { folder: "/srv/swarmkeep" })).to.equal(
      "npm install --prefix /srv/swarmkeep --save-dev --no-save c@2",
    );
    expect(installCommand(["c@2"], { folder: "/srv/swarmkeep", compiles: true })).not.to.contain("npm pkg");
  });
});
