/**
 * The commands of examples/hardhat/README.md in an empty Hardhat project. The long run also installs from a git
 * address, which builds the package.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

import { expect } from "chai";

import type { Failure, NodeTransaction } from "../../src/explorer/views/transactions/view.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { expectLinks, linksIn, visit } from "../e2e/hardhat-pages.js";
import { eventually } from "../e2e/waiting.js";
import { PHONE, overflow, picture, settled, skipWithoutBrowser, startBrowser } from "../explorer/browser.js";
import { IS_LONG_RUN } from "../long-run.js";
import { lastingPort } from "../ports.js";
import { gitAddress, packBuild } from "./built-package.js";
import { type Terminal, emptyProject, type } from "./empty-project.js";

interface Manifest {
  readonly devDependencies: Readonly<Record<string, string>>;
  readonly optionalDependencies: Readonly<Record<string, string>>;
}

const EXAMPLE = "examples/hardhat";
const README = readFileSync(`${EXAMPLE}/README.md`, "utf8");
const COMMANDS = (/```sh\n(.*?)\n```/s.exec(README)?.[1] ?? "")
  .split(/(?<!\\)\n/)
  .map((line) => line.replace(/ +#.*/, ""));
const PACKAGE_FILE = /\.\/swarmkeep-\S+\.tgz/;

const manifestIn = (folder: string) => JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest;

/** Each of these prepares a source of the package. @returns the README's command that installs it */
const SOURCES = {
  async "its file"(install: string, project: string): Promise<string> {
    expect(install).to.contain(` ./${basename(await packBuild(project))} `);
    return install;
  },
  ...(IS_LONG_RUN && {
    async "a git address"(install: string): Promise<string> {
      const [, options = ""] = /`npm install (\S+) git\+file:\S+`/.exec(README) ?? [];
      return install.replace(PACKAGE_FILE, `${options} ${await gitAddress()}`);
    },
  }),
};

/** Moves the project's node away from 8545, which a developer or another test may use. */
async function takeOwnPort(project: string): Promise<void> {
  const path = join(project, "hardhat.config.ts");
  const section = `defineConfig({\n  swarmkeep: { port: ${await lastingPort()} },`;
  writeFileSync(path, readFileSync(path, "utf8").replace("defineConfig({", section));
}

/** Asks the explorer's API about the transaction of a printed link. */
async function explained<T>(link: string, part: "node" | "reason"): Promise<T> {
  const { origin, pathname } = new URL(link);
  const response = await fetch(`${origin}/api/transactions/${basename(pathname)}/${part}`);
  expect(response.status, link).to.equal(200);
  return (await response.json()) as T;
}

describe("the example Hardhat project", function () {
  this.timeout(1_800_000);
  after(removeScratchFolders);

  it("has the tested versions, and never asks the registry for swarmkeep", () => {
    const { swarmkeep, ...others } = manifestIn(EXAMPLE).devDependencies;
    const { devDependencies, optionalDependencies } = manifestIn(".");
    expect(swarmkeep).to.match(/^file:/);
    expect({ ...devDependencies, ...optionalDependencies }).to.include(others);
  });

  it("has the code that docs/begin/testing.md quotes", () => {
    const page = readFileSync("docs/begin/testing.md", "utf8");
    const quoted = [...page.matchAll(/examples\/hardhat\/(\S+)\):\n\n```\w+\n(.*?)(?:\}\);\n)?```/gs)];
    expect(quoted).to.have.length(2);
    for (const [, file, code] of quoted) expect(readFileSync(`${EXAMPLE}/${file}`, "utf8"), file).to.contain(code);
  });

  for (const [source, prepare] of Object.entries(SOURCES)) {
    describe(`with the package from ${source}`, () => {
      let project: string;
      let swarm: Terminal | undefined;
      let [deployed, printed] = ["", ""];

      before(async () => {
        expect(COMMANDS).to.have.length(5);
        const [install = "", copy = "", start = "", deploy = "", script = ""] = COMMANDS;
        project = await emptyProject();
        await type(await prepare(install, project), project).succeeds();
        await type(copy, project).succeeds();
        await takeOwnPort(project);
        swarm = type(start, project);
        await swarm.prints("Ctrl-C");
        deployed = await type(deploy, project).succeeds();
        printed = await type(script, project).succeeds();
      });
      after(() => swarm?.interrupt());

      it("accepts a device's reading and refuses it after a revocation, both decoded by the explorer", async () => {
        const [, address = ""] = /Readings#Readings - (0x\w+)/.exec(deployed) ?? [];
        const [, device] = /joined as device (\d+)/.exec(printed) ?? [];
        expect(printed).to.match(/reading 42 is accepted[^]*revoked[^]*reading 43 is refused/);
        const links = linksIn(printed);
        expect(links).to.have.length(2);
        // The explorer reads the project's artifacts again from time to time.
        const [accepted, refused] = await eventually("the explorer decodes both calls", async () => {
          const both = await Promise.all(links.map((link) => explained<NodeTransaction>(link, "node")));
          return both.every(({ project: own }) => own?.call?.match === "code") ? both : undefined;
        });
        for (const [transaction, ok] of [
          [accepted, true],
          [refused, false],
        ] as const) {
          expect(transaction?.recipient?.toLowerCase()).to.equal(address.toLowerCase());
          expect(transaction).to.nested.include({
            "mined.ok": ok,
            "project.call.name": "submit",
            "project.contract.name": "Readings",
          });
        }
        const events = accepted?.project?.events.map(({ name, args }) => ({ name, args }));
        expect(events).to.deep.equal([{ name: "ReadingAccepted", args: { device, value: "42" } }]);
        const { reason } = await explained<Failure>(links[1] ?? "", "reason");
        expect(reason).to.contain(`Device ${device} is revoked`).and.contain("DeviceRevoked");
      });

      it("shows both transactions at their links", async function () {
        skipWithoutBrowser(this);
        const browser = await startBrowser();
        const pages = [
          ["Readings.submit", "ReadingAccepted"],
          ["Readings.submit", "DeviceRevoked"],
        ];
        try {
          await expectLinks(browser, "readings", printed, pages);
          for (const [i, link] of linksIn(printed).entries()) {
            await visit(browser, link, async (page) => {
              await page.setViewportSize(PHONE);
              await page.emulateMedia({ colorScheme: "dark" });
              await settled(page);
              await picture(page, `hardhat-readings-${i + 1}-phone-dark`);
              expect(await overflow(page), link).to.equal(0);
            });
          }
        } finally {
          await browser.close();
        }
      });

      it("passes its tests in TypeScript and in Solidity, and its type check", async () => {
        await swarm?.interrupt();
        expect(await type("npx hardhat test", project).succeeds()).to.contain("6 passing (2 solidity, 4 mocha)");
        await type("npx tsc", project).succeeds();
      });
    });
  }
});
