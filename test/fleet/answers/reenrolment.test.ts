/** A re-enrolment and a forwarding member in a registrar's reports. */
import { expect } from "chai";

import { deviceScreen } from "../../../src/commands/fleet/device-screen.js";
import { devicesText, filterOf } from "../../../src/commands/fleet/questions.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { NOW, answersOf, entryOf, event, issued, makeRegistrar } from "./registrar.js";

describe("a re-enrolled device", () => {
  after(removeScratchFolders);

  it("shows in reports and lists until it is revoked, or a week after its certificate has ended", async () => {
    const details = { proof: "code", scope: "grp:city", hasStandardNames: true, names: [] } as const;
    const noted = { details, key: "ab", isReenrolment: true, forwardedBy: [{ seat: 4, account: "0xa4" }] } as const;
    const answers = await answersOf(await makeRegistrar(), {
      certificates: [0, 6, 8, 0].map((days, index) => ({ ...issued(index, days * 86_400), ...noted })),
      events: [event("revocations", "Revoked", { reason: 1n, entries: entryOf(3) })],
    });
    expect(deviceScreen(await answers.report(0), NOW))
      .to.match(/WARNING +another key was enrolled.*\n +key +ab enrolled .* by code\n.*fleet replace index:0/)
      .and.contain("enrolled by code; forwarded by seat 4, validator 0xa4");
    let table = "";
    for await (const part of devicesText(answers, filterOf({ reenrolled: true }), "table")) table += part;
    expect(table.match(/^\d+|RE-ENROLLED/gm)).to.deep.equal(["0", "RE-ENROLLED", "1", "RE-ENROLLED"]);
    expect(answers.warnings().join()).to.contain("another key was enrolled for 2 devices of fleet 1");
  });

  it("does not advise a revocation for an enrolment that one member can have replayed", async () => {
    const cases = [
      ["est", "manifest-key"],
      ["coap", "factory-certificate"],
      ["est", "code"],
      ["own", "manifest-key"],
    ] as const;
    const certificates = cases.map(([way, proof], index) => {
      const details = { proof, scope: "grp:city", hasStandardNames: true, names: [] };
      return { ...issued(index, 0), way, details, isReenrolment: true } as const;
    });
    const answers = await answersOf(await makeRegistrar(), { certificates });
    const reports = await Promise.all(cases.map((_, index) => answers.report(index)));
    const advised = reports.map(({ reenrolment }) => reenrolment?.remedy.includes("fleet replace"));
    expect(advised).to.deep.equal([false, false, true, true]);
  });

  it("names the forwarder of a request that too few have signed", async () => {
    const failed = { ...issued(0, 0), isUnconfirmed: true, forwardedBy: [{ seat: 4, account: "0xa4" }] } as const;
    const answers = await answersOf(await makeRegistrar(), { certificates: [failed] });
    await answers.report(0);
    expect(answers.warnings().join()).to.match(/is not counted.*forwarded by seat 4, validator 0xa4/);
  });
});
