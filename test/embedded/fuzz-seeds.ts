/** The first inputs of each fuzz target in embedded/test/fuzz, from the vectors and from the simulated mesh. */
import { p256 } from "@noble/curves/nist.js";

import {
  BLS_CERTIFICATE,
  CERTIFICATE,
  P256_CERTIFICATE,
  proof,
} from "../../scripts/tooling/docs/vectors/device-objects.js";
import { DAY, FIRST, MESH, NOW, SECOND, p256Signer, seed } from "../../scripts/tooling/docs/vectors/keys.js";
import { tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import {
  BUNDLE_1,
  CROSS_1,
  CROSS_2,
  LIST_2,
  ROOT,
  SINCE,
  TO_SECOND,
} from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { bundle, root } from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { toBytes } from "../../src/base/crypto/bytes.js";
import { encodeCbor } from "../../src/base/encoding/cbor.js";
import { pem } from "../../src/base/encoding/pem.js";
import { CHECK_DIGITS, PREFIX, fromTokenText } from "../../src/ca/client/provisioning/join-token.js";
import * as vectors from "../docs/vectors/file.js";
import type { Driver } from "./driver.js";
import { SimulatedMesh, refusal } from "./simulated-mesh.js";

type Part = Uint8Array | string;

export interface Seeds {
  readonly inputs: readonly Part[];
  /** The trusted bundle, if not that of the first generation. */
  readonly bundle?: Uint8Array;
  /** The state of a device that has joined. */
  readonly slot?: Part | undefined;
}

const SECRET = seed("listed device");
/** PKCS#8 up to the secret, for Ed25519 and P-256. */
const KEY_STARTS = [
  "302e020100300506032b657004220420",
  "3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420",
];
const REKEYED = bundle({ crosses: [CROSS_1, CROSS_2], list: LIST_2, successions: [TO_SECOND] });
const HEADERS =
  "Retry-After: 5\r\nswarmkeep-cross: 0x0011223344556677\r\nswarmkeep-roots: 2\r\nswarmkeep-time: none\r\n";

/** Joins parts as fuzz_part splits them. */
const joined = (...parts: readonly Part[]): Buffer =>
  Buffer.concat(
    parts
      .flatMap((part) => ["<part>", part])
      .map((one) => Buffer.from(one))
      .slice(1),
  );

export const settingOf = ({ bundle: trusted = BUNDLE_1, slot = "" }: Seeds): Buffer =>
  joined(trusted, tokenWith(), p256.getPublicKey(SECRET, false), slot);

const meeting = (step: vectors.MemoryStep): Part[] =>
  "message" in step ? ["m", step.audience, "", step.message] : ["p", step.audience, step.challenge, step.presentation];

function meetings(): Buffer[] {
  const alone = [...vectors.PRESENTATIONS, ...vectors.MESSAGES].map((step) => [step]);
  const shown = [...alone, ...vectors.MEMORIES].map((steps) =>
    joined(steps[0]?.now === null ? "" : "time", ...steps.flatMap(meeting)),
  );
  return [...shown, ...vectors.PROOFS.map((one) => joined("time", "r", "", toBytes(one.index, 8), one.proof))];
}

function companyChain(): Uint8Array {
  const path = ["company CA", "company root"].map((label) => root(p256Signer(label)).certificate);
  const body = encodeCbor([MESH.meshId, 1, NOW, path, [ROOT.certificate], seed("CRL")]);
  return encodeCbor([body, ROOT.key.sign(encodeCbor(["swarmkeep/company-chain/v1", body]))]);
}

const afterRekey = (mesh: SimulatedMesh): SimulatedMesh =>
  Object.assign(mesh, { keys: SECOND, cross: CROSS_2, bundle: REKEYED, former: { keys: FIRST, since: SINCE } });

/** Lets a device join a mesh, and returns the answers that it has got, and then its slots without their hashes. */
async function recorded(
  call: Driver,
  mesh: SimulatedMesh,
  firstCode?: string,
): Promise<{ answers: Buffer; slots: Buffer[] }> {
  const parts: Part[] = [];
  let refusals = firstCode === undefined ? 0 : 2;
  mesh.relay = (request, honest) => {
    const refused = () => (firstCode === "serial-spent" ? mesh.spent(request) : refusal(String(firstCode)));
    const { status, body } = request.path === "/v1/certificate" && refusals-- > 0 ? refused() : honest();
    parts.push(request.path.replace(/\?.*/, ""), toBytes(status, 2), mesh.headers, body);
    return { status, body };
  };
  await call("forget");
  await call("key", 65, SECRET);
  await call("open", true, 16_384, true);
  await call("join", tokenWith());
  await mesh.run(mesh.company === undefined ? 0 : DAY);
  const slots = (await call("storage")).values.slice(1, 3).map((slot) => slot.subarray(0, -32));
  return { answers: joined(...parts), slots };
}

export async function seedsOfTargets(call: Driver): Promise<Record<string, Seeds>> {
  const mesh = () => new SimulatedMesh(call);
  // Its heads precede those of the vectors, which would otherwise be too old.
  const dated = Object.assign(mesh(), { proof: () => proof({ issued: NOW - 1_000 }) });
  const rekeyed = afterRekey(mesh());
  const lives = [
    await recorded(call, Object.assign(mesh(), { company: companyChain(), headers: "swarmkeep-company: 1\r\n" })),
    await recorded(call, afterRekey(mesh())),
    await recorded(call, Object.assign(mesh(), { isListed: true, headers: HEADERS }), "clock-skew"),
    await recorded(call, mesh(), "serial-spent"),
  ];
  const tokens = vectors.TOKENS.map(({ token }) => token);
  const keys = KEY_STARTS.map((start) => Buffer.concat([Buffer.from(start, "hex"), SECRET]));
  const pairs = vectors.UPDATES.flatMap((steps) =>
    steps.slice(1).map((step, at) => [steps[at]?.bundle ?? "", step.bundle]),
  );
  return {
    "token-text": { inputs: tokens },
    "token-content": { inputs: tokens.map((token) => fromTokenText(token.slice(PREFIX.length, -CHECK_DIGITS))) },
    bundle: { inputs: vectors.BUNDLES.map((one) => one.bundle) },
    "next-bundle": { inputs: pairs.map((pair) => joined(...pair)) },
    company: { inputs: [companyChain()] },
    compact: { inputs: [CERTIFICATE, P256_CERTIFICATE, BLS_CERTIFICATE] },
    leaf: { inputs: [...vectors.X509_DEVICES, ...vectors.X509_ENCODINGS].map((one) => one.certificate) },
    authority: { inputs: [joined(rekeyed.authority, rekeyed.link ?? "")], bundle: REKEYED },
    issued: { inputs: [...vectors.JOINS, ...vectors.RENEWALS].map((one) => joined(one.certificate ?? "", one.answer)) },
    time: { inputs: vectors.TIMES.map((steps) => joined(...steps.map((step) => step.answer))) },
    proof: { inputs: vectors.PROOFS.map((one) => one.proof), bundle: REKEYED },
    crl: { inputs: vectors.CRLS.map((one) => one.crl) },
    refusal: {
      inputs: [
        refusal("revoked", ["limit", 3], ["name", "x"]).body,
        rekeyed.spent({ seat: 1, path: "", body: SECRET }).body,
      ],
    },
    headers: { inputs: [HEADERS] },
    http: {
      inputs: [`HTTP/1.1 200 OK\r\n${HEADERS}Content-Length: 2\r\n\r\nok`, "HTTP/1.0 404\r\ncontent-length:0\r\n\r\n"],
    },
    "http-content": {
      inputs: [
        "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2 ;a=b\r\nok\r\n0\r\nc: d\r\n\r\n",
        "HTTP/1.1 200 OK\nContent-Length: 2,\n 2\nContent-Type: text/html\n\nok",
      ],
    },
    "proxy-address": { inputs: ["http://till:blue%2Fotter@proxy.example:3128/", "[fe80::1%25eth0]:3128"] },
    "no-proxy": {
      inputs: ["a.example<part>*.b.example, .example:7400", "10.1.2.3<part><-loopback>,[fd00::1]:1,::/9,10.0.0.0/8"],
    },
    "pem-key": { inputs: keys.map((key) => pem("PRIVATE KEY", key)) },
    "pem-list": { inputs: [pem("X509 CRL", rekeyed.list())] },
    neighbours: { inputs: meetings(), slot: (await recorded(call, dated)).slots.toSorted((a, b) => a.compare(b))[1] },
    answers: { inputs: lives.map(({ answers }) => answers) },
    slot: { inputs: lives.flatMap(({ slots, answers }) => slots.flatMap((slot) => [slot, joined(slot, answers)])) },
  };
}
