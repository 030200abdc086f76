/** Every route that a registrar calls, with the current registrar, that of another fleet, and former ones. */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";
import { Wallet, getBytes, sha256 } from "ethers";

import { toBytes } from "../../src/base/crypto/bytes.js";
import { encodeFactoryKeys, encodeFactoryPage } from "../../src/ca/core/names/factory-keys.js";
import { encodeCbor } from "../../src/base/encoding/cbor.js";
import { type Client, type Trust, createClient } from "../../src/base/net/client.js";
import { statementDigest } from "../../src/base/statements/eip712.js";
import { refused } from "../../src/base/statements/errors.js";
import { storedPagesRoute } from "../../src/ca/node/names/stored-pages-route.js";
import { encodeCodeList, encodeEnrolmentCodes } from "../../src/ca/core/enrolment-codes.js";
import { encodeHostNameRule, encodeHostNames } from "../../src/ca/core/names/host-name-rule.js";
import { encodeFleetIssuer, fleetIssuerDigest } from "../../src/issuer/core/fleet-issuer.js";
import { encodeKeyList, encodePreSharedKeys, encodeRevokeRequest } from "../../src/ca/core/messages.js";
import {
  encodeDevicePage,
  encodePageValues,
  BATCH_SCOPES,
  COMMON_NAMES,
  DNS_NAMES,
  IP_ADDRESSES,
  LATE_RENEWALS,
  PROFILE_CELLS,
  type PageKind,
  SERIALS,
} from "../../src/ca/core/names/device-page.js";
import { preSharedKeyIdentity } from "../../src/ca/core/pre-shared-key.js";
import { encodeSettingsRequest, settingsDigest } from "../../src/ca/core/fleet-settings.js";
import { encodeTighteningRequest, tighteningDigest } from "../../src/ca/core/tightening.js";
import { type RecordAccess, encodeRecordQuery } from "../../src/ca/record/pages.js";
import { decodeStoredPages, encodePagesQuery } from "../../src/ca/record/stored-pages.js";
import { encodeTrialRequest } from "../../src/attestation/core/policy-trial.js";
import { ROUTE_TABLE } from "../../src/committee/node/network/route-table.js";
import { contentHash, deliveryContent, encodeSignedContent, sampleContent } from "../../src/shards/core/messages.js";
import { registerFleet, transferFleet } from "../ledger/support/events.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { NOW } from "../ca/core/fixtures.js";
import { callRoute } from "../ca/node/four-members.js";
import { codeOf } from "../errors.js";
import { type AssembledValidator, assembledValidator } from "./assembled-validator.js";
import { Callers } from "./callers.js";

const [owner, other] = ["11", "22"].map((byte) => new Wallet(`0x${byte.repeat(32)}`)) as [Wallet, Wallet];
const [fleetId, index, issued, expiry] = [1, 0, NOW, NOW + 60];
const KEY = new Uint8Array(32).fill(1);

function accessBy(wallet: Wallet, { context, parts }: AssembledValidator, fleet = fleetId): RecordAccess {
  const values = { fleetId: fleet, member: getBytes(parts.account), expiry };
  const digest = statementDigest(context.separators.fleets, "RecordAccess", values);
  return { fleetId: fleet, expiry, signature: getBytes(wallet.signingKey.sign(digest).serialized) };
}

