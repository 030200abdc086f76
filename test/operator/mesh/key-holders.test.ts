import { expect } from "chai";

import { type KeyHolder, describeCertification } from "../../../src/operator/mesh/key-holders.js";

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

describe("the owner of a root CA", () => {
  it("shows the root CA's owner who holds the keys, marking reserves and latecomers", () => {
    const [, first, second, hosts] = describeCertification(HOLDERS, ["v1.example", "bank.example"]);
    expect(first).to.match(/^seat 1 .*0x1{40}.*0xabab.*v1\.example:7443 .*candidate 3: planned for a seat$/);
    expect(second).to.match(
      /^seat 2 .*0x2{40}.*0xcdcd.*stranger\.example:7443 .*candidate 9: a reserve, or joined later$/,
    );
    expect(hosts).to.match(/all names below them: v1\.example, bank\.example$/);
  });
});
