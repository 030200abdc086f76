/** Collectors of confidential machines, against stand-ins for the kernel's interfaces and for the vendors' services. */
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { type Server, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { basename, dirname, join } from "node:path";

import { expect } from "chai";

import { evidenceSettings } from "../../../src/commands/attestation/evidence-options.js";
import { type MakeEvidence, withCollateral } from "../../../src/attestation/client/collectors/collateral.js";
import { nitroSource } from "../../../src/attestation/client/collectors/nitro.js";
import { type EvidenceSettings, machineEvidence } from "../../../src/attestation/client/collectors/settings.js";
import { type ConfigFiles, tsmSource } from "../../../src/attestation/client/collectors/tsm.js";
import { decodeDcap } from "../../../src/attestation/evidence/dcap.js";
import { decodeSevSnp } from "../../../src/attestation/evidence/kinds/sev-snp.js";
import { concatBytes, toBytes } from "../../../src/base/crypto/bytes.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { pem } from "../../../src/base/encoding/pem.js";
import type { Clock } from "../../../src/base/runtime/clock.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectFailure } from "../../device/device-fixture.js";
import { run, withTool } from "../../tools.js";
import { readVectorBytes, toHex, withVectors } from "../../vectors.js";
import {
  type Made,
  NONCE,
  PLATFORM_SERIAL,
  intelMachine,
  nitroEnclave,
  snpMachine,
} from "../evidence/made-evidence.js";
import { NOW } from "../evidence/test-vendor.js";

const DAY = 86_400;
const OFFLINE = withCollateral({ addresses: [] });
const inPem = (certificates: readonly Uint8Array[]): string =>
  certificates.map((one) => pem("CERTIFICATE", one)).join("");
const systemError = (code: string): Error => Object.assign(new Error(`${code}: as the kernel reports it`), { code });

/** configfs-tsm as the kernel documents it. */
class ReportFolder implements ConfigFiles {
  readonly entries = new Map<string, { generation: number; inblob?: Uint8Array; privlevel?: string }>();
  floor = 0;
  /** Errors of the next reads of outblob. */
  errors: string[] = [];
  hasOtherWriter = false;
  readonly #provider: string;
  readonly #blobs: (inblob: Uint8Array, level: number) => { outblob: Uint8Array; auxblob?: Uint8Array };
  #auxblob: Uint8Array | undefined;

  constructor(
    provider: string,
    blobs: (inblob: Uint8Array, level: number) => { outblob: Uint8Array; auxblob?: Uint8Array },
  ) {
    this.#provider = provider;
    this.#blobs = blobs;
  }

  async mkdir(path: string): Promise<void> {
    if (dirname(path) !== "/sys/kernel/config/tsm/report") throw systemError("ENOENT");
    this.entries.set(path, { generation: 0 });
  }

  async rmdir(path: string): Promise<void> {
    this.entries.delete(path);
  }

  async writeFile(path: string, content: Uint8Array | string): Promise<void> {
    const [entry, name] = [this.entries.get(dirname(path)), basename(path)];
    const isKnown = name === "inblob" || (name === "privlevel" && this.#provider === "sev_guest");
    if (entry === undefined || !isKnown) throw systemError("EACCES");
    Object.assign(entry, { [name]: content, generation: entry.generation + 1 });
  }

  async readFile(path: string): Promise<Uint8Array> {
    const [entry, name, isAmd] = [this.entries.get(dirname(path)), basename(path), this.#provider === "sev_guest"];
    if (entry === undefined) throw systemError("ENOENT");
    const texts = {
      provider: this.#provider,
      generation: entry.generation,
      ...(isAmd && { privlevel_floor: this.floor }),
    };
    if (name in texts) return Buffer.from(`${texts[name as keyof typeof texts]}\n`);
    if (name === "auxblob" && isAmd) return this.#auxblob ?? new Uint8Array();
    if (name !== "outblob") throw systemError("ENOENT");
    const level = Number(entry.privlevel ?? 0);
    if (entry.inblob?.length !== 64 || level < this.floor) throw systemError("EINVAL");
    if (this.errors.length > 0) throw systemError(this.errors.shift() as string);
    if (this.hasOtherWriter) entry.generation++;
    const { outblob, auxblob } = this.#blobs(entry.inblob, level);
    this.#auxblob = auxblob;
    return outblob;
  }
}

/** The table of a host: GUID, offset and length of each certificate, an empty entry, and the certificates. */
function certificateTable(certificates: readonly Uint8Array[]): Uint8Array {
  const guids = [
    "63da758de6644564adc5f4b93be8accd",
    "4ab7b379bbac4fe4a02f05aef327c782",
    "c0b406a4a803495297433fb6014cd0ae",
  ];
  let offset = 24 * (certificates.length + 1);
  const entries = certificates.map(({ length }, at) => {
    const place = [offset, length].map((number) => toBytes(number, 4).toReversed());
    offset += length;
    return concatBytes(Buffer.from(guids[at] as string, "hex"), ...place);
  });
  return concatBytes(...entries, new Uint8Array(24), ...certificates, new Uint8Array(100));
}

type Answers = Record<string, { readonly body: Uint8Array | string; readonly headers?: Record<string, string> }>;

/** The answers of Intel's PCS, with the root's list as a cache has it. */
function answersOfIntel(evidence: Uint8Array, fmspc = "F5F5F5F5F5F5"): Answers {
  const { collateral } = decodeDcap(evidence);
  const chain = encodeURIComponent(inPem(collateral.signers));
  const signed = (name: string, json: Uint8Array, signature: Uint8Array): string =>
    `{"${name}":${Buffer.from(json)},"signature":"${toHex(signature)}"}`;
  return {
    [`/tdx/certification/v4/tcb?fmspc=${fmspc}`]: {
      body: signed("tcbInfo", collateral.tcbInfo, collateral.tcbInfoSignature),
      headers: { "TCB-Info-Issuer-Chain": chain },
    },
    "/tdx/certification/v4/qe/identity": {
      body: signed("enclaveIdentity", collateral.enclaveIdentity, collateral.enclaveIdentitySignature),
      headers: { "SGX-Enclave-Identity-Issuer-Chain": chain },
    },
    "/sgx/certification/v4/pckcrl?ca=platform&encoding=der": { body: collateral.platformCrl },
    "/sgx/certification/v4/rootcacrl": { body: toHex(collateral.rootCrl) },
  };
}

describe("confidential machines", () => {
  let server: Server;
  let address: string;
  let answers: Answers;
  let requests: string[];
  let now: number;
  let cache: string;
  /** Headers of the next answers, which have the status 429. */
  let limited: Record<string, string>[] = [];
  const waits: number[] = [];
  const clock: Clock = { now: () => 1_000 * now, sleep: async (milliseconds) => void waits.push(milliseconds / 1_000) };

  before(async () => {
    server = createServer(({ url = "" }, response) => {
      requests.push(url);
      if (limited.length > 0) return void response.writeHead(429, { ...limited.shift(), connection: "close" }).end();
      const answer = answers[url];
      response
        .writeHead(answer === undefined ? 404 : 200, { ...answer?.headers, connection: "close" })
        .end(answer?.body);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  beforeEach(async () => {
    [answers, requests, now, cache] = [{}, [], NOW, join(await scratchFolder(), "collateral.cbor")];
  });
  after(async () => {
    server.close();
    await removeScratchFolders();
  });

  const fetching = ({ kind }: Made, addresses = [address]): MakeEvidence =>
    withCollateral({ addresses, cache, clock, kindOf: () => kind });

  describe("with configfs-tsm", () => {
    let made: Made;
    const amd = (): ReportFolder =>
      new ReportFolder("sev_guest", (nonce, vmpl) => {
        made = snpMachine({ nonce, vmpl });
        const { report, certificates } = decodeSevSnp(made.evidence);
        return { outblob: report, auxblob: certificateTable(certificates) };
      });

    it("show a report of SEV-SNP for the nonce, at the kernel's level, with the host's certificates", async () => {
      const folder = Object.assign(amd(), { floor: 2, errors: ["EBUSY"] });
      const { kind, evidence } = await tsmSource(OFFLINE, folder)(NONCE);
      const { nonce, measurements } = made.kind.verify(evidence, NOW);
      expect([kind, toHex(nonce), measurements.get("vmpl")?.[0]]).to.deep.equal([made.kind.number, toHex(NONCE), 2]);
      expect(folder.entries.size).to.equal(0);
    });

    it("show a quote of TDX with fetched collateral", async () => {
      const folder = new ReportFolder("tdx_guest", (nonce) => {
        made = intelMachine("tdx", { nonce });
        answers = answersOfIntel(made.evidence);
        return { outblob: decodeDcap(made.evidence).quote };
      });
      const { evidence } = await tsmSource((files) => fetching(made)(files), folder)(NONCE);
      expect(toHex(evidence)).to.equal(toHex(made.evidence));
      expect(toHex(made.kind.verify(evidence, NOW).nonce)).to.equal(toHex(NONCE));
      await expectFailure(tsmSource(OFFLINE, folder)(NONCE), "evidence-files");
    });

    it("report another writer, another provider and the kernel's errors, and leave no entry", async () => {
      const cases: readonly (readonly [ReportFolder, RegExp])[] = [
        [Object.assign(amd(), { hasOtherWriter: true }), /entry of its own/],
        [new ReportFolder("arm_cca_guest", () => ({ outblob: NONCE })), /sev-guest or tdx-guest/],
        [new ReportFolder("tdx_guest", () => ({ outblob: new Uint8Array() })), /quote generation/],
        [Object.assign(amd(), { errors: ["EACCES"] }), /as root/],
        [Object.assign(amd(), { errors: ["ENXIO"] }), /Linux 6.7/],
      ];
      for (const [folder, advice] of cases) {
        expect(await expectFailure(tsmSource(OFFLINE, folder)(NONCE), "tsm-failed"))
          .to.have.property("advice")
          .that.matches(advice);
        expect(folder.entries.size).to.equal(0);
      }
    });
  });

  describe("with collateral", () => {
    it("keep it for a day, use it while the service fails, and no longer than it is valid", async () => {
      const made = intelMachine("tdx");
      const collect = () => fetching(made)([decodeDcap(made.evidence).quote]);
      const good = (answers = answersOfIntel(made.evidence));
      await collect();
      now += DAY - 1;
      await collect();
      expect(requests).to.have.length(4);
      now += 1;
      await collect();
      expect(requests).to.have.length(8);

      const kept = await readFile(cache);
      now += DAY;
      for (answers of [{}, answersOfIntel(intelMachine("tdx").evidence)]) {
        expect(toHex((await collect()).evidence)).to.equal(toHex(made.evidence));
        expect(await readFile(cache)).to.deep.equal(kept);
      }
      now += 30 * DAY;
      answers = {};
      await expectFailure(collect(), "collateral-unavailable");
      answers = good;
      await expectFailure(collect(), "evidence-expired");
    });

    it("wait for a service that limits requests, but not for ever", async () => {
      const made = intelMachine("tdx");
      const collect = () => fetching(made)([decodeDcap(made.evidence).quote]);
      answers = answersOfIntel(made.evidence);
      for (limited of [[{ "retry-after": "3600" }], [{}, {}, {}, {}]]) {
        expect((await expectFailure(collect(), "collateral-unavailable")).message).to.contain("status 429");
      }
      expect(waits.splice(0)).to.have.length(3);
      limited = [{ "retry-after": "2" }, {}, { "retry-after": new Date(1_000 * (now + 30)).toUTCString() }];
      expect(toHex((await collect()).evidence)).to.equal(toHex(made.evidence));
      for (const [at, asked] of [2, 10, 30].entries()) expect(waits[at]).to.be.within(asked, 1.5 * asked);
    });

    withVectors("collateral of several platforms", () => {
      it("take that of their own platform from files for several", async () => {
        const machines = [
          ...["sgx", "tdx"].map((tee) =>
            ["", "_collateral.json"].map((end) => readVectorBytes("attestation", `dcap/${tee}_quote${end}`)),
          ),
          ...["alibaba-v5", "automata-v4"].map((name) =>
            ["quote", "collateral.json"].map((end) => readVectorBytes("attestation-field", `tdx/${name}.${end}`)),
          ),
        ];
        const all = machines.map(([, collateral]) => collateral!);
        for (const files of machines) {
          const platform = async (given: readonly Uint8Array[]) => {
            const { tcbInfo } = decodeDcap((await OFFLINE(given)).evidence).collateral;
            const { id, fmspc } = JSON.parse(Buffer.from(tcbInfo).toString());
            return `${id} ${fmspc}`.toLowerCase();
          };
          expect(await platform([files[0]!, ...all])).to.equal(await platform(files));
        }
      });
    });

    it("renew it in its last day, and replace a damaged file", async () => {
      const made = intelMachine("tdx");
      const collect = () => fetching(made)([decodeDcap(made.evidence).quote]);
      answers = answersOfIntel(made.evidence);
      await writeFile(cache, "damaged");
      now = Date.parse("2027-01-18T12:00:00Z") / 1_000;
      await collect();
      await collect();
      expect(requests).to.have.length(4);
      now += DAY * 0.75;
      await collect();
      expect(requests).to.have.length(8);
    });

    it("ask the next address for what the first one lacks, and report a revocation", async () => {
      const made = intelMachine("tdx", { revoked: [PLATFORM_SERIAL] });
      const { quote, collateral } = decodeDcap(made.evidence);
      const { "/sgx/certification/v4/rootcacrl": _, ...ofService } = answersOfIntel(made.evidence);
      answers = { ...ofService, "/certificates/IntelSGXRootCA.der": { body: collateral.rootCrl } };
      await expectFailure(fetching(made)([quote]), "collateral-unavailable");
      await expectFailure(fetching(made, [address, `${address}/certificates`])([quote]), "evidence-revoked");
    });

    for (const [root, key] of [
      ["Milan", `${"c1".repeat(64)}?blSPL=3&teeSPL=0&snpSPL=9&ucodeSPL=100`],
      ["Turin", `${"c1".repeat(8)}?fmcSPL=1&blSPL=3&teeSPL=0&snpSPL=9&ucodeSPL=100`],
    ] as const) {
      it(`fetch the key, the chain and the list of a chip of ${root}, and again after an update of its firmware`, async () => {
        for (const snp of [9, 10]) {
          const made = snpMachine({ root, snp, revokedByRoot: [] });
          const { report, certificates, lists = [] } = decodeSevSnp(made.evidence);
          answers = {
            [`/vcek/v1/${root}/${key.replace("snpSPL=9", `snpSPL=${snp}`)}`]: { body: certificates[0] as Uint8Array },
            [`/vcek/v1/${root}/cert_chain`]: { body: inPem(certificates.slice(1)) },
            [`/vcek/v1/${root}/crl`]: { body: lists[0] as Uint8Array },
          };
          expect(toHex((await fetching(made)([report])).evidence)).to.equal(toHex(made.evidence));
        }
      });
    }

    it("fetch only chain and list for the key of a cloud provider", async () => {
      const made = snpMachine({ isProviders: true, revokedByRoot: [] });
      const { report, certificates, lists = [] } = decodeSevSnp(made.evidence);
      answers = {
        "/vlek/v1/Milan/cert_chain": { body: inPem(certificates.slice(1)) },
        "/vlek/v1/Milan/crl": { body: lists[0] as Uint8Array },
      };
      const { evidence } = await fetching(made)([report, certificateTable(certificates.slice(0, 1))]);
      expect(toHex(evidence)).to.equal(toHex(made.evidence));
    });

    it("fetch it for the files of --collect, only from addresses that the options name", async () => {
      const folder = dirname(cache);
      await writeFile(join(folder, "quote"), decodeDcap(intelMachine("tdx").evidence).quote);
      const collect = async (collateral?: string[]): Promise<unknown> => {
        const settings = await evidenceSettings({ collect: `cp ${folder}/quote .`, ...(collateral && { collateral }) });
        const signer = softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519));
        return (await machineEvidence(settings as EvidenceSettings, signer, async () => NONCE, cache)).source(NONCE);
      };
      await expectFailure(collect(), "evidence-files");
      await expectFailure(collect(["pccs.example"]), "bad-collateral-address");
      await expectFailure(evidenceSettings({ collateral: [address] }), "option-missing");
      expect(requests).to.deep.equal([]);
      await expectFailure(collect([address]), "collateral-unavailable");
      expect(requests).to.deep.equal(["/tdx/certification/v4/tcb?fmspc=F5F5F5F5F5F5"]);
      expect(await evidenceSettings({ evidence: "tdx", collateral: [address] })).to.deep.equal({
        kind: "tsm",
        collateral: [address],
      });
    });

    withVectors("evidence of real machines", () => {
      const read = (name: string): Uint8Array => Uint8Array.from(readVectorBytes("attestation-field", name));

      it("fetch what a real quote of TDX needs", async () => {
        const quote = read("tdx/alibaba-v5.quote");
        const { evidence } = await OFFLINE([quote, read("tdx/alibaba-v5.collateral.json")]);
        const { fmspc } = JSON.parse(Buffer.from(decodeDcap(evidence).collateral.tcbInfo).toString()) as {
          fmspc: string;
        };
        [answers, now] = [answersOfIntel(evidence, fmspc.toUpperCase()), Date.parse("2025-06-15") / 1_000];
        expect(toHex((await withCollateral({ addresses: [address], clock })([quote])).evidence)).to.equal(
          toHex(evidence),
        );
      });

      it("ask for the generation that a real report of SEV-SNP names", async () => {
        await expectFailure(
          withCollateral({ addresses: [address] })([read("snp/ms-genoa.bin")]),
          "collateral-unavailable",
        );
        expect(requests.join()).to.match(
          /^\/vcek\/v1\/Genoa\/[0-9a-f]{128}\?blSPL=\d+&teeSPL=0&snpSPL=\d+&ucodeSPL=\d+$/,
        );
      });
    });
  });

  withTool("cc", "the program for Nitro", () => {
    /** The driver's ioctl: its device is a file with the response, which the request replaces. */
    const DRIVER = `#include <errno.h>
      #include <sys/uio.h>
      #include <unistd.h>
      int __wrap_ioctl(int device, unsigned long number, struct iovec *message) {
        if (number != 0xC0200A00 || message[1].iov_len < 0x3000) return errno = ENOTTY, -1;
        message[1].iov_len = read(device, message[1].iov_base, message[1].iov_len);
        return ftruncate(device, 0) || pwrite(device, message[0].iov_base, message[0].iov_len, 0) < 0 ? -1 : 0;
      }`;

    it("show the document of a Nitro enclave, and report the module's errors", async () => {
      const [program, device] = ["nsm", "device"].map((name) => join(dirname(cache), name)) as [string, string];
      await expectFailure(nitroSource({ program, device })(NONCE), "nitro-program-missing");
      const flags = ["-Wall", "-Wextra", "-Werror", "-Wl,--wrap=ioctl", "-o", program];
      expect(await run("cc", [...flags, "native/nsm.c", "-xc", "-"], DRIVER, 100)).to.include({ code: 0, stderr: "" });
      const source = nitroSource({ program, device });
      expect((await expectFailure(source(NONCE), "nitro-failed")).message).to.contain("No such file");

      const { kind, evidence } = nitroEnclave();
      await writeFile(device, encodeCbor(new Map([["Attestation", new Map([["document", evidence]])]])));
      const collected = await source(NONCE);
      expect([collected.kind, toHex(collected.evidence)]).to.deep.equal([kind.number, toHex(evidence)]);
      const request = decodeCbor(new Uint8Array(await readFile(device)), "request") as Map<
        string,
        Map<string, CborValue>
      >;
      expect(Object.fromEntries(request.get("Attestation") ?? [])).to.deep.equal({
        nonce: NONCE,
        user_data: null,
        public_key: null,
      });

      await writeFile(device, encodeCbor(new Map([["Error", "InputTooLarge"]])));
      expect((await expectFailure(source(NONCE), "nitro-failed")).message).to.contain("InputTooLarge");
    });
  });
});
