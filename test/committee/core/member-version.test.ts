/** The error that names the members which have to be upgraded. */
import { expect } from "chai";

import {
  type Feature,
  OLDEST_PEER,
  askVersions,
  membersOutdated,
  predates,
  versionHeaders,
} from "../../../src/committee/core/member-version.js";

const FEATURE: Feature = { purpose: "to sign widgets", since: "0.10.0" };

/** A committee whose members report these versions. `null` sends no header, and `undefined` no answer. */
async function errorFor(feature: Feature, ...versions: (string | null | undefined)[]) {
  const members = versions.map((_, i) => ({ seat: i + 1, endpoint: `v${i + 1}.test:7400` }));
  const client = ({ seat }: { seat: number }) => ({
    async request() {
      const version = versions[seat - 1];
      if (version === undefined) throw new Error("connection refused");
      return { headers: version === null ? {} : versionHeaders(version) };
    },
  });
  return membersOutdated(feature, await askVersions<(typeof members)[number]>({ members, client }));
}

describe("a feature that needs upgraded members", () => {
  it("compares versions by their numbers", () => {
    for (const version of ["0.9.9999", "0.2.11", "0.9.0+11.0.0", "<=0.3.0"])
      expect(predates(version, FEATURE), version).to.equal(true);
    for (const version of ["0.10.0", "0.10.0-rc.1", "0.11.0", "1.0.0", "invalid", undefined])
      expect(predates(version, FEATURE), version).to.equal(false);
  });

  it("names each member of an earlier version, and what to install", async () => {
    expect(await errorFor(FEATURE, "0.10.0", "0.7.0", undefined, "0.9.1")).to.include({
      code: "members-outdated",
      message:
        "validators need Swarmkeep 0.10.0 or later to sign widgets: seat 2 at v2.test:7400 runs 0.7.0, seat 4 at v4.test:7400 runs 0.9.1",
      advice:
        "Have their operators install Swarmkeep 0.10.0 or later, one validator at a time (docs/operate/upgrade.md).",
    });
  });

  it("leads a member that is too old, or reports no version, through the oldest supported one", async () => {
    for (const version of ["0.6.0", null])
      for (const feature of [FEATURE, OLDEST_PEER])
        expect((await errorFor(feature, "0.10.0", version))?.advice).to.match(/through 0\.7\.0, or stop all/);
  });

  it("blames no member that is away, or whose version is not a number", async () => {
    expect(await errorFor(FEATURE, "0.10.0", undefined, "\u001b[2J0.1.0")).to.equal(undefined);
  });
});
