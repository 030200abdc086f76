import { expect } from "chai";
import { ZeroHash, id, toBeHex } from "ethers";

import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { INTERFACES } from "../../../../src/ledger/contracts.js";
import { Projection } from "../../../../src/ledger/projection.js";
import {
  EntryWatch,
  type MembershipOptions,
  ensureRegistered,
  foreignEntry,
} from "../../../../src/committee/node/office/membership.js";
import { codeOf } from "../../../errors.js";
import { ledgerEvent } from "../../../ledger/support/events.js";

const ACCOUNT = `0x${"11".repeat(20)}`;

describe("a validator that is unknown to the finalised ledger", () => {
  const start = (state: bigint): Promise<unknown> => {
    const registry = { validator: async () => ({ state }) };
    const sender = { address: ACCOUNT };
    const tls = { pin: new Uint8Array(32) };
    // Steps after the registration require the validator's keys.
    const keys = {
      tls,
      get blsSecret(): never {
        throw new RangeError("it registers");
      },
    };
    const bls = { publicKey: () => new Uint8Array(48) };
    const context = { addresses: {} };
    const options = { context, projection: new Projection(), registry, sender, keys, settings: {}, bls };
    return ensureRegistered(options as unknown as MembershipOptions).catch((error: unknown) => error);
  };

  it("refuses to register a validator that is not admitted", async () => {
    expect(await start(0n)).to.have.property("code", "not-admitted");
  });

  it("starts to register a validator whose admission is not final yet", async () => {
    expect(await start(1n)).to.be.instanceOf(RangeError);
  });
});

describe("a validator's entry in the registry", () => {
  it("reports what another process has changed in the validator's registry entry", () => {
    const projection = new Projection();
    const apply = (name: string, args: object): void => projection.apply(ledgerEvent("registry", name, args));
    const settings = { endpoint: "127.0.0.1:7000", scope: "geo:u33" };
    const entry = { account: ACCOUNT, tlsPin: "0xaa", ...settings };
    const told = (): string | undefined => foreignEntry(projection, ACCOUNT, settings, "0xaa");
    expect(told()).to.equal(undefined);
    apply("ValidatorAdmitted", { account: ACCOUNT, operator: ACCOUNT });
    expect(told(), "not registered yet").to.equal(undefined);
    apply("ValidatorRegistered", { ...entry, stake: 1n, blsKey: {} });
    expect(told()).to.equal(undefined);
    for (const [change, words] of [
      [{ endpoint: "127.0.0.1:9" }, /endpoint 127\.0\.0\.1:9, not 127\.0\.0\.1:7000/],
      [{ scope: "geo:9" }, /scope geo:9/],
      [{ tlsPin: "0xbb" }, /another TLS key/],
    ] as const) {
      apply("ValidatorUpdated", { ...entry, ...change });
      expect(told()).to.match(words);
    }
    apply("ValidatorUpdated", entry);
    expect(told()).to.equal(undefined);
  });
});

describe("an exiting validator", () => {
  const settings = { endpoint: "127.0.0.1:7000", scope: "geo:u33" };
  const STOLEN_PIN = id("stolen");

  async function exiting(release: number, operator = id("operator")) {
    const projection = new Projection();
    let blockNumber = 0;
    const apply = (name: string, args: object): number => {
      projection.apply({ ...ledgerEvent("registry", name, { account: ACCOUNT, ...args }), blockNumber: ++blockNumber });
      return blockNumber;
    };
    apply("ValidatorAdmitted", { operator: id("operator") });
    apply("ValidatorRegistered", { ...settings, tlsPin: STOLEN_PIN, stake: 1n, blsKey: {} });
    apply("ExitStarted", { withdrawable: 0n });
    const sent: (string | undefined)[] = [];
    const send = async (call: { data: string }) => sent.push(INTERFACES.registry.parseTransaction(call)?.name);
    const options = {
      context: { addresses: {}, separators: { registry: new Uint8Array(32) } },
      projection,
      provider: {
        getCode: async () => (release === 1 ? "0x00" : id("release()")),
        call: async () => toBeHex(release, 32),
      },
      registry: { validator: async () => ({ operator }) },
      sender: { address: ACCOUNT, send },
      keys: { tls: await tlsIdentity(await generateTlsKey()) },
      settings,
      log: silentLogger,
    } as unknown as MembershipOptions;
    return { options, apply, sent };
  }

  it("replaces a stolen TLS key after its exit has begun", async () => {
    for (const release of [2, 3, 4, 5]) {
      const { options, sent } = await exiting(release);
      await ensureRegistered(options);
      expect(sent, `release ${release}`).to.deep.equal(["update"]);
    }
  });

  it("sends no update at release 1, after its removal, or after its withdrawal", async () => {
    const cases = { first: await exiting(1), removed: await exiting(5, ZeroHash), withdrawn: await exiting(5) };
    cases.withdrawn.apply("StakeWithdrawn", { amount: 1n });
    for (const [name, { options, sent }] of Object.entries(cases)) {
      await ensureRegistered(options);
      expect(sent, name).to.deep.equal([]);
    }
  });

  it("raises a lasting alarm if its account has registered another address, even for one block", async () => {
    const { options, apply } = await exiting(5);
    const [watch, own] = [new EntryWatch(options), { ...settings, tlsPin: toHex0x(options.keys.tls.pin) }];
    watch.advance(apply("ValidatorUpdated", { ...own, endpoint: "former.example:1" }));
    watch.advance(apply("ValidatorUpdated", own));
    expect(watch.accountWarning, "after its own move").to.equal(undefined);
    apply("ValidatorUpdated", { ...own, endpoint: "copy.example:1" });
    watch.advance(apply("ValidatorUpdated", own));
    expect(watch.accountWarning).to.contain("the address copy.example:1");
  });

  it("never registers a replaced TLS key again, and raises an alarm at its start", async () => {
    const { options, apply, sent } = await exiting(5);
    apply("ValidatorUpdated", { ...settings, tlsPin: toHex0x(options.keys.tls.pin) });
    const watch = new EntryWatch(options);
    watch.advance(apply("ValidatorUpdated", { ...settings, tlsPin: id("newer") }));
    expect(watch.accountWarning).to.contain("a newer TLS key");
    expect(await codeOf(ensureRegistered(options))).to.equal("tls-key-replaced");
    expect(sent).to.deep.equal([]);
  });

  it("warns of another TLS key only if the entry had its own key before", async () => {
    const { options, apply } = await exiting(5);
    const watch = new EntryWatch(options);
    const warningAfter = (tlsPin: string): string | undefined => {
      watch.advance(apply("ValidatorUpdated", { ...settings, tlsPin }));
      return watch.warning;
    };
    expect(warningAfter(STOLEN_PIN)).to.equal(undefined);
    expect(warningAfter(toHex0x(options.keys.tls.pin))).to.equal(undefined);
    expect(warningAfter(id("foreign"))).to.equal("the registry has another TLS key");
  });
});