/** Returns a signed request about the first fleet for each path. */
function requestsBy(wallet: Wallet, validator: AssembledValidator): Record<string, Uint8Array> {
  const { fleets, shards, revocations } = validator.context.separators;
  const signed = (digest: Uint8Array): Uint8Array => getBytes(wallet.signingKey.sign(digest).serialized);
  const sign: typeof statementDigest = (...statement) => signed(statementDigest(...statement));
  const ofRule = (rule: Uint8Array) => ({
    fleetId,
    issued,
    signature: sign(fleets, "HostNameRule", { fleetId, ruleHash: keccak_256(rule), issued }),
  });
  const pageWith = (value: string, kind: PageKind): Uint8Array => {
    const page = { page: 0, values: [value] };
    return encodeCbor([encodeDevicePage({ ...page, ...ofRule(encodePageValues(page, kind)) })]);
  };
  const ofShards = (content: Uint8Array): Uint8Array => {
    const signature = sign(shards, "ShardDelivery", { fleetId, contentHash: contentHash(content), expiry });
    return encodeSignedContent({ content, expiry, signature });
  };
  const keys = [{ index, key: KEY }];
  const codes = [{ index, codeHash: KEY, keyHash: KEY, deviceClass: 0, scope: "grp:a" }];
  const names = { allowed: [], dropsOthers: true };
  const factory = {
    page: 0,
    deviceClass: 0,
    scope: "grp:city",
    certifies: 0,
    needsLabel: false,
    keyHashes: [KEY],
  };
  const choice = { fleetId, issued, issuer: "ed25519", uriName: false } as const;
  const tightened = { fleetId, manifestRoot: new Uint8Array(32) };
  const settings = { ...tightened, issued, settings: encodeCbor(new Map()) };
  const recipient = getBytes(validator.parts.account);
  const map = { fleetId, subject: 0, version: 1 };
  const query = { view: "last", from: index, to: index + 1, since: 0, serial: null } as const;
  return {
    "/v1/psk": encodePreSharedKeys({
      fleetId,
      expiry,
      keys,
      recipient,
      signature: sign(fleets, "PreSharedKeys", {
        fleetId,
        keysHash: keccak_256(encodeKeyList(keys, recipient)),
        expiry,
      }),
    }),
    "/v1/codes": encodeEnrolmentCodes({
      fleetId,
      expiry,
      codes,
      signature: sign(fleets, "EnrolmentCodes", { fleetId, codesHash: keccak_256(encodeCodeList(codes)), expiry }),
    }),
    "/v1/host-names": encodeHostNameRule({ ...names, ...ofRule(encodeHostNames(names)) }),
    "/v1/serials": pageWith("17", SERIALS),
    "/v1/common-names": pageWith("17", COMMON_NAMES),
    "/v1/dns-names": pageWith("pump.example.test", DNS_NAMES),
    "/v1/ip-addresses": pageWith("10.0.0.1", IP_ADDRESSES),
    "/v1/late-renewals": pageWith("17", LATE_RENEWALS),
    "/v1/batch-scopes": pageWith("grp:city/lamps", BATCH_SCOPES),
    "/v1/profile-cells": pageWith("Site\tBerlin", PROFILE_CELLS),
    "/v1/factory-keys": encodeCbor([encodeFactoryPage({ ...factory, ...ofRule(encodeFactoryKeys(factory)) })]),
    "/v1/fleet-issuers": encodeFleetIssuer({ ...choice, signature: signed(fleetIssuerDigest(fleets, choice)) }),
    "/v1/tighten": encodeTighteningRequest({ ...tightened, signature: signed(tighteningDigest(fleets, tightened)) }),
    "/v1/sign-settings": encodeSettingsRequest({ ...settings, signature: signed(settingsDigest(fleets, settings)) }),
    "/v1/issued": encodeRecordQuery({ ...query, ...accessBy(wallet, validator) }),
    "/v1/stored-pages": encodePagesQuery({ kind: SERIALS.name, pages: [0], ...accessBy(wallet, validator) }),
    "/v1/attestation/trial": encodeTrialRequest({
      fleetId,
      issued,
      policy: KEY,
      from: 0,
      signature: sign(fleets, "PolicyTrial", { fleetId, policyHash: getBytes(sha256(KEY)), issued }),
    }),
    "/v1/shards/deliver": ofShards(deliveryContent({ ...map, shards: [{ id: KEY, device: index, bytes: KEY }] })),
    "/v1/shards/sample": ofShards(sampleContent({ ...map, ids: [] })),
    "/v1/shards/root-requests": ofShards(sampleContent({ ...map, ids: [] })),
    "/v1/revoke": encodeRevokeRequest({
      by: "registrar",
      indexes: [index],
      reason: 1,
      expiry,
      signature: sign(revocations, "RevocationRequest", {
        indexesHash: keccak_256(toBytes(index, 32)),
        reason: 1,
        expiry,
      }),
    }),
  };
}

