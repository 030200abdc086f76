/** How a validator authenticates other members: by the registry's pin and the swarm's certificate. */
import { mock } from "node:test";

import { expect } from "chai";
import { getBytes, hexlify } from "ethers";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { DerReader } from "../../../../src/base/encoding/der.js";
import { readSubjectPublicKeyInfo } from "../../../../src/base/encoding/public-key-info.js";
import { meshAuthority } from "../../../../src/ca/core/x509/x509-authority.js";
import { memberCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { formatEndpoint } from "../../../../src/base/net/endpoint.js";
import { MemberServers } from "../../../../src/ca/client/member-servers.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { type Peers, memberConnections, registeredPeers } from "../../../../src/committee/node/network/peers.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { NOW, memberFields, meshId, seed, signX509, trust } from "../../../ca/core/fixtures.js";
import { closeAll, onClose, serve } from "../../../base/net/server-fixture.js";
import { errorOf } from "../../../errors.js";
import { ledgerEvent } from "../../../ledger/support/events.js";

const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: undefined });
const ACCOUNT = hexlify(seed("account").slice(12));

describe("connections to other members", () => {
  afterEach(closeAll);

  it("authenticates a member by its registered key and, once it has one, its issued certificate", async () => {
    const { server, identity } = await serve({
      routes: [{ method: "GET", path: "/v1/asked", handle: () => ({ body: encodeCbor("answered") }) }],
    });
    const projection = new Projection();
    const apply = (name: string, args: object): void => projection.apply(ledgerEvent("registry", name, args));
    const contact = { tlsPin: hexlify(identity.pin), endpoint: formatEndpoint(server), scope: "", blsKey: {} };
    apply("ValidatorAdmitted", { account: ACCOUNT, operator: ACCOUNT });
    apply("ValidatorRegistered", { account: ACCOUNT, stake: 1n, ...contact });

    const servers = new MemberServers({
      trust: () => ({ meshId, ...trust }),
      nowSeconds: () => NOW,
      signatures: nativeSignatures,
      bareAfterEnd: true,
    });
    const credentials = () => ({ key: identity.key, chain: [identity.certificate] });
    const peers = (): Peers => {
      const made = registeredPeers(projection, new Map([[2, ACCOUNT]]), undefined, { credentials, servers });
      onClose(() => made.close());
      return made;
    };
    const show = (account?: Uint8Array): void => {
      const key = readSubjectPublicKeyInfo(new DerReader(identity.spki, "key"));
      const certified = account && signX509(memberCertificateToSign(memberFields({ key, account }), authority));
      server.renew({ key: identity.key, chain: [certified ?? identity.certificate] });
    };
    // Uses a new connection each time, since open connections continue.
    const ask = (): Promise<Uint8Array> => peers().get(2, "/v1/asked");

    await ask();
    show(seed("another").slice(12));
    expect((await errorOf(ask())).code).to.equal("wrong-member");
    show(getBytes(ACCOUNT));
    await ask();
    show();
    expect((await errorOf(ask())).code).to.equal("not-certified");
    apply("ValidatorUpdated", { account: ACCOUNT, ...contact, tlsPin: hexlify(seed("another key")) });
    show(getBytes(ACCOUNT));
    expect((await errorOf(ask())).code).to.equal("wrong-key");
  });

  describe("connections shared within a daemon", () => {
    afterEach(() => mock.restoreAll());

    async function sharing() {
      const { server, identity } = await serve({
        routes: [{ method: "GET", path: "/v1/asked", handle: ({ peer }) => ({ body: peer.channelBinding }) }],
      });
      const projection = new Projection();
      const apply = (name: string, args: object): void => projection.apply(ledgerEvent("registry", name, args));
      const contact = { tlsPin: hexlify(identity.pin), endpoint: formatEndpoint(server), scope: "", blsKey: {} };
      apply("ValidatorAdmitted", { account: ACCOUNT, operator: ACCOUNT });
      apply("ValidatorRegistered", { account: ACCOUNT, stake: 1n, ...contact });
      const state = { own: { key: identity.key, chain: [identity.certificate] }, isAccepted: true };
      const judge = (): void => {
        if (!state.isAccepted) throw refused("not-certified", "the certificate is refused", "Ask another member.");
      };
      const channel = {
        credentials: () => state.own,
        servers: { judgeOf: () => judge },
        connections: memberConnections(),
      };
      onClose(() => channel.connections.close());
      /** Returns the channel binding of a request by another part. */
      async function ask(): Promise<string> {
        const peers = registeredPeers(projection, new Map([[2, ACCOUNT]]), undefined, channel);
        return hexlify(await peers.get(2, "/v1/asked").finally(() => peers.close()));
      }
      const replaceKey = () =>
        apply("ValidatorUpdated", { account: ACCOUNT, ...contact, tlsPin: hexlify(seed("key")) });
      return { state, ask, replaceKey, apply };
    }

    it("reuses a connection to a member until its own credentials change or five minutes pass", async () => {
      const { state, ask } = await sharing();
      const first = await ask();
      expect(await ask()).to.equal(first);
      state.own = { ...state.own };
      const second = await ask();
      expect(second).not.to.equal(first);
      const later = Date.now() + 300_001;
      mock.method(Date, "now", () => later);
      expect(await ask()).not.to.equal(second);
    });

    it("connects to a removed member until it withdraws its stake, so that it can hand over", async () => {
      const { ask, apply } = await sharing();
      for (const name of ["ExitStarted", "ValidatorRemoved"]) apply(name, { account: ACCOUNT });
      await ask();
      apply("StakeWithdrawn", { account: ACCOUNT });
      expect((await errorOf(ask())).code).to.equal("peer-unknown");
    });

    it("checks a member's certificate and registered key again when it reuses a connection", async () => {
      const { state, ask, replaceKey } = await sharing();
      await ask();
      state.isAccepted = false;
      expect((await errorOf(ask())).code).to.equal("not-certified");
      state.isAccepted = true;
      await ask();
      replaceKey();
      expect((await errorOf(ask())).code).to.equal("wrong-key");
    });
  });
});
