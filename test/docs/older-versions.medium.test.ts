/** Task pages describe the current software. Caveats about older versions and contracts belong in docs/upgrades. */
import { readFileSync, readdirSync } from "node:fs";

import { expect } from "chai";

const UPGRADE = "docs/operate/upgrade.md";
/** The protocol and the threat model are absent, since they have to cover every version that is still supported. */
const FOLDERS = ["begin", "devices", "internals", "operate", "options", "other-software"];

const VERSIONS = readFileSync(UPGRADE, "utf8").match(/(?<=^\| )\d+\.\d+\.\d+(?= \|)/gm) ?? [];
const CAVEATS = [
  // A package file, such as swarmkeep-0.4.0.tgz, an address, such as 10.1.0.0, and the version of dehydrated are not caveats.
  new RegExp(`(?<![\\w.-]|dehydrated )(${VERSIONS.join("|").replaceAll(".", "\\.")})(?!\\.?\\w)`, "g"),
  /\breleases? \d\b/gi,
  /\b(older|earlier) (releases?|versions? of Swarmkeep)\b/gi,
  /\b(older|updated) (agent|validator|member|custodian|mesh)/gi,
  /\b(agents|validators|members|custodians) are updated\b/gi,
];

function caveatsIn(text: string): string[] {
  const prose = text.replace(/\s+/g, " ");
  return CAVEATS.flatMap((pattern) => prose.match(pattern) ?? []);
}

describe("the check for caveats about older versions", () => {
  it("finds none on task pages outside the upgrade guide", () => {
    const guides = FOLDERS.flatMap((folder) => readdirSync(`docs/${folder}`).map((name) => `docs/${folder}/${name}`));
    const found = ["README.md", "docs/design/capacity.md", ...guides]
      .filter((page) => page !== UPGRADE)
      .flatMap((page) => caveatsIn(readFileSync(page, "utf8")).map((words) => `${page}: ${words}`));
    expect(found, "move these caveats to docs/upgrades").to.deep.equal([]);
  });

  it("recognises a caveat with or without a number, also across lines", () => {
    const caveats = [
      "A quorum has to run 0.4.0.",
      "Contracts of release\n1 cannot do that.",
      "An earlier version of Swarmkeep wrote it.",
      "Use an updated validator.",
      "Wait until all members are updated.",
    ];
    expect(caveats.filter((text) => caveatsIn(text).length === 0)).to.deep.equal([]);
  });

  it("ignores package files, addresses and the versions of other software", () => {
    expect(caveatsIn("Install swarmkeep-0.4.0.tgz and CometBFT 0.40.1 in 10.1.0.0/16.")).to.deep.equal([]);
  });
});
