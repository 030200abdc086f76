import { readFileSync, readdirSync } from "node:fs";
import { sep } from "node:path";

import { expect } from "chai";

import { CALLED_CONTRACTS, PURPOSES, purposesOf } from "../../../src/ledger/spending/unasked.js";

const namesOf = ({ functions }: (typeof PURPOSES)[number]): string[] => [...new Set(Object.values(functions).flat())];
const sources = readdirSync("src", { recursive: true, encoding: "utf8" })
  .filter((name) => name.endsWith(".ts"))
  .map((name) => ({ name: name.replaceAll(sep, "/"), text: readFileSync(`src/${name}`, "utf8") }));

describe("the transactions that daemons send automatically", () => {
  it("lists every kind of automatic transaction in the manual's table", () => {
    const rows = readFileSync("docs/operate/spending.md", "utf8")
      .split("\n")
      .map((line) => line.replaceAll("`", "").slice(2).split(" | "))
      .filter((cells) => cells.length === 6);
    expect(rows.slice(1).map((cells) => cells.slice(0, 5))).to.deep.equal(
      PURPOSES.map((one) => [
        one.daemon,
        one.name,
        namesOf(one).join(", "),
        one.isStake ? "the stake" : "none",
        one.isRationed ? "yes" : "no",
      ]),
    );
  });

  it("gives each automatic contract call one purpose, of which only staking is payable", () => {
    for (const purpose of PURPOSES) {
      for (const [contract, names] of Object.entries(purpose.functions)) {
        for (const name of names) {
          const { selector = "", payable } = CALLED_CONTRACTS[contract]?.getFunction(name) ?? {};
          expect(purposesOf(purpose.daemon).get(selector), name).to.equal(purpose);
          expect(payable, name).to.equal(purpose.isStake === true);
        }
      }
    }
  });

  it("declares exactly the contract calls that the validator's code encodes", () => {
    const encoders = sources.filter(
      ({ name, text }) => /^(daemon|ledger|\w+\/(node|ledger))\//.test(name) && text.includes("encodeFunctionData"),
    );
    const encoded = new Set<string>();
    for (const contract of Object.values(CALLED_CONTRACTS)) {
      contract.forEachFunction(({ name, constant }) => {
        // A function that is only looked up is not sent, and a name in a type argument is not a call.
        const named = new RegExp(`(?<!getFunction\\()"${name}"(?!>)`);
        if (!constant && encoders.some(({ text }) => named.test(text))) encoded.add(name);
      });
    }
    expect([...encoded]).to.have.members([
      ...new Set(PURPOSES.filter(({ daemon }) => daemon === "validator run").flatMap(namesOf)),
    ]);
  });

  it("puts a spending limit on every transaction sender outside commands and development chains", () => {
    // A registrar's session sends only what a command, a program or a request of the API orders.
    const commands =
      /^(cli|commands|demo|local|operator\/mesh)\/|^committee\/client\/dev-account|^registrar\/session|\/deployment\.ts$/;
    const makers = sources.filter(
      ({ name, text }) =>
        !commands.test(name) && /withSender\(|new (Transaction|Shared)Sender\(|\.send\("eth_send/.test(text),
    );
    expect(makers.map(({ name }) => name)).to.have.members([
      "ledger/sender.ts",
      "committee/client/ledger.ts",
      "custody/client/directory-client.ts",
      "daemon/daemon.ts",
      "shards/client/registrar/shard-service.ts",
    ]);
    for (const { name, text } of makers)
      expect(text, name).to.match(/(Sender\(|options = \{)[^;]*allowance|allowance\?\.charge/);
  });
});
