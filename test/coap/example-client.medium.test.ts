/** The client of examples/coap with a slow, lossy or dishonest gateway, and its size. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import type { DeviceProfile } from "../../src/ca/core/profiles/profile.js";
import { encodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import { decodeCertificateRequest } from "../../src/ca/core/x509/pkcs10.js";
import { CoapError } from "../../src/coap/server/resource.js";
import { CoapSession } from "../../src/coap/server/session.js";
import { buildDtlsProgram } from "../../src/coap/dtls/build.js";
import { startDtlsServer } from "../../src/coap/dtls/server.js";
import { CODE } from "../../src/coap/messages.js";
import { makeCrossCertificate, makeRoot, p256Holder, seed } from "../ca/core/fixtures.js";
import { LARGEST } from "../ca/core/x509/made-profiles.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { type Ran, run } from "../tools.js";
import { Relay, buildExample, withHeaders } from "./clients.js";
import { cross, deviceCertificate, flipped, root, testDevice } from "./gateway-world.js";
import { expectDeviceKey } from "../../src/base/encoding/certified-key.js";

const INDEX = 7;
/** That of the largest batch. */
const DEPTH = 22;
const honest = (csr: Uint8Array, profile?: DeviceProfile): Uint8Array =>
  deviceCertificate({ index: INDEX, key: expectDeviceKey(decodeCertificateRequest(csr).key) }, profile);

withHeaders(["mbedtls/ssl.h", "sodium.h"], "libmbedtls-dev and libsodium-dev", () =>
  describe("the CoAP client in C", () => {
    let [program, client] = ["", ""];

    before(async () => {
      program = join(await scratchFolder(), "dtls");
      await buildDtlsProgram(program);
      client = await buildExample("measured");
    });
    after(removeScratchFolders);

    interface Behaviour {
      readonly authorities?: readonly Uint8Array[];
      readonly answer?: (csr: Uint8Array) => Uint8Array | Promise<Uint8Array>;
      readonly loses?: Relay["loses"];
    }

    async function enrol({
      authorities = [cross, root],
      answer = honest,
      loses,
    }: Behaviour): Promise<Ran & { readonly isStored: boolean }> {
      const device = await testDevice(INDEX, DEPTH);
      const server = await startDtlsServer({
        host: "127.0.0.1",
        port: 0,
        program,
        keyOf: () => device.psk,
        accept: (channel) =>
          new CoapSession({
            ...channel,
            maximumBodyBytes: 4_096,
            onFault: () => undefined,
            router:
              ({ method, accept: format = 0 }) =>
              async (csr) => ({ format, body: method === CODE.get ? encodeCertsOnly(authorities) : await answer(csr) }),
          }),
      });
      const relay = await Relay.to(server.port);
      try {
        if (loses !== undefined) relay.loses = loses;
        const ran = await run(client, [device.folder, "127.0.0.1", String(relay.port), "enrol"], "", 120);
        return { ...ran, isStored: existsSync(join(device.folder, "certificate.der")) };
      } finally {
        relay.close();
        await server.stop();
      }
    }

    it("needs no more memory than the manual states", async () => {
      const { code, stdout, stderr, isStored } = await enrol({});
      expect([code, isStored], stderr).to.deep.equal([0, true]);
      const manual = readFileSync(new URL("../../docs/options/constrained-devices.md", import.meta.url), "utf8");
      for (const name of ["heap", "stack"]) {
        const stated = Number(
          new RegExp(`^\\| ${name}[^|]*\\| [\\d,]+ \\| ([\\d,]+) \\|`, "m").exec(manual)?.[1]?.replace(",", ""),
        );
        // Other compilers, libraries and processors differ somewhat.
        expect(Number(new RegExp(`^${name} (\\d+)$`, "m").exec(stdout)?.[1]), name).to.be.within(1_000, 1.5 * stated);
      }
    });

    it("accepts a certificate of the largest profile", async () => {
      const { code, stderr, isStored } = await enrol({ answer: (csr) => honest(csr, LARGEST) });
      expect([code, isStored], stderr).to.deep.equal([0, true]);
    });

    it("enrols although a response is lost, and the certificate comes in a separate response", async () => {
      let [records, requests] = [0, 0];
      let acknowledge!: () => void;
      const acknowledged = new Promise<void>((resolve) => (acknowledge = resolve));
      // A record with 13 bytes of header, 16 of AES-CCM-8, and an empty message of 4.
      const isEmptyMessage = (datagram: Buffer): boolean => datagram.length === 33;
      const { code, stderr } = await enrol({
        answer: (csr) => ((requests += 1), acknowledged.then(() => honest(csr))),
        loses(datagram, from) {
          if (from === "client" || datagram[0] !== 23) return false;
          if (isEmptyMessage(datagram)) acknowledge();
          return (records += 1) === 2;
        },
      });
      expect([code, requests], stderr).to.deep.equal([0, 1]);
    });

    const refusal = new CoapError("no\u001b[2J", { response: CODE.forbidden, code: "revoked", advice: "Ask." });
    const cases: Readonly<Record<string, () => Behaviour | Promise<Behaviour>>> = {
      "has another fingerprint": async () => ({ authorities: [cross, await makeRoot(p256Holder("other root"))] }),
      "has not certified the swarm's key": () => ({ authorities: [flipped(cross), root] }),
      "the root has not certified": async () => ({
        authorities: [await makeCrossCertificate(root, { meshId: seed("other mesh") }), root],
      }),
      "is not signed by the swarm": () => ({ answer: (csr) => flipped(honest(csr)) }),
      "is for another key": () => ({ answer: () => deviceCertificate({ index: INDEX }) }),
      "is for another device": () => ({
        answer: (csr) =>
          deviceCertificate({ index: 10 + INDEX, key: expectDeviceKey(decodeCertificateRequest(csr).key) }),
      }),
      "malformed DER": () => ({ answer: (csr) => honest(csr).slice(0, -1) }),
      "no valid response": () => ({ answer: () => new Uint8Array(5_000) }),
      "4.03 revoked: no?[2J. Ask.": () => ({ answer: () => Promise.reject(refusal) }),
    };
    for (const [message, behaviour] of Object.entries(cases)) {
      it(`stores nothing after "${message}"`, async () => {
        const { code, stderr, isStored } = await enrol(await behaviour());
        expect(stderr).to.include(message);
        expect([code, isStored]).to.deep.equal([1, false]);
      });
    }
  }),
);
