/** Gateways that a member admits as candidates, and those that it refuses. */
import { expect } from "chai";
import { getAddress, hexlify, toBeHex } from "ethers";

import { signCandidacy } from "../../../src/ca/core/candidacy.js";
import { Projection } from "../../../src/ledger/projection.js";
import { DEVICE_CLASS } from "../../../src/base/statements/cose.js";
import { deviceOfOperator, deviceOperator } from "../../../src/base/statements/device-operator.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { SwarmkeepError, deviceRevoked } from "../../../src/base/statements/errors.js";
import { type CandidacyOptions, coSignCandidacy } from "../../../src/ca/node/candidacy.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { NOW, checks, ed25519Holder, externalAad, issue, seed, trust } from "../core/fixtures.js";
import { applierTo, registerFleet } from "../../ledger/support/events.js";

const BASE = 70_144;
const EXPIRY = NOW + 600;
const binding = seed("channel");
const separator = seed("registry separator");
const accountOf = (n: number): Uint8Array => seed(`account ${n}`).slice(12);

/** Fleet 1 has ten devices from BASE on, and its grant permits `candidates` of them until `expiry`. */
function world(candidates: bigint, expiry = BigInt(NOW + 9)) {
  const projection = new Projection();
  registerFleet(projection, { fleetId: 1, base: BASE, count: 10, candidates, expiry });
  const apply = applierTo(projection);
  const signed: Uint8Array[] = [];
  const revoked = new Set<number>();
  const signingStatus = Object.assign(new SigningStatus(projection), {
    finalised: { number: 1, timestamp: NOW },
    committee: { generation: 1, keys: trust.keys },
    signer: { partial: (message: Uint8Array) => signed.push(message) },
    silence: undefined,
    doubts: () => undefined,
  });
  const options = {
    context: { separators: { anchor: externalAad, registry: separator } },
    signingStatus,
    checks,
    prover: {
      prove(index: number) {
        return revoked.has(index) ? Promise.reject(deviceRevoked(index)) : Promise.resolve();
      },
    },
    nowSeconds: () => NOW,
  } as unknown as CandidacyOptions;
  const admitted = (index: number, account: Uint8Array): void =>
    apply("registry", "ValidatorAdmitted", { account: getAddress(hexlify(account)), operator: deviceOperator(index) });
  return { options, signingStatus, signed, revoked, admitted };
}

async function ask(options: CandidacyOptions, index: number, account = accountOf(index), changes: object = {}) {
  const certificate = issue({ index, deviceClass: DEVICE_CLASS.gateway });
  const fields = { account, expiry: EXPIRY, channelBinding: binding, certificate, ...changes };
  const body = await signCandidacy(fields, ed25519Holder(), externalAad);
  try {
    await coSignCandidacy(options, body, binding);
    return "signed";
  } catch (error) {
    return error instanceof SwarmkeepError ? error.code : String(error);
  }
}

describe("a member admits gateways as candidates", () => {
  it("for the account, the device and the time in the gateway's request", async () => {
    const { options, signed } = world(1n);
    expect(await ask(options, BASE + 3)).to.equal("signed");
    const values = { account: accountOf(BASE + 3), index: BASE + 3, expiry: EXPIRY };
    expect(signed).to.deep.equal([statementDigest(separator, "DeviceAdmission", values)]);
  });

  it("one for each device and account, within the number and the expiry of the grant", async () => {
    const { options, signed, admitted } = world(2n);
    admitted(BASE, accountOf(0));
    expect(await ask(options, BASE)).to.equal("already-a-candidate");
    expect(await ask(options, BASE + 1, accountOf(0))).to.equal("account-known");
    admitted(BASE + 1, accountOf(1));
    expect(await ask(options, BASE + 2)).to.equal("no-candidate-left");
    expect(await ask(world(0n).options, BASE)).to.equal("no-candidate-left");
    expect(await ask(world(1n, BigInt(NOW - 1)).options, BASE)).to.equal("grant-expired");
    expect(await ask(options, BASE + 10)).to.equal("unknown-device");
    expect(signed).to.deep.equal([]);
  });

  it("unless their grant was cancelled", async () => {
    const { options, signingStatus } = world(1n);
    applierTo(signingStatus.projection)("fleets", "GrantCancelled", { grantId: 1n });
    expect(await ask(options, BASE)).to.equal("no-candidate-left");
  });

  it("unless the device is revoked, the connection another one, the expiry too late, or the member may not sign", async () => {
    const { options, signingStatus, signed, revoked } = world(1n);
    revoked.add(BASE);
    expect(await ask(options, BASE)).to.equal("revoked");
    expect(await ask(options, BASE + 1, undefined, { channelBinding: seed("another") })).to.equal("wrong-channel");
    for (const expiry of [NOW, NOW + 3_601]) {
      expect(await ask(options, BASE + 1, undefined, { expiry })).to.equal("bad-expiry");
    }
    // Revoked in the block that arrived during the proof of the previous one.
    const prove: CandidacyOptions["prover"]["prove"] = async (index) => {
      const entry = `${toBeHex(Math.floor(index / 256), 4)}${toBeHex(1n << BigInt(index % 256), 32).slice(2)}`;
      signingStatus.projection.bitmap.change(2, entry, (before, mask) => ({ ...before, held: mask }));
      Object.assign(signingStatus, { finalised: { number: 2, timestamp: NOW } });
    };
    expect(await ask({ ...options, prover: { prove } as CandidacyOptions["prover"] }, BASE + 2)).to.equal("revoked");
    Object.assign(signingStatus, { silence: "endpoints disagree" });
    expect(await ask(options, BASE + 1)).to.equal("ledger-away");
    expect(signed).to.deep.equal([]);
  });

  it("and identifies a device by its operator field, without conflicts with other operators", () => {
    for (const index of [0, BASE, 2 ** 40 - 1]) expect(deviceOfOperator(deviceOperator(index))).to.equal(index);
    for (const operator of [hexlify(seed("operator")), deviceOperator(1).replace("0000", "0001"), "0x"]) {
      expect(deviceOfOperator(operator)).to.equal(undefined);
    }
  });
});
