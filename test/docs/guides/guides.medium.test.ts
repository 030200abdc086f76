/** The notation of the guides, their runner, and the rules that keep their commands tested. */
import { readFileSync, readdirSync } from "node:fs";
import { sep } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type ByHand, follow } from "./follow.js";
import {
  AFTER_A_THEFT,
  APPLICATION,
  ATTESTATION,
  ATTESTED_CUSTODY,
  DISTRICTS,
  IN_PRODUCTION,
  MORE_PARTS,
  MOVING_IN,
  ON_FOUNDED_MESH,
  ON_ONE_MACHINE,
  PROFILES,
  SMALL_DEVICES,
  TUTORIAL,
  WATCHING_A_REPAIR,
} from "./pages.js";
import { stepsOf } from "./steps.js";
import { Terminal } from "./terminal.js";

const PAGES = [
  TUTORIAL,
  ...ON_ONE_MACHINE,
  ...ON_FOUNDED_MESH,
  ATTESTATION,
  ATTESTED_CUSTODY,
  MORE_PARTS,
  MOVING_IN,
  PROFILES,
  SMALL_DEVICES,
  WATCHING_A_REPAIR,
  IN_PRODUCTION,
  AFTER_A_THEFT,
  DISTRICTS,
  APPLICATION.page,
];
/** test/docs/pages.medium.test.ts gives the commands of these to the program's parser. */
const MOST_BLOCKS_NOT_RUN = 4;
const text = (page: string): string => readFileSync(page, "utf8");

describe("the tutorial and the guides", () => {
  it("are all followed by a test", () => {
    const manual = readdirSync("docs", { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".md"))
      .map((name) => `docs/${name.replaceAll(sep, "/")}`);
    // Only guides mark their blocks as `sh`.
    expect(manual.filter((page) => /^```sh$/m.test(text(page)))).to.have.members(PAGES);
  });

  it("have commands only in sh blocks, of which few are not run", () => {
    for (const page of PAGES) {
      const inSteps = stepsOf(page).flatMap((step) => step.text.match(/^ *swarmkeep [a-z]/gm) ?? []);
      expect(inSteps, page).to.have.length(text(page).match(/^ *swarmkeep [a-z]/gm)?.length ?? 0);
    }
    expect(PAGES.flatMap((page) => text(page).match(/<!-- not run/g) ?? [])).to.have.length.at.most(
      MOST_BLOCKS_NOT_RUN,
    );
  });
});

describe("following a page", () => {
  let terminals: [Terminal, Terminal, Terminal];
  beforeEach(async () => {
    const folder = await scratchFolder();
    terminals = ["own", "a", "b"].map((WHO) => new Terminal(folder, { WHO })) as typeof terminals;
  });
  afterEach(async () => {
    await Promise.all(terminals.map((terminal) => terminal.close()));
    await removeScratchFolders();
  });

  /** Returns the last output, or the message of the failure. */
  async function outcomeOf(lines: readonly string[], byHand?: ByHand, before = ""): Promise<string | undefined> {
    const [own, ...validators] = terminals;
    const steps = stepsOf("page", [before, "```sh", ...lines, "```"].join("\n"));
    return follow(steps, { own, validators, replaced: { 8443: "1" } }, byHand).then((last) => last?.output(), String);
  }

  it("keeps variables, and reads loops, here-documents and continued lines as one command", async () => {
    const lines = [
      "A=8443",
      "cat > f <<'END'",
      "#> text",
      "END",
      "for i in 2; do",
      "  B=$i",
      "done",
      "echo $A $B \\",
      "$(cat f)",
    ];
    expect(await outcomeOf(lines)).to.equal("1 2 #> text\n");
  });

  it("fails with the line of a wrong output or exit code, also within a loop or a pipe", async () => {
    expect(await outcomeOf(["echo a.b  x c", "#> a.b ... c"])).to.equal("a.b x c\n");
    expect(await outcomeOf(["true", "echo axb", "#> a.b"])).to.match(/page:4: echo axb\ndid not print/);
    expect(await outcomeOf(["true   # exits with 4"])).to.contain("exited with 0");
    expect(await outcomeOf(["for c in false true; do $c; done"])).to.contain("exited with 1");
    expect(await outcomeOf(["A=$(exit 3 | cat)"])).to.contain("exited with 3");
    expect(await outcomeOf(["echo early &", "#> ready"])).to.contain("did not print /ready/");
    expect(await outcomeOf(["echo $NEVER_SET"])).to.contain("NEVER_SET: unbound variable");
  });

  it("repeats a command, waits for a daemon, and chooses the terminals", async () => {
    const lines = [
      "echo $WHO > $WHO.each   # each validator",
      "echo $WHO > one   # one validator",
      "(echo ready; exec sleep 600)   # keeps running",
      "#> ready",
      "echo x >> tries; test $(wc -l < tries) = 3   # repeat",
      "echo $(cat *.each one tries)",
    ];
    expect(await outcomeOf(lines)).to.equal("a b b x x x\n");
  });

  it("does the work of the prose before its step, and notices a step that has gone", async () => {
    const byHand: ByHand = { "echo $A": (previous) => terminals[0].type(`A=${previous?.output()}`) };
    expect(await outcomeOf(["echo 7", "echo $A"], byHand)).to.equal("7\n");
    expect(await outcomeOf(["echo 7"], byHand)).to.contain("no step has echo $A");
  });

  it("leaves out a block only with a reason", async () => {
    expect(await outcomeOf(["false"], {}, "<!-- not run: it fails -->\n")).to.equal(undefined);
    expect(() => stepsOf("page", "<!-- not run -->")).to.throw("needs a reason");
  });
});
