import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { fromHex0x } from "../../../src/base/encoding/hex.js";
import { Projection } from "../../../src/ledger/projection.js";
import type { Exchange, Route } from "../../../src/base/net/server.js";
import {
  type FleetIssuer,
  encodeFleetIssuer,
  encodeFleetIssuers,
  fleetIssuerDigest,
} from "../../../src/issuer/core/fleet-issuer.js";
import { FleetIssuers, MAXIMUM_OF_REGISTRAR } from "../../../src/issuer/node/fleet-issuers.js";
import { registerFleet } from "../../ledger/support/events.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";

const NOW = 1_800_000_000;
const separator = new Uint8Array(32).fill(5);
const [registrar, stranger] = ["11", "22"].map((byte) => new Wallet(`0x${byte.repeat(32)}`)) as [Wallet, Wallet];

function signed(changes: Partial<FleetIssuer> = {}, wallet = registrar): FleetIssuer {
  const fields = { fleetId: 1, issued: NOW, issuer: "p256", uriName: false, ...changes } as const;
  return { ...fields, signature: fromHex0x(wallet.signingKey.sign(fleetIssuerDigest(separator, fields)).serialized) };
}

describe("fleets' choices of issuer in a validator", () => {
  const projection = new Projection();
  registerFleet(projection, { fleetId: 1, base: 256, count: 4, registrar: registrar.address });
  registerFleet(projection, { fleetId: 2, base: 512, count: 4, registrar: stranger.address });
  let path: string;
  let open: () => Promise<FleetIssuers>;
  let book: FleetIssuers;
  const take = (choice: FleetIssuer): Promise<FleetIssuer> => book.take(encodeFleetIssuer(choice));

  beforeEach(async () => {
    path = join(await scratchFolder(), "fleet-issuers.cbor");
    open = () => FleetIssuers.open({ path, separator, projection, nowSeconds: () => NOW });
    book = await open();
  });
  after(removeScratchFolders);

  it("applies a fleet's latest choice of issuer to its devices alone, also after a restart", async () => {
    await Promise.all([take(signed()), take(signed({ issued: NOW - 1, issuer: "ed25519" }))]);
    book = await open();
    expect([257, 513, 9_999].map((index) => book.ofDevice(index)?.issuer)).to.deep.equal([
      "p256",
      undefined,
      undefined,
    ]);
    await take(signed({ issued: NOW + 1, issuer: "ed25519" }));
    expect((await take(signed())).issuer).to.equal("ed25519");
  });

  it("serves a fleet's current choice of issuer, and no list of all fleets", async () => {
    const routes = book.routes(() => undefined).filter(({ method }) => method === "GET");
    expect(routes.map((route) => route.path)).to.deep.equal(["/v1/fleet-issuers/:fleet"]);
    const choicesOf = async (fleet: string): Promise<Uint8Array> =>
      (await (routes[0] as Route).handle({ parameters: { fleet } } as unknown as Exchange)).body;
    await take(signed());
    expect(await choicesOf("1")).to.deep.equal(encodeFleetIssuers([signed()]));
    expect(await choicesOf("2")).to.deep.equal(encodeFleetIssuers([]));
  });

  it("breaks a tie between two choices of issuer regardless of their order of arrival", async () => {
    const [one, other] = [signed(), signed({ uriName: true })];
    await take(one);
    expect(await take(other)).to.deep.equal(other);
    expect(await take(one)).to.deep.equal(other);
  });

  it("refuses a choice of issuer that the registrar did not sign or that is dated in the future", async () => {
    const changed = [{ uriName: true }, { issuer: "ed25519" }, { issued: NOW + 1 }, { fleetId: 2 }] as const;
    for (const choice of [
      signed({}, stranger),
      signed({ fleetId: 3 }),
      ...changed.map((one) => ({ ...signed(), ...one })),
    ]) {
      expect(await codeOf(take(choice))).to.equal("not-registrar");
    }
    expect(await codeOf(take(signed({ issued: NOW + 61 })))).to.equal("clock-skew");
    expect(book.ofDevice(257)).to.equal(undefined);
  });

  it("copies only valid choices of issuer from other members", async () => {
    const theirs = [
      signed({ issued: NOW + 5, issuer: "ed25519" }, stranger),
      signed(),
      signed({ fleetId: 2 }, stranger),
    ];
    const merged = await book.store.merge([Uint8Array.of(1, 2, 3), ...theirs.map(encodeFleetIssuer)], NOW);
    expect(merged.stored).to.equal(2);
    book = await open();
    expect([257, 513].map((index) => book.ofDevice(index)?.issuer)).to.deep.equal(["p256", "p256"]);
  });

  it("limits the stored choices of issuer for each registrar separately", async () => {
    const own = Array.from({ length: MAXIMUM_OF_REGISTRAR + 1 }, (_, i) => 10 + i);
    for (const fleetId of own) {
      registerFleet(projection, { fleetId, base: 256 * fleetId, count: 1, registrar: registrar.address });
    }
    // Stored choices keep their places until a sweep, so one signature serves for all.
    const stored = signed();
    await writeFile(path, encodeFleetIssuers(own.slice(2).map((fleetId) => ({ ...stored, fleetId }))));
    book = await open();
    const theirs = [signed({ fleetId: 10 }), signed({ fleetId: 11 }), signed({ fleetId: 2 }, stranger)];
    await book.store.merge(theirs.map(encodeFleetIssuer), NOW);
    expect([10, 11, 2].map((fleetId) => book.ofDevice(256 * fleetId)?.issuer)).to.deep.equal([
      "p256",
      undefined,
      "p256",
    ]);
    expect(await codeOf(take(signed({ fleetId: 11 })))).to.equal("too-many-fleet-issuers");
    expect((await take(signed({ fleetId: 12, issued: NOW + 1, issuer: "ed25519" }))).issuer).to.equal("ed25519");
  });
});
