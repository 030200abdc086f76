/** Health statements are available to any client, so each request must be cheap. */
import { expect } from "chai";

import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import type { IssuedBook } from "../../../../src/ca/node/issuing/issued-book.js";
import { HealthStatements } from "../../../../src/ca/node/issuing/transparency.js";

describe("health statements", () => {
  it("are hashed once in half a minute for each period, however often they are requested", async () => {
    let hashed = 0;
    const digests = (): Uint8Array[] => {
      hashed += 1;
      return Array.from({ length: hashed }, () => new Uint8Array(32).fill(7));
    };
    const identity = await tlsIdentity(await generateTlsKey());
    const statements = new HealthStatements({ digests } as unknown as IssuedBook, identity, new Uint8Array(32));
    const first = statements.statement(7, 1_000);
    for (let second = 0; second < 30; second++) expect(statements.statement(7, 1_000 + second)).to.equal(first);
    expect(hashed).to.equal(1);
    expect(statements.statement(7, 1_030)).not.to.deep.equal(first);
    expect(statements.statement(8, 1_030)).not.to.deep.equal(first);
    expect(hashed).to.equal(3);
  });
});
