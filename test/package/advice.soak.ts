/**
 * Scenario: a user installs Swarmkeep, lacks pkcs11js, and runs the command of the error, with the oldest and the newest
 * npm. It compiles that package six times, so only `npm run soak -- --npm` runs it.
 */
import { mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";

const CHECKOUT = fileURLToPath(new URL("../..", import.meta.url));
const VERSIONS = ["12.2.3", "10.9.4"];
const INSTALLATIONS = [
  {
    kind: "global",
    below: "lib/node_modules/swarmkeep",
    script: "npm install --global --prefix $PREFIX_FOLDER ./package.tgz",
  },
  {
    kind: "project",
    below: "node_modules/swarmkeep",
    script: "echo {} > $PREFIX_FOLDER/package.json; npm install --omit=optional --prefix $PREFIX_FOLDER ./package.tgz",
  },
  {
    // A built checkout, without its tools.
    kind: "checkout",
    below: ".",
    script: `tar -xzf package.tgz --strip-components 1 -C $PREFIX_FOLDER; cd $PREFIX_FOLDER
      npm pkg delete scripts devDependencies optionalDependencies; npm install`,
  },
];
/** Prints the error for a token whose library does not exist. */
const PROBE = `import(process.argv[1] + "/dist/src/base/runtime/pkcs11.js")
  .then(({ openTokenKey }) => openTokenKey({ module: "/none.so" }))
  .catch(({ code, advice }) => console.log(code, advice))`;

describe("the advice to install a package", function () {
  this.timeout(1_800_000);
  let folder: string;

  async function outputOf(script: string, npm = "none"): Promise<string> {
    const settings = [
      `PATH=${[join(folder, npm, "node_modules", ".bin"), dirname(process.execPath), process.env["PATH"]].join(":")}`,
      // Node's own headers, which node-gyp would download.
      `npm_package_config_node_gyp_nodedir=${dirname(dirname(process.execPath))}`,
      `npm_config_nodedir=${dirname(dirname(process.execPath))}`,
      "npm_config_prefer_offline=true",
      "npm_config_audit=false",
      `PROBE=${PROBE}`,
    ];
    const { code, stdout, stderr } = await run("env", [...settings, "sh", "-ec", `cd ${folder}; ${script}`], "", 900);
    expect(code, `${script}\n${stdout}${stderr}`).to.equal(0);
    return stdout.trim();
  }

  before(async () => {
    folder = await scratchFolder();
    for (const version of VERSIONS) await outputOf(`npm install --prefix ${version} npm@${version}`);
    await outputOf(`npm pack --ignore-scripts ${CHECKOUT}; mv swarmkeep-*.tgz package.tgz`, VERSIONS[0]);
  });

  after(removeScratchFolders);

  for (const version of VERSIONS) {
    for (const { kind, script, below } of INSTALLATIONS) {
      it(`works in a ${kind} installation with npm ${version}`, async () => {
        const prefix = join(folder, `${kind}-${version}`);
        await mkdir(prefix);
        expect(await outputOf("npm --version", version)).to.equal(version);
        await outputOf(`PREFIX_FOLDER=${prefix}; ${script}`, version);
        const installed = join(prefix, below);
        const probe = `node -e "$PROBE" ${installed}`;
        const command = /^pkcs11-missing .*?: (npm .*)$/.exec(await outputOf(probe))?.[1];
        expect(command).to.be.a("string");
        await outputOf(command as string, version);
        expect(await outputOf(probe)).to.match(/^pkcs11-module /);
      });
    }
  }
});
