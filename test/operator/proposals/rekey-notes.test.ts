import { expect } from "chai";

import { olderProgramNotes } from "../../../src/operator/proposals/rekey-notes.js";

describe("the warning before a re-key", () => {
  const notesWith = (...versions: (string | undefined)[]): string[] =>
    olderProgramNotes(versions.map((version, i) => ({ seat: i + 1, endpoint: `site-${i + 1}:7000`, version })));

  it("a re-key warns of older agents, and names the members that would renew no device after the day", () => {
    const [agents, ...rest] = notesWith("0.8.0", undefined);
    expect(agents).to.contain("Node agent before 0.7.0");
    expect(rest).to.deep.equal([]);
    expect(notesWith("0.8.0", "0.7.0")[1]).to.match(
      /miss the day after a re-key: seat 2 at site-2:7000 runs 0\.7\.0\.$/,
    );
  });
});
