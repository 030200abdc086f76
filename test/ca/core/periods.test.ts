/** Long lifetimes: every certificate that members sign is on the list of its revoked device, and that list is small. */
import { expect } from "chai";
import * as fc from "fast-check";

import { certificateSerial } from "../../../src/ca/core/certificate.js";
import { crlEntries, isX509Offered, keepsSerials, serialsPerDevice } from "../../../src/ca/core/crl.js";
import { CURRENT_PERIOD, checkPolicy, currentPeriod, issuanceContext } from "../../../src/ca/core/issuance-rules.js";
import { periodAt, spanOf, tiersOf } from "../../../src/ca/core/periods.js";
import { codeOfCall } from "../../errors.js";
import { NOW, hex, meshId } from "./fixtures.js";
import { FORMS, INDEX, PERIOD, type RequestForm, enrolRequest, ledgerWith } from "./issuance-fixture.js";

const DAY = 86_400;
const YEAR = { maximumLifetime: 365 * DAY, quota: 4 };
const DAILY = { certificatePeriodSeconds: DAY, headLifetimeSeconds: 900, secondListFormat: true };
const HOURLY = { certificatePeriodSeconds: 3_600, headLifetimeSeconds: 3_600, secondListFormat: true };

describe("long periods", () => {
  it("give X.509 certificates to every lifetime at the default quota", () => {
    for (let days = 1; days <= 366; days++) {
      for (const times of [DAILY, HOURLY])
        expect(isX509Offered({ maximumLifetime: days * DAY, quota: 4 }, times), `${days}`).to.equal(true);
    }
    expect(serialsPerDevice(YEAR, DAILY)).to.equal(100);
  });

  it("change nothing for a fleet that had X.509 certificates, or before the root announces them", () => {
    expect(tiersOf({ maximumLifetime: 60 * DAY, quota: 4 }, DAILY)).to.deep.equal([{ lifetime: 60 * DAY, span: 1 }]);
    expect(isX509Offered(YEAR, { ...DAILY, secondListFormat: false })).to.equal(false);
  });

  it("must not begin or end for a fleet by a move to another lifetime of heads", () => {
    const [atTheLimit, brief] = [
      { maximumLifetime: 62 * 3_600, quota: 4 },
      { ...HOURLY, headLifetimeSeconds: 40 },
    ];
    expect(keepsSerials(atTheLimit, brief, HOURLY)).to.equal(false);
    expect(keepsSerials(atTheLimit, HOURLY, brief)).to.equal(false);
    expect(keepsSerials({ maximumLifetime: 3_600, quota: 80 }, brief, HOURLY)).to.equal(false);
    expect(keepsSerials(YEAR, brief, HOURLY)).to.equal(true);
  });

  it("list each unexpired certificate of a revoked device once, whatever its lifetime", async () => {
    const share = fc.integer({ min: 0, max: 100 }).map((percent) => percent / 100);
    await fc.assert(
      fc.property(
        fc.constantFrom(DAILY, HOURLY),
        fc.nat(400 * DAY),
        share,
        share,
        share,
        (times, delay, size, toRevocation, toList) => {
          const [start, lifetime] = [NOW + delay, Math.floor(YEAR.maximumLifetime ** (0.4 + 0.6 * size))];
          const issued = start + Math.floor(toList * lifetime);
          const device = { ...YEAR, index: 7, held: false, since: start + Math.floor(toRevocation * (issued - start)) };
          const period = periodAt(start, times, spanOf(YEAR, times, lifetime));
          const listed = [...crlEntries(meshId, [device], issued, times)].map(({ serial }) => hex(serial));
          expect(listed).to.include(hex(certificateSerial({ meshId, index: 7, period, k: 3 })));
          expect(new Set(listed).size).to.equal(listed.length).and.be.at.most(serialsPerDevice(YEAR, times));
        },
      ),
    );
  });

  it("are required for a long certificate, and refused for a short one", async () => {
    const [forAnHour, forAYear] = FORMS as [RequestForm, RequestForm];
    const ledger = { ...ledgerWith(YEAR), secondListFormat: true };
    const { period } = currentPeriod(ledger, INDEX);
    expect(await forAYear.enrol({ period }, ledger)).to.equal("done");
    const span = spanOf(YEAR, ledger);
    for (const other of [PERIOD, period - 1, period - span, period + span]) {
      expect(await forAYear.enrol({ period: other }, ledger)).to.equal("wrong-period");
    }
    expect(await forAnHour.enrol({}, ledger)).to.equal("done");
    expect(await forAnHour.enrol({ period }, ledger)).to.equal("wrong-period");
  });
});

describe("the period of a certificate for a year", () => {
  const ledger = { ...ledgerWith(YEAR), secondListFormat: true };
  const check =
    (changes: object, on = ledger) =>
    () => {
      const request = { ...enrolRequest, expires: NOW + YEAR.maximumLifetime, isX509: true, ...changes };
      checkPolicy(issuanceContext(request, on, NOW));
    };

  it("stays ordinary if only the compact form is requested", () => {
    expect(codeOfCall(check({ isX509: false }))).to.equal("done");
    expect(codeOfCall(check({}))).to.equal("wrong-period");
  });

  it("stays ordinary for a fleet that gets no X.509 certificates", () => {
    const crowded = { ...ledgerWith({ ...YEAR, quota: 200 }), secondListFormat: true };
    expect(currentPeriod(crowded, INDEX).period).to.equal(periodAt(crowded.blockTime, crowded));
    expect(codeOfCall(check({}, crowded))).to.equal("x509-not-offered");
  });

  it("stays ordinary for an unknown device", () => {
    expect(currentPeriod(ledger, 1).period).to.equal(periodAt(ledger.blockTime, ledger));
  });

  it("names the next shorter lifetime when its quota is used up", () => {
    expect(check({ period: currentPeriod(ledger, INDEX).period, k: YEAR.quota }))
      .to.throw()
      .with.nested.property("details.shorterLifetime", YEAR.maximumLifetime / 8);
  });

  it("defaults to the device's current long period", () => {
    expect(codeOfCall(check({ period: CURRENT_PERIOD }))).to.equal("done");
  });
});
