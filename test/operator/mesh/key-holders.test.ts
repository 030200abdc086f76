import { expect } from "chai";

import { type KeyHolder, confirmHolders } from "../../../src/operator/mesh/key-holders.js";
import type { SwarmkeepError } from "../../../src/base/runtime/errors.js";

const HOLDERS: readonly KeyHolder[] = [
  {
    seat: 1,
    account: "0x1111111111111111111111111111111111111111",
    operator: `0x${"ab".repeat(32)}`,
    endpoint: "v1.example:7443",
    position: 3,
    isOfFirst: true,
  },
  {
    seat: 2,
    account: "0x2222222222222222222222222222222222222222",
    operator: `0x${"cd".repeat(32)}`,
    endpoint: "stranger.example:7443",
    position: 9,
    isOfFirst: false,
  },
];

async function answered(answer: string | undefined, isAgreed = false): Promise<{ code: string; shown: string }> {
  let shown = "";
  const ask =
    answer === undefined
      ? undefined
      : async (question: string): Promise<string> => {
          shown += question;
          return answer;
        };
  const code = await confirmHolders(
    HOLDERS,
    ["v1.example", "bank.example"],
    { write: (text) => (shown += text), ask },
    isAgreed,
  ).then(
    () => "certified",
    (error: unknown) => (error as SwarmkeepError).code,
  );
  return { code, shown };
}

describe("the owner of a root CA", () => {
  it("shows the root CA's owner who holds the keys, marking reserves and latecomers", async () => {
    const { code, shown } = await answered("y");
    expect(code).to.equal("certified");
    const [, first, second, hosts, question] = shown.split("\n");
    expect(first).to.match(/^seat 1 .*0x1{40}.*0xabab.*v1\.example:7443 .*candidate 3: planned for a seat$/);
    expect(second).to.match(
      /^seat 2 .*0x2{40}.*0xcdcd.*stranger\.example:7443 .*candidate 9: a reserve, or joined later$/,
    );
    expect(hosts).to.match(/all names below them: v1\.example, bank\.example$/);
    expect(question).to.match(/\[y\/N\] $/);
  });

  it("certifies the group keys at a terminal only after a confirmation", async () => {
    for (const answer of ["", "n", "yep", "no"]) expect((await answered(answer)).code).to.equal("not-confirmed");
    for (const answer of ["Y", "yes "]) expect((await answered(answer)).code).to.equal("certified");
  });

  it("asks for no confirmation in a script or with --yes", async () => {
    expect(await answered(undefined)).to.include({ code: "certified" });
    const agreed = await answered("n", true);
    expect(agreed.code).to.equal("certified");
    expect(agreed.shown).not.to.include("[y/N]");
  });
});
