import { expect } from "chai";

import { describeNames } from "../../../src/operator/mesh/certified-names.js";

describe("the text by which a founder's names are compared", () => {
  const describeHosts = (dns: string[], ip: Uint8Array[]) =>
    describeNames({ hosts: { dns, ip }, shared: [], names: [], crlUrl: undefined });

  it("tells a member's address from a DNS name with the same spelling", () => {
    const own = describeHosts(["ca.example"], [Uint8Array.of(10, 0, 0, 1)]);
    expect(own).to.include('hosts: "ca.example", "10.0.0.1";');
    expect(describeHosts(["ca.example", "10.0.0.1"], [])).not.to.equal(own);
  });
});
