/**
 * Scenario: devices enrol and renew through the process of `coap run` (docs/options/constrained-devices.md), and validators refuse
 * what a dishonest gateway makes of their requests.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";

import { expect } from "chai";

import { readProfile } from "../../src/ca/core/profiles/profile.js";
import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import {
  type CsrEnrolment,
  enrolmentAttribute,
  enrolmentOf,
  makeCertificateRequest,
  renewalAttribute,
  renewedKeyProof,
} from "../../src/ca/core/x509/csr-proofs.js";
import { pem } from "../../src/base/encoding/pem.js";
import { decodeCertificateRequest } from "../../src/ca/core/x509/pkcs10.js";
import { decodeDeviceCertificate } from "../../src/ca/core/x509/x509-leaf.js";
import { writeCoapFiles } from "../../src/coap/device-files.js";
import {
  type DeviceIdentity,
  generateDeviceKey,
  preSharedIdentityKey,
  softwareIdentity,
} from "../../src/ca/client/provisioning/identity.js";
import { readDelivery } from "../../src/ca/client/provisioning/keystore.js";
import { EstServers } from "../../src/coap/est-servers.js";
import { writeGatewayKeys } from "../../src/coap/folder.js";
import { formatEndpoint, parseEndpoint } from "../../src/base/net/endpoint.js";
import { RemoteError } from "../../src/base/net/error-body.js";
import { readMeshState } from "../../src/committee/client/mesh-state.js";
import { signFleetSettings } from "../../src/fleet/fleet-settings.js";
import { gatewayKeys } from "../../src/fleet/gateway-keys.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { errorOf } from "../errors.js";
import { type CoapOutcome, buildExample, coapClient, posting, withHeaders, withMbedTls } from "../coap/clients.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { partsOf } from "../est/node/made-settings.js";
import { run, withTool } from "../tools.js";
import { type Fleet, makeFleet, provisioningOf } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { guarded } from "./processes.js";
import { MAIN } from "../cli/command-line.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const GATEWAY = "hall-3";
/** Positions in the batch. */
const [BY_OPENSSL, BY_GNUTLS, IN_C, VICTIM, BYSTANDER, METER] = [0, 1, 2, 3, 4, 5];

