/** An agent asks without an attestation record first, and repeats its request with one. */
import { expect } from "chai";

import { ValidatorsRecord } from "../../../src/fleet/answers/validators-record.js";
import { NOW } from "../../ca/core/fixtures.js";

const pagesOf = <Item>(...items: Item[]) =>
  async function* () {
    yield { from: 0, to: 1, items, missing: [], begins: 0 };
  };

describe("the reported refusal of a device whose fleet has an appraisal policy", () => {
  /** Returns the reported code for a device with a certificate from `NOW`. */
  async function reported(...refusals: [code: string, later: number, way?: string][]): Promise<string | undefined> {
    const certificate = { index: 0, serial: "01", way: "own", notBefore: NOW, expires: NOW + 86_400 };
    const all = refusals.map(([code, later, way = "own"]) => ({ index: 0, code, way, time: NOW + later }));
    const record = new ValidatorsRecord(
      { fleets: [{ fleetId: 1n }], longestFromPeriod: () => 0 } as never,
      () => ({ lastCertificates: pagesOf(certificate), refusals: pagesOf(...all) }) as never,
    );
    return (await record.read(1)).get(0)?.lastRefusal?.code;
  }

  it("omits the demand for a record that the device has met, also if its clock is behind", async () => {
    for (const later of [-5, 0, 60]) expect(await reported(["attestation-needed", later])).to.equal(undefined);
    expect(await reported(["not-attested", -100], ["attestation-needed", 0])).to.equal("not-attested");
  });

  it("shows a demand that no certificate has followed", async () => {
    expect(await reported(["attestation-needed", 61])).to.equal("attestation-needed");
    expect(await reported(["attestation-needed", 0, "est"])).to.equal("attestation-needed");
  });
});
