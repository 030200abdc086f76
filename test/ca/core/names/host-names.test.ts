/** Requested names that no certificate can contain, and the rule of the fleet's registrar for them. */
import { expect } from "chai";

import type { RequestedNames } from "../../../../src/ca/core/x509/csr-names.js";
import { Refusal } from "../../../../src/base/encoding/refusal.js";
import { deviceName, deviceUri, standardNames } from "../../../../src/base/encoding/x509/x509-names.js";
import { type HostNames, REFUSED, certifiedNames, isNamePattern } from "../../../../src/ca/core/names/host-names.js";

const [label, scope] = ["0a1b2c3d", "grp:city/lamps"];
const own = deviceName(label, 7);
const NONE: RequestedNames = { dns: [], ip: [], uri: [], others: 0 };

function namesOf(asked: Partial<RequestedNames>, rule: HostNames = REFUSED, names: readonly string[] = []): unknown {
  try {
    return certifiedNames({ ...NONE, ...asked }, { label, index: 7, scope, names }, () => rule);
  } catch (error) {
    if (error instanceof Refusal) return error.code;
    throw error;
  }
}

describe("names in a request", () => {
  const DROPPED: HostNames = { allowed: [], dropsOthers: true };
  const LAMPS: HostNames = { allowed: ["lamp-*.local", "lamp-*"], dropsOthers: false };

  it("accepts a device's own names without reading the fleet's rule on host names", () => {
    const asked = { ...NONE, dns: [...standardNames(label, 7, scope), `a.${own}`], uri: [deviceUri(label, 7, scope)] };
    const rule = (): HostNames => {
      throw new Error("asked for");
    };
    expect(certifiedNames(asked, { label, index: 7, scope, names: [] }, rule)).to.deep.equal([`a.${own}`]);
  });

  it("refuses names that are not the device's, unless the fleet's rule says to omit them", () => {
    for (const asked of [
      { dns: ["lamp-17.local"] },
      { ip: [Uint8Array.of(192, 0, 2, 1)] },
      { uri: ["https://lamp"] },
      { others: 1 },
    ]) {
      expect(namesOf(asked)).to.equal("name-not-allowed");
      expect(namesOf(asked, DROPPED, [`kept.${own}`])).to.deep.equal([`kept.${own}`]);
      expect(namesOf({ ...asked, dns: [...(asked.dns ?? []), `a.${own}`] }, DROPPED)).to.deep.equal([`a.${own}`]);
    }
  });

  it("certifies a permitted host name below the device's own name, so that no two devices share it", () => {
    expect(namesOf({ dns: ["lamp-17", "lamp-17.local"] }, LAMPS)).to.deep.equal([
      `lamp-17.${own}`,
      `lamp-17.local.${own}`,
    ]);
    // The name in the certificate, and the name that the firmware uses.
    expect(namesOf({ dns: ["lamp-17", `lamp-17.${own}`] }, LAMPS)).to.deep.equal([`lamp-17.${own}`]);
    expect(namesOf({ dns: ["lamp-17", "www.example.org"] }, LAMPS)).to.equal("name-not-allowed");
    expect(namesOf({ dns: ["lamp-17", "www.example.org"] }, { ...LAMPS, dropsOthers: true })).to.deep.equal([
      `lamp-17.${own}`,
    ]);
    for (const name of ["lamp", "lamp-1.x.local", "a-lamp-1", "lamp-1.local.example", "lamp-_"]) {
      expect(namesOf({ dns: [name] }, LAMPS), name).to.equal("name-not-allowed");
    }
  });

  it("refuses another device's name in the mesh's domain even if a pattern matches it", () => {
    const everything: HostNames = { allowed: ["*.*.*.*"], dropsOthers: false };
    expect(namesOf({ dns: [deviceName(label, 8)] }, everything)).to.equal("name-not-allowed");
    expect(namesOf({ dns: ["a.b.c.d"] }, everything)).to.deep.equal([`a.b.c.d.${own}`]);
  });

  it("accepts only well-formed name patterns, with at most one wildcard in a label", () => {
    for (const good of ["*", "lamp-*", "*.plant.example", "*-x.*"]) expect(isNamePattern(good), good).to.equal(true);
    for (const bad of ["", "**", "a*b*", "A*", "lamp_*", "*.swarm.internal", "a..b", "*".repeat(64)]) {
      expect(isNamePattern(bad), bad).to.equal(false);
    }
  });
});