describe("the routes of registrars", () => {
  let validator: AssembledValidator;
  let callers: Callers;
  const clients: Client[] = [];

  function connect(trust: Trust = { kind: "pin", pin: validator.identity.pin }): Client {
    const client = createClient({ endpoint: validator.listening.server, trust });
    clients.push(client);
    return client;
  }

  /** Returns the paths on which a request gets past the check of its signer. */
  async function openTo(wallet: Wallet): Promise<string[]> {
    const [client, open] = [connect(), [] as string[]];
    for (const [path, body] of Object.entries(requestsBy(wallet, validator))) {
      if ((await codeOf(client.request({ method: "POST", path, body }))) !== "not-registrar") open.push(path);
    }
    return open;
  }

  beforeEach(async () => {
    validator = await assembledValidator();
    callers = new Callers(validator);
    registerFleet(validator.projection, { fleetId, base: index, count: 4, registrar: owner.address });
    registerFleet(validator.projection, { fleetId: 2, base: 256, count: 4, registrar: other.address });
  });
  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await validator.close();
  });
  after(removeScratchFolders);

  const PATHS = Object.entries(ROUTE_TABLE)
    .filter(([name, { authority }]) => authority === "registrar" || name === "POST /v1/revoke")
    .map(([name]) => name.replace("POST ", ""));

  it("obey nobody by a stored state, in which a former registrar may still have its fleet", async () => {
    validator.status.isCatchingUp = true;
    const client = connect();
    for (const [path, body] of Object.entries(requestsBy(owner, validator))) {
      // A revocation needs a signature, which such a validator refuses anyway.
      if (path === "/v1/revoke") continue;
      expect(await codeOf(client.request({ method: "POST", path, body })), path).to.equal("ledger-away");
    }
  });

  const ENDS = {
    "its fleet is transferred": () => transferFleet(validator.projection, fleetId, other.address),
    "its grant is cancelled": () => callers.apply("fleets", "GrantCancelled", { grantId: 1n }),
  };
  it("serve no registrar of another fleet", async () => {
    expect(await openTo(other)).to.deep.equal([]);
  });
  it("show a registrar the stored pages of its own fleet alone", async () => {
    const client = connect();
    const post = async (path: string, body?: Uint8Array) =>
      (await client.request({ method: "POST", path, body: body! })).body;
    const read = async (wallet: Wallet, fleet: number, kind = PROFILE_CELLS.name) => {
      const query = encodePagesQuery({ kind, pages: [0, 1, 2], ...accessBy(wallet, validator, fleet) });
      return decodeStoredPages(await post("/v1/stored-pages", query));
    };
    const upload = requestsBy(owner, validator)["/v1/profile-cells"];
    await post("/v1/profile-cells", upload);
    expect(encodeCbor(await read(owner, fleetId))).to.deep.equal(upload);
    expect([await read(other, 2), await read(owner, fleetId, SERIALS.name)]).to.deep.equal([[], []]);
    expect(await codeOf(read(owner, fleetId, "codes"))).to.equal("malformed");
  });
  it("show no stored pages before the member has read those of the previous committee", async () => {
    const route = storedPagesRoute({
      signingStatus: { projection: validator.projection } as never,
      account: validator.parts.account,
      separator: validator.context.separators.fleets,
      nowSeconds: () => NOW,
      pages: new Map([[SERIALS, { find: () => undefined }]]),
      expectReady: () =>
        Promise.reject(refused("counters-pending", "the stub is still reading", "Try again in a few seconds.")),
    });
    const query = encodePagesQuery({ kind: SERIALS.name, pages: [0], ...accessBy(owner, validator) });
    expect(await codeOf(callRoute([route], "POST", route.path, query))).to.equal("counters-pending");
  });
  for (const [name, end] of Object.entries(ENDS)) {
    it(`serve a registrar, and a connection with its pre-shared key, until ${name}`, async () => {
      expect(await openTo(owner)).to.have.members(PATHS);
      const device = connect({
        kind: "psk",
        identity: preSharedKeyIdentity(validator.context.meshId, index),
        key: KEY,
      });
      const kindOfDevice = async () => {
        await device.request({ method: "GET", path: "/v1/status" });
        return validator.reached.get("GET /v1/status")?.kind;
      };
      expect(await kindOfDevice()).to.equal("device");
      end();
      expect(await openTo(owner)).to.deep.equal([]);
      expect(await kindOfDevice()).to.equal("anyone");
    });
  }
});
