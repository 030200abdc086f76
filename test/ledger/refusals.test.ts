/** Messages for errors of the contracts: the sentence from the source with the error's arguments. */
import { expect } from "chai";
import { ErrorFragment, hexlify } from "ethers";

import { INTERFACES } from "../../src/ledger/contracts.js";
import { ERROR_NOTICES } from "../../src/ledger/error-notices.js";
import { revertError } from "../../src/ledger/reverts.js";

describe("messages for contract errors", () => {
  it("has a message for every custom error of the contracts, which uses only its arguments", () => {
    const missing = new Set<string>();
    for (const { fragments } of Object.values(INTERFACES)) {
      for (const fragment of fragments) {
        if (!ErrorFragment.isFragment(fragment)) continue;
        const given = new Set(fragment.inputs.map(({ name }) => name));
        const fits = (notice: string): boolean =>
          [...notice.matchAll(/`(\w+)`/g)].every(([, name = ""]) => given.has(name));
        if (ERROR_NOTICES[fragment.name]?.some(fits) !== true) missing.add(fragment.name);
      }
    }
    // Errors of OpenZeppelin that no call of this program causes.
    const others = ["ERC5267ExtensionsNotSupported", "MissingPrecompile", "ReentrancyGuardReentrantCall"];
    expect([...missing].toSorted()).to.deep.equal(others);
  });

  it("describes a contract error in one sentence with its arguments and its name", () => {
    const { fleets, registry, ceremony, measurement } = INTERFACES;
    const said = (data: string): string => revertError(data, "try it").message;
    expect(said(fleets.encodeErrorResult("ScopeNotGranted", ["grp:x"]))).to.equal(
      "the ledger refused to try it: grp:x lies in none of the grant's scopes (ScopeNotGranted)",
    );
    expect(said(fleets.encodeErrorResult("BudgetExceeded", [7, 3]))).to.equal(
      "the ledger refused to try it: The grant allows 3 more devices, and a batch has at least one: 7 devices are not possible (BudgetExceeded)",
    );
    const account = hexlify(new Uint8Array(20));
    expect(said(registry.encodeErrorResult("WrongState", [account, 1, 2]))).to.equal(
      `the ledger refused to try it: ${account} is in state "admitted"; this call requires "active" (WrongState)`,
    );
    expect(said(fleets.encodeErrorResult("InvalidPolicy", ["maximumLifetime", 99]))).to.equal(
      "the ledger refused to try it: A policy cannot have the value 99 for maximumLifetime: a lifetime is 60 s to 366 days, a quota at least 1, join methods are 1 to 15, and a grace period is at most 366 days (InvalidPolicy)",
    );
    // Two contracts have an error with this name.
    expect(said(ceremony.encodeErrorResult("WrongPhase", [1, 2]))).to.equal(
      'the ledger refused to try it: The ceremony is in phase "accept"; this call belongs to phase "deal" (WrongPhase)',
    );
    expect(said(measurement.encodeErrorResult("WrongPhase", [5, 1, 2]))).to.equal(
      'the ledger refused to try it: The round of 5 is in phase "commit"; this call belongs to phase "reveal" (WrongPhase)',
    );
    expect(said(registry.encodeErrorResult("StillBonded", [1_900_000_000, 1_800_000_000]))).to.equal(
      "the ledger refused to try it: The stake can be withdrawn from 2030-03-17T17:46:40Z on; it is 2027-01-15T08:00:00Z (StillBonded)",
    );
    expect(said("0x12345678")).to.equal("the ledger refused to try it: unknown error 0x12345678");
  });

  it("prints timestamps in contract errors as dates", () => {
    const { fleets, registry, rotation, revocations, measurement, shards } = INTERFACES;
    const time = 1_900_000_000;
    for (const data of [
      rotation.encodeErrorResult("EpochLasts", [7, time]),
      revocations.encodeErrorResult("TickAhead", [7, time]),
      measurement.encodeErrorResult("TooEarly", [7, time]),
      registry.encodeErrorResult("EvidenceTooEarly", [time, time]),
      registry.encodeErrorResult("JudgedBefore", [hexlify(new Uint8Array(20)), time]),
      shards.encodeErrorResult("NotShorter", [time, 60]),
      shards.encodeErrorResult("InvalidMap", ["validUntil", time]),
      fleets.encodeErrorResult("InvalidGrant", ["expiry", time]),
    ]) {
      const { message } = revertError(data, "try it");
      expect(message)
        .to.include("2030-03-17T17:46:40Z")
        .and.not.match(/1900000000|since 1970/);
    }
    expect(revertError(fleets.encodeErrorResult("InvalidGrant", ["indexes", time]), "try it").message).to.include(
      "1900000000 for indexes",
    );
  });
});
