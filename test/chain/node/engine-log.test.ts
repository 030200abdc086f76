import { expect } from "chai";

import { createLogger } from "../../../src/base/runtime/log.js";
import { engineLog } from "../../../src/chain/node/engine-log.js";

describe("the log of a ledger node's engines", () => {
  function logged() {
    const lines: { text: string; omitted: number }[] = [];
    const clock = { now: 0 };
    const destination = { write: (line: string) => void lines.push(JSON.parse(line)) };
    return { lines, clock, pass: engineLog(createLogger({ name: "a", level: "info", destination }), () => clock.now) };
  }
  const error = (text: string): string => `E[2026-01-01|00:00:00.000] ${text}`;

  it("has the errors of both engines as short, printable text", () => {
    const { lines, pass } = logged();
    pass("geth", "WARN [01-01|00:00:00.000] Ignoring already known beacon payload");
    pass("geth", "ERROR[01-01|00:00:00.000] Beacon backfilling failed      err=full");
    pass("cometbft", `I[2026-01-01|00:00:00.000] quoted ${error("no error")}`);
    pass("cometbft", error("\u001b[2J"));
    pass("cometbft", error("x".repeat(10_000)));
    expect(lines.map(({ text }) => text)).to.deep.equal([
      "Beacon backfilling failed err=full",
      "\\u001b[2J",
      "x".repeat(500),
    ]);
  });

  it("limits each message and each engine, and counts the omitted lines", () => {
    const { lines, clock, pass } = logged();
    for (let i = 0; i < 100; i++) pass("cometbft", error(`${"frequent".padEnd(44)} peer=${i}`));
    pass("cometbft", error("rare"));
    expect(lines).to.have.length(4);
    expect(lines.at(-1)).to.include({ text: "rare", omitted: 97 });
    for (let i = 0; i < 100; i++) pass("cometbft", error(String(i)));
    expect(lines).to.have.length(20);
    clock.now += 60_000;
    pass("cometbft", error("later"));
    expect(lines.at(-1)).to.include({ text: "later", omitted: 84 });
  });
});
