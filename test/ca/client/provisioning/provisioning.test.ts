import { expect } from "chai";
import * as fc from "fast-check";

import { decodeProvisioning, encodeProvisioning } from "../../../../src/ca/client/provisioning/provisioning.js";
import { SwarmkeepError } from "../../../../src/base/runtime/errors.js";
import { keySecret } from "../../../device/device-fixture.js";
import { TestMesh } from "../../../device/mesh-fixture.js";
import { NOW, registry, revocationList } from "../../core/fixtures.js";
import { group } from "../../core/roots/root-world.js";

const FILE = "devices/7/provisioning.json";

function fieldOfError(content: string): unknown {
  try {
    decodeProvisioning(content, FILE);
  } catch (error) {
    expect(error).to.be.instanceOf(SwarmkeepError);
    expect((error as SwarmkeepError).code).to.equal("bad-provisioning");
    expect((error as SwarmkeepError).message).to.contain(FILE);
    return (error as SwarmkeepError).details["field"];
  }
  return undefined;
}

describe("a provisioning file", () => {
  let content = "";
  before(async () => {
    content = encodeProvisioning((await TestMesh.create(4)).provision(keySecret()));
  });

  const changed = (name: string, value: unknown): string =>
    JSON.stringify({ ...(JSON.parse(content) as object), [name]: value });

  it("round-trips a provisioning file", () => {
    expect(encodeProvisioning(decodeProvisioning(content, FILE))).to.equal(content);
  });

  it("round-trips the group keys, and reads a file of a released version without them", () => {
    const released = decodeProvisioning(content, FILE);
    expect(released.groupKeys).to.equal(undefined);
    const former = { generation: 1, keys: group(1).keys, since: NOW };
    const delivered = { registry, revocationList, groupKeys: { generation: 2, keys: group(2).keys, former } };
    expect(decodeProvisioning(encodeProvisioning({ ...released, ...delivered }), FILE)).to.deep.include(delivered);
    const short = { generation: 1, bls: "00", ed25519: "00".repeat(32) };
    expect(fieldOfError(changed("groupKeys", short))).to.equal("groupKeys.bls");
  });

  it("names the invalid field of a provisioning file", () => {
    const wrong: readonly [string, unknown][] = [
      ["format", "swarmkeep-device/2"],
      ["meshId", "00"],
      ["chainId", "31337x"],
      ["anchor", "0x00"],
      ["rootFingerprint", null],
      ["validators", "127.0.0.1:7001"],
      ["validators", [1]],
      ["periodSeconds", 0],
      ["lifetimeSeconds", -1],
      ["scope", "everywhere"],
      ["joinMethod", "password"],
      ["fleetId", 1.5],
      ["class", 256],
      ["keyType", "rsa"],
      ["publicKey", "zz"],
    ];
    for (const [name, value] of wrong) expect(fieldOfError(changed(name, value)), name).to.equal(name);
  });

  it("refuses a provisioning file whose key, salt, index or path does not match the manifest", () => {
    for (const name of ["salt", "manifestRoot", "publicKey"]) {
      expect(fieldOfError(changed(name, "11".repeat(32))), name).to.equal("path");
    }
    expect(fieldOfError(changed("index", 256))).to.equal("path");
    expect(fieldOfError(changed("path", []))).to.equal("path");
    expect(fieldOfError(changed("path", ["11"]))).to.equal("path.0");
  });

  it("refuses arbitrary text as a provisioning file with a typed error", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.string(), fc.json()), (text) => {
        expect(fieldOfError(text)).to.not.equal(undefined);
      }),
    );
  });
});
