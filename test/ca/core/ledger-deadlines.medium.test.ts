import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

import { expect } from "chai";
import { ZeroAddress } from "ethers";

import {
  DEADLINES,
  type Deadline,
  type DeadlineKind,
  describeDeadline,
  remedyOf,
  stateOf,
} from "../../../src/base/statements/deadlines.js";
import { LASTING_EXPIRY } from "../../../src/base/statements/grant-term.js";
import { deadlineFinding } from "../../../src/commands/doctor/grant-ends.js";
import { asServiceCommands } from "../../../src/base/statements/service-commands.js";
import { grantDeadlines, mostUrgent } from "../../../src/ca/core/ledger-deadlines.js";
import { scopeOfNameSpace } from "../../../src/ca/core/names/name-grants.js";

const DAY = 86_400;
const [END, registrar] = [365 * DAY, "0xAb"];
const NAMES = { scopes: [scopeOfNameSpace("example.test")] };
const LATER = { expiry: 2 * END };

const deadlines = (changes: readonly object[], fleetUnder = 0) =>
  grantDeadlines(
    changes.map((change, i) => ({ grantId: i + 1, registrar, scopes: ["grp:a"], indexes: 9, expiry: END, ...change })),
    [{ fleetId: 7, grantId: fleetUnder, registrar }],
  );
const remedy = (...given: Parameters<typeof deadlines>) => deadlines(...given).find(({ id }) => id === 1)?.commands;

describe("deadlines", () => {
  it("name only commands and options that exist", () => {
    const manual = readFileSync("docs/reference/commands.md", "utf8");
    for (const { command = "up" } of Object.values<DeadlineKind>(DEADLINES)) {
      const [words, option = ""] = command.split(" --");
      expect(
        manual.split(/^#+ swarmkeep /m).find((part) => part.startsWith(`${words}\n`)),
        command,
      ).to.contain(option);
    }
  });

  it("warn 60 days before the end of a grant", () => {
    const states = deadlines([{}]).flatMap((one) => [304, 305, 364, 366].map((day) => stateOf(one, day * DAY)));
    expect(states).to.deep.equal(["valid", "due", "due", "ended"]);
  });

  it("a grant that lasts as long as the root has no deadline", () => {
    expect(deadlines([{ expiry: LASTING_EXPIRY }, { expiry: LASTING_EXPIRY, ...NAMES }], 1)).to.deep.equal([]);
  });

  it("doctor names the last renewal of a grant of a year at once, and passes a later end that operators chose", () => {
    const findings = deadlines([{}, NAMES, { ...LATER, registrar: "0xCd" }], 1).map((one) => deadlineFinding(one, 0));
    expect(findings.map(({ level }) => level)).to.deep.equal(["warning", "warning", "ok"]);
    expect(findings[0]?.remedy)
      .to.contain("`swarmkeep mesh grant --registrar 0xAb --scope grp:a --indexes 9`")
      .and.to.contain("`swarmkeep fleet take --fleet 7`");
  });

  it("give the steps that are left until a grant is renewed", () => {
    const grant = "mesh grant --registrar 0xAb --scope grp:a --indexes 9";
    expect(remedy([{}], 1)).to.deep.equal([grant, "fleet take --fleet 7"]);
    expect(remedy([{}, LATER], 1)).to.deep.equal(["fleet take --fleet 7 --grant 2"]);
    expect(remedy([{}, LATER], 2)).to.equal(undefined);
    expect(remedy([{}, { ...LATER, registrar: "0xCd" }, { ...LATER, ...NAMES }])).to.deep.equal([grant]);
    expect(remedy([NAMES, LATER])).to.deep.equal(["mesh grant --registrar 0xAb --domain example.test"]);
    expect(remedy([NAMES, { ...LATER, ...NAMES }])).to.equal(undefined);
    expect(remedy([{ registrar: ZeroAddress }], 1)).to.equal(undefined);
  });

  it("say what devices lose with the parts of a profile, unless a later grant has them", () => {
    const of = (...spaces: string[]) => ({ scopes: spaces.map(scopeOfNameSpace) });
    const grant = of("O=a, b", "URI=urn:a:*", "usage=codeSigning");
    const [all] = deadlines([grant], 1) as [Deadline];
    expect(describeDeadline(all, END)).to.match(
      /^grant 1 with "O=a, b", URI=urn:a:\*, usage=codeSigning expired .*: its fleets .*signatures; certificates of devices lose these names; devices lose these usages/,
    );
    expect(all.commands[0]).to.equal(
      "mesh grant --registrar 0xAb --subject 'O=a, b' --uri 'urn:a:*' --usage codeSigning",
    );
    const [rest] = deadlines([grant, { ...LATER, ...of("O=*", "URI=*") }]) as [Deadline];
    expect(describeDeadline(rest, END)).to.match(
      /^grant 1 with usage=codeSigning expired .*: devices lose these usages/,
    );
  });

  it("give a command in which a shell takes each granted text as it is, also on a packaged machine", () => {
    const spaces = ["O=~", "O=a:~", "O=$(false); #", "O=<file>", "O=a --out x bob's", "O=--out", "O=b", "O=a--b"];
    const [deadline] = deadlines([{ scopes: spaces.map(scopeOfNameSpace) }]) as [Deadline];
    const command = asServiceCommands(remedyOf(deadline), "validator").split("`")[1] as string;
    const [, words] = /--subject (.*) --out - > grant\.json$/.exec(command) ?? [];
    expect(words).not.to.match(/> (x|O=b)/);
    const printed = execFileSync("bash", ["-c", `printf '%s\\n' ${words}`], { encoding: "utf8" });
    expect(printed.trimEnd().split("\n")).to.deep.equal(spaces);
  });

  it("of one registrar hide no warning of another", () => {
    const all = deadlines([...Array.from({ length: 40 }, () => ({})), { expiry: END + 1, registrar: "0xCd" }]);
    expect(mostUrgent(all, END - DAY).map(({ id }) => id))
      .to.have.lengthOf(16)
      .and.to.include(41);
  });

  it("are limited in reports, where ended ones hide no warning and are left out in time", () => {
    const all = deadlines([...Array.from({ length: 40 }, () => ({})), { ...LATER, registrar: "0xCd" }]);
    expect(mostUrgent(all, END + DAY).map(({ id }) => id))
      .to.have.lengthOf(17)
      .and.to.include(41);
    expect(mostUrgent(all, END + 91 * DAY).map(({ id }) => id)).to.deep.equal([41]);
  });
});
