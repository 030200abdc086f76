/** Every place that reads a date from a user's text. */
import { expect } from "chai";

import { secondsOf } from "../../src/base/statements/text.js";
import { parseTime } from "../../src/base/statements/time.js";
import { listParameters } from "../../src/explorer/parameters.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { swarmkeepInProcess } from "./in-process.js";

const IMPOSSIBLE = [
  "2027-02-30",
  "2027-02-29",
  "2100-02-29",
  "2027-04-31",
  "2027-13-01",
  "2027-00-10",
  "2027-01-00",
  "2027-02-30T12:00:00Z",
  "2027-02-29T00:30+01:00",
  "2027-01-15T24:00:00Z",
  "2027-01-15T25:00Z",
  "2027-01-15T12:60Z",
  "2027-01-15T12:00:60Z",
  "2027-01-15T12:00+24:00",
  "2027-01-15T12:00+01:60",
];

const LINES = [
  "fleet audit --since DAY",
  "fleet audit --until DAY",
  "fleet follow --fleet 1 --since DAY",
  "keys audit deploy --since DAY",
  `keys identify --account 0x${"11".repeat(20)} --until DAY`,
  "message verify x --audience a --scope grp:a --received-at DAYT08:00:00Z",
  "chain fork bpo1 DAYT08:00:00Z",
];

describe("dates from users", () => {
  after(removeScratchFolders);

  it("a leap day, a zone and a fraction of a second are read", () => {
    const noon = Date.UTC(2028, 1, 29, 12) / 1_000;
    const texts = ["2028-02-29T12:00Z", "2028-02-29T12:00:00.999Z", "2028-03-01T01:00:00+13:00"];
    expect([...texts, "2028-02-29"].map(parseTime)).to.deep.equal([noon, noon, noon, noon - 43_200]);
  });

  it("a day or time that does not exist is no time", () => {
    for (const text of IMPOSSIBLE)
      expect([parseTime(text), secondsOf(text)], text).to.deep.equal([undefined, undefined]);
  });

  it("the explorer's filters refuse a day or time that does not exist", () => {
    expect([...IMPOSSIBLE, "2028-02-29"].filter((text) => listParameters({})["from"]?.accepts(text))).to.deep.equal([
      "2028-02-29",
    ]);
  });

  for (const line of LINES) {
    it(`\`${line}\` refuses a day that does not exist`, async () => {
      const data = `--data=${await scratchFolder()}`;
      if (line.startsWith("keys")) await swarmkeepInProcess(["keys", "init", "--fast-keystore", data]);
      const refuses = async (day: string): Promise<boolean> => {
        const { stderr } = await swarmkeepInProcess([...line.replace("DAY", day).split(" "), data]);
        return stderr.includes(day) && /\(bad-(time|duration)\)/.test(stderr);
      };
      expect([await refuses("2027-02-28"), await refuses("2027-02-30")]).to.deep.equal([false, true]);
    });
  }
});