describe("a CoAP gateway", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let keys: ReadonlyMap<number, Uint8Array>;
  tellLogsOnFailure(() => mesh);

  const index = (position: number): number => fleet.batch.facts.base + position;
  const file = (position: number, name = ""): string => join(mesh.folder, `coap-device-${position}`, name);
  const read = (position: number, name: string): Uint8Array => new Uint8Array(readFileSync(file(position, name)));
  const endpoints = () => mesh.validators.map(({ place }) => ({ host: "127.0.0.1", port: place.estPort }));
  /** Returns the gateway's client of validators, which asks them from this position on. */
  const clientOf = (position: number): EstServers => {
    const inTurn = [...endpoints().slice(position), ...endpoints().slice(0, position)];
    return new EstServers({ ...mesh.mesh, endpoints: inTurn, log: silentLogger });
  };

  before(async () => {
    mesh = await sharedMesh("four");
    fleet = await makeFleet(mesh, [{ join: "pre-shared-key", count: 6 }], { maximumLifetime: 3_600 });
    keys = await gatewayKeys(fleet.batch, { gateway: GATEWAY, meshId: mesh.mesh.meshId, devicePassphrase: PASSPHRASE });
    for (let position = 0; position < keys.size; position++) {
      const secret = await readDelivery((name) => fleet.batch.file("devices", String(position), name), PASSPHRASE);
      const preSharedKey = secret.kind === "pre-shared-key" ? secret.preSharedKey : undefined;
      await writeCoapFiles(file(position), GATEWAY, await provisioningOf(fleet, position), preSharedKey);
    }
    const client = clientOf(0);
    await eventually("a validator serves EST", () => client.authorities()).finally(() => client.close());
  });
  after(removeScratchFolders);

  withMbedTls(() =>
    describe("as a process", () => {
      let child: ChildProcess | undefined;
      let port: number;
      const folder = (): string => join(mesh.folder, "coap-gateway");
      const url = (name: string): string => `coaps://127.0.0.1:${port}/.well-known/est/${name}`;

      async function start(): Promise<void> {
        const validators = endpoints().flatMap((endpoint) => ["--validator", formatEndpoint(endpoint)]);
        const words = ["--json", "--data", folder(), "coap", "run", "--listen", "127.0.0.1:0", ...validators];
        const env = { ...process.env, SWARMKEEP_PASSPHRASE: "of the gateway", SWARMKEEP_LOG: "warn" };
        const started = spawn(process.execPath, [MAIN, ...words], { env, stdio: ["ignore", "pipe", "inherit"] });
        guarded((child = started));
        const signal = AbortSignal.timeout(120_000);
        const [line] = (await once(createInterface(started.stdout), "line", { signal })) as [string];
        ({ port } = parseEndpoint((JSON.parse(line) as { listening: string }).listening));
      }

      async function stop(signal: NodeJS.Signals): Promise<unknown> {
        const running = child;
        child = undefined;
        if (running === undefined || running.exitCode !== null) return running?.exitCode;
        running.kill(signal);
        return (await once(running, "exit", { signal: AbortSignal.timeout(30_000) }))[0];
      }

      /** Verifies a certificate with OpenSSL under the root. */
      async function verified(position: number, certificate: Uint8Array, authorities: readonly Uint8Array[]) {
        writeFileSync(file(position, "root.pem"), pem("CERTIFICATE", mesh.mesh.rootCertificate));
        writeFileSync(file(position, "cross.pem"), pem("CERTIFICATE", authorities.at(-2) as Uint8Array));
        const trust = ["-CAfile", file(position, "root.pem"), "-untrusted", file(position, "cross.pem")];
        const { code, stderr } = await run("openssl", ["verify", ...trust], pem("CERTIFICATE", certificate));
        expect(code, stderr).to.equal(0);
        const decoded = decodeDeviceCertificate(certificate);
        expect(decoded.index).to.equal(index(position));
        return decoded;
      }

      before(async () => {
        const batch = { base: index(0), keys };
        await writeGatewayKeys(folder(), "of the gateway", { ...mesh.mesh, name: GATEWAY }, batch, LIGHT_KDF);
        await start();
      });
      after(() => stop("SIGKILL"));

      for (const [tool, position, blocks] of [
        ["coap-client-openssl", BY_OPENSSL, []],
        ["coap-client-gnutls", BY_GNUTLS, ["-b", "64"]],
      ] as const) {
        withTool(tool, "EST over CoAP", () => {
          it(`${tool} enrols, renews after the gateway was killed, and changes its key`, async () => {
            const ask = (name: string, ...options: string[]): Promise<CoapOutcome> =>
              coapClient(tool, file(position), url(name), ...blocks, ...options);
            const certificatesOf = ({ body, said }: CoapOutcome): Uint8Array[] => {
              expect(body, said).not.to.equal(undefined);
              return decodeCertsOnly(body as Uint8Array);
            };
            const authorities = certificatesOf(await ask("crts"));
            const certify = async (name: string, request: string) => {
              const [certificate] = certificatesOf(await ask(name, ...posting(file(position, request))));
              return verified(position, certificate as Uint8Array, authorities);
            };
            const first = await certify("sen", "request.der");
            expect(first.key).to.deep.equal((await provisioningOf(fleet, position)).enrolment.key);

            await stop("SIGKILL");
            await start();
            // This request has no proof of Swarmkeep's: only the certificate that the gateway kept makes it valid.
            const plain = ["-key", file(position, "key.der"), "-subj", "/CN=again", "-outform", "DER"];
            await run("openssl", ["req", "-new", ...plain, "-out", file(position, "again.der")]);
            const second = await certify("sren", "again.der");
            expect(second.key).to.deep.equal(first.key);
            expect(second.serial).not.to.deep.equal(first.serial);

            const next = softwareIdentity(generateDeviceKey(KEY_TYPE.p256));
            writeFileSync(file(position, "next.der"), await requestBy(next));
            expect((await ask("sren", ...posting(file(position, "next.der")))).said).to.include("4.03 wrong-key");
            const key = createPrivateKey({ key: Buffer.from(read(position, "key.der")), format: "der", type: "pkcs8" });
            const proof = renewedKeyProof(mesh.mesh.meshId, index(position), second.serial, next.key);
            const agreed = renewalAttribute(await softwareIdentity(key).sign(proof));
            writeFileSync(file(position, "next.der"), await requestBy(next, agreed));
            expect((await certify("sren", "next.der")).key).to.deep.equal(next.key);
          });
        });
      }

      withHeaders(["sodium.h"], "libsodium-dev", () => {
        it("the client in C enrols and renews", async () => {
          const client = await buildExample("client");
          const validator = clientOf(0);
          const authorities = await validator.authorities().finally(() => validator.close());
          const serials = new Set<string>();
          for (const operation of ["enrol", "renew"]) {
            const { code, stderr } = await run(client, [file(IN_C), "127.0.0.1", String(port), operation], "", 120);
            expect(code, stderr).to.equal(0);
            serials.add(String((await verified(IN_C, read(IN_C, "certificate.der"), authorities)).serial));
          }
          expect(serials.size).to.equal(2);
        });
      });

      withTool("coap-client-openssl", "a profile over CoAP", () => {
        it("a device gets the profile that its fleet has when it asks", async () => {
          const parts = async (name: string): Promise<string[]> => {
            const request = posting(file(METER, "request.der"));
            const { body, said } = await coapClient("coap-client-openssl", file(METER), url(name), ...request);
            expect(body, said).not.to.equal(undefined);
            return partsOf(decodeCertsOnly(body as Uint8Array)[0] as Uint8Array);
          };
          expect(await parts("sen")).to.deep.equal(["serverAuth", "clientAuth"]);
          const { ledger, registrar: wallet } = mesh;
          const registered = (await readMeshState(ledger)).projection.fleets.get(BigInt(fleet.fleetId))!;
          const profile = readProfile({
            extendedKeyUsages: ["clientAuth"],
            subject: [{ attribute: "L", value: "Ulm" }],
          });
          await signFleetSettings({ ledger, validators: await mesh.clients(), wallet }, registered, { profile });
          expect(await parts("sren")).to.deep.equal(["clientAuth", "L=Ulm"]);
        });
      });

      it("ends with code 0 on SIGTERM", async () => expect(await stop("SIGTERM")).to.equal(0));
    }),
  );

  describe("that is dishonest, and has the keys, requests and certificates of its devices", () => {
    const own = softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519));
    let seen: Uint8Array;
    let listed: CsrEnrolment;
    let certificate: Uint8Array;
    let turn = 0;

    /** Sends a request past the gateway's own checks, to one validator after the other. */
    async function send(csr: Uint8Array, current?: Uint8Array): Promise<Uint8Array> {
      const validator = clientOf(turn++ % mesh.size);
      return validator.enrol(csr, current).finally(() => validator.close());
    }

    async function refusal(csr: Uint8Array, current?: Uint8Array): Promise<string> {
      const error = await errorOf(send(csr, current));
      expect(error, "the refusal of a validator").to.be.instanceOf(RemoteError).and.to.include({ kind: "refused" });
      return error.code;
    }

    before(async () => {
      seen = read(VICTIM, "request.der");
      listed = enrolmentOf(decodeCertificateRequest(seen)) as CsrEnrolment;
      certificate = await send(seen);
    });

    it("cannot exchange the key of an enrolment", async () => {
      const exchanged = Buffer.from(seen);
      for (let at; (at = exchanged.indexOf(listed.enrolment.key.bytes)) >= 0;) exchanged.set(own.key.bytes, at);
      expect(await refusal(exchanged)).to.equal("bad-signature");
      expect(await refusal(await requestBy(own, enrolmentAttribute(listed)))).to.equal("wrong-key");
      const enrolment = { ...listed.enrolment, key: own.key };
      expect(await refusal(await requestBy(own, enrolmentAttribute({ ...listed, enrolment })))).to.equal("not-listed");
    });

    it("cannot exchange the key of a renewal", async () => {
      expect(await refusal(await requestBy(own), certificate)).to.equal("wrong-key");
      const { serial } = decodeDeviceCertificate(certificate);
      const proof = await own.sign(renewedKeyProof(mesh.mesh.meshId, index(VICTIM), serial, own.key));
      expect(await refusal(await requestBy(own, renewalAttribute(proof)), certificate)).to.equal("wrong-key");
    });

    it("cannot enrol another device, with its channel key or with the help of a device", async () => {
      const { enrolment, scope } = await provisioningOf(fleet, BYSTANDER);
      const claim = { index: index(BYSTANDER), scope, enrolment };
      const derived = softwareIdentity(preSharedIdentityKey(keys.get(claim.index) as Uint8Array));
      expect(await refusal(await requestBy(derived, enrolmentAttribute(claim)))).to.equal("wrong-key");
      const key = createPrivateKey({ key: Buffer.from(read(VICTIM, "key.der")), format: "der", type: "pkcs8" });
      const accomplice = softwareIdentity(key);
      const moved = enrolmentAttribute({ ...listed, index: claim.index });
      expect(await refusal(await requestBy(accomplice, moved))).to.equal("not-listed");
      // A certificate of one device with the request of another yields only what that request proves by itself.
      const mixed = decodeDeviceCertificate(await send(read(BYSTANDER, "request.der"), certificate));
      expect(mixed).to.deep.include({ index: claim.index, key: enrolment.key });
    });
  });
});

function requestBy({ key, sign }: DeviceIdentity, ...attributes: readonly Uint8Array[]): Promise<Uint8Array> {
  return makeCertificateRequest({ commonName: "device", key, attributes }, sign);
}
