/** Vectors of join tokens, written without the library's encoder. */
import { hkdf } from "@noble/hashes/hkdf.js";
import { ed25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../../../src/base/crypto/bytes.js";
import { merkleLeaf, merklePath, merkleRoot } from "../../../../src/base/crypto/merkle.js";
import { type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import type { DeviceKey } from "../../../../src/base/encoding/cose-key.js";
import { COSE_ALG, KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { type Fields, type Section, expecting } from "./format.js";
import { DAY, FIRST, type Group, MESH, NOW, SECOND, type Signer } from "./keys.js";
import { ed25519Signer, keyOf, p256Signer, replaced, seed, withByteAfter } from "./keys.js";
import { PINS, SINCE } from "./trust-objects.js";

export const DEVICE = { index: 260, scope: "grp:city/lamps", class: 2, lifetime: DAY, period: DAY };
/** The last of its five devices has a promoted leaf, and so a shorter path. */
const BATCH = { fleetId: 3, batch: 1, base: 256, count: 5 };
export const LISTED = { p256: p256Signer("listed device"), ed25519: ed25519Signer("listed device") };
const PLACEHOLDER: DeviceKey = { type: KEY_TYPE.p256, bytes: concatBytes(Uint8Array.of(2), toBytes(5, 32)) };

/** Returns key 11 of a request for a device of a batch in which all devices have this key. */
export function enrolmentOf({ type, bytes }: DeviceKey, index: number): CborValue[] {
  const { fleetId, batch, base, count } = BATCH;
  const leaves = Array.from({ length: count }, (_, at) =>
    merkleLeaf(
      keccak_256,
      toBytes(base + at, 8),
      seed(`salt ${base + at}`),
      Uint8Array.of(type, ...bytes, DEVICE.class),
    ),
  );
  const [root, path] = [merkleRoot(keccak_256, leaves), concatBytes(...merklePath(keccak_256, leaves, index - base))];
  return [fleetId, batch, root, base, count, seed(`salt ${index}`), type, bytes, DEVICE.class, path];
}

const withCheck = (text: string, digits: number): string =>
  text + bytesToHex(sha256(utf8ToBytes(text))).slice(0, digits);
const CODE = withCheck(`${DEVICE.index}.7k2m9-x4qhb-0d5rt-zz31a-c8ew6-f`, 4);
const DERIVED = hkdf(sha256, utf8ToBytes(CODE), MESH.meshId, utf8ToBytes("swarmkeep/first-boot/v1"), 48);
const CODE_SECRET = hkdf(sha256, DERIVED.slice(0, 32), undefined, utf8ToBytes("swarmkeep/manifest-key/v1"), 32);
export const TICKET = bytesToHex(DERIVED.slice(32));
export const CODE_KEY: Signer = {
  algorithm: COSE_ALG.eddsa,
  publicKey: ed25519.getPublicKey(CODE_SECRET),
  sign: (message) => ed25519.sign(message, CODE_SECRET),
};

const ADDRESSES = ["192.0.2.1:7443", "[2001:db8::2]:7443", "validator-3.example:7443"];
const pair = (keys: Group): Uint8Array[] => [keys.bls.publicKey, keys.ed25519.publicKey];
const named = (keys: Group): Fields => ({ bls: keys.bls.publicKey, ed25519: keys.ed25519.publicKey });
export const OF_BATCH = enrolmentOf(PLACEHOLDER, BATCH.base);

/** The items of a token with a code, in their order. */
const CONTENT = {
  serialNumber: "SN-0005",
  issued: NOW - 600,
  code: [CODE, NOW + 7 * DAY],
  index: DEVICE.index,
  enrolment: OF_BATCH,
  scope: DEVICE.scope,
  lifetime: DEVICE.lifetime,
  period: DEVICE.period,
  addresses: ADDRESSES,
  meshId: MESH.meshId,
  chainId: MESH.chainId,
  anchor: MESH.anchor,
  registry: MESH.registry,
  revocationList: MESH.revocationList,
  root: PINS.rootFingerprint,
  laterRoot: null,
  generation: 1,
  keys: pair(FIRST),
  former: null,
};
type Changes = Partial<Record<keyof typeof CONTENT, CborValue>>;

export const written = (content: Uint8Array, prefix = "skjoin1_"): string =>
  withCheck(prefix + Buffer.from(content).toString("base64url").replaceAll("-", "."), 8);
export const tokenWith = (changes: Changes = {}): string =>
  written(encodeCbor(Object.values({ ...CONTENT, ...changes })));
export const listing = (device: Signer, index = DEVICE.index): Changes => ({
  code: null,
  index,
  enrolment: enrolmentOf(keyOf(device), index),
});

const [TOKEN, ENCODED] = [tokenWith(), encodeCbor(Object.values(CONTENT))];
const addresses = (count: number, host = "v"): string[] =>
  Array.from({ length: count }, (_, at) => `${host}${at}:7443`);
const OF_LISTED = enrolmentOf(keyOf(LISTED.p256), DEVICE.index);

function listed(name: string, device: Signer, index = DEVICE.index): Fields {
  const changes = listing(device, index);
  const withoutCode = { code: null, codeExpires: null, ticket: null, codeKey: null };
  return expecting("accepted", name, {
    token: tokenWith(changes),
    index,
    enrolment: encodeCbor(changes.enrolment ?? null),
    ...withoutCode,
  });
}
const bad = (name: string, changes: Changes): Fields =>
  expecting("bad-join-token", name, { token: tokenWith(changes) });
const badEntry = (name: string, at: number, value: CborValue): Fields =>
  bad(name, { code: null, enrolment: OF_LISTED.with(at, value) });
const badContent = (name: string, content: Uint8Array): Fields =>
  expecting("bad-join-token", name, { token: written(content) });

const cases = [
  expecting("accepted", "with a code"),
  listed("a listed P-256 key", LISTED.p256),
  listed("a listed Ed25519 key", LISTED.ed25519),
  listed("a listed key with a whole path", LISTED.p256, 257),
  expecting("accepted", "within blanks and a line break", { token: `  ${TOKEN}\r\n` }),
  expecting("accepted", "in a row of a CSV file", { token: `SN-0005,260,"${TOKEN}",2027-01-22\n` }),
  expecting("accepted", "no registry and no revocation list", {
    token: tokenWith({ registry: null, revocationList: null }),
    registry: null,
    revocationList: null,
  }),
  expecting("accepted", "a later root", { token: tokenWith({ laterRoot: seed("root 2") }), laterRoot: seed("root 2") }),
  expecting("accepted", "previous keys", {
    token: tokenWith({ generation: 2, keys: pair(SECOND), former: [pair(FIRST), SINCE] }),
    groupKeys: { generation: 2, ...named(SECOND), former: { ...named(FIRST), since: SINCE } },
  }),
  expecting("accepted", "no address", { token: tokenWith({ addresses: [] }), addresses: [] }),
  expecting("accepted", "24 addresses", { token: tokenWith({ addresses: addresses(24) }), addresses: addresses(24) }),
  expecting("accepted", "a code that has expired, which only validators judge", {
    token: tokenWith({ code: [CODE, NOW - DAY] }),
    codeExpires: NOW - DAY,
  }),

  expecting("bad-join-token", "an empty text", { token: "" }),
  expecting("bad-join-token", "another format", { token: written(ENCODED, "skjoin2_") }),
  expecting("bad-join-token", "two tokens", { token: `${TOKEN}\n${TOKEN}` }),
  bad("above 12,000 characters", { addresses: addresses(24, "a".repeat(360)) }),
  expecting("join-token-cut", "only the prefix", { token: "skjoin1_" }),
  expecting("join-token-cut", "without its last character", { token: TOKEN.slice(0, -1) }),
  expecting("join-token-cut", "a character after it", { token: `${TOKEN}.` }),
  expecting("join-token-cut", "a line break within it", { token: `${TOKEN.slice(0, 76)}\n${TOKEN.slice(76)}` }),
  expecting("join-token-cut", "a changed character", { token: `${TOKEN.slice(0, 8)}A${TOKEN.slice(9)}` }),

  badContent("no content", new Uint8Array()),
  badContent("a byte after the content", withByteAfter(ENCODED)),
  badContent("truncated content", ENCODED.slice(0, -1)),
  badContent("18 items", encodeCbor(Object.values(CONTENT).slice(0, -1))),
  badContent("20 items", encodeCbor([...Object.values(CONTENT), null])),
  badContent("an index that is not in its shortest form", replaced(ENCODED, "1901048a", "1a000001048a")),
  badContent("an array of indefinite length", concatBytes(hexToBytes("9f"), ENCODED.slice(1), hexToBytes("ff"))),
  bad("an empty serial number", { serialNumber: "" }),
  bad("a serial number of 257 characters", { serialNumber: "7".repeat(257) }),
  bad("a line break in the serial number", { serialNumber: "SN\n5" }),
  bad("a time above 2^40", { issued: 2 ** 40 + 1 }),
  bad("a code with wrong check digits", { code: [`${CODE.slice(0, -4)}0000`, NOW] }),
  bad("a code without an index", { code: [withCheck(CODE.slice(3, -4), 4), NOW] }),
  bad("a code as bytes", { code: [utf8ToBytes(CODE), NOW] }),
  bad("an invalid scope", { scope: "city/lamps" }),
  bad("a lifetime of 0 s", { lifetime: 0 }),
  bad("a period of 0 s", { period: 0 }),
  bad("a lifetime of 2^32 s", { lifetime: 2 ** 32 }),
  bad("25 addresses", { addresses: addresses(25) }),
  bad("an empty address", { addresses: [""] }),
  bad("a mesh id of 31 bytes", { meshId: MESH.meshId.slice(1) }),
  bad("no root", { root: null }),
  bad("the group keys in the other order", { keys: pair(FIRST).toReversed() }),
  bad("previous keys without a time", { former: [pair(FIRST)] }),
  bad("a code with the device's own leaf", { enrolment: enrolmentOf(PLACEHOLDER, DEVICE.index) }),
  bad("a listed key with another device's index", { ...listing(LISTED.p256, 257), index: 258 }),
  bad("a listed key with an index beyond the batch", { ...listing(LISTED.p256), index: 261 }),
  badEntry("another salt", 5, seed("salt 0")),
  badEntry("an unknown key type", 6, 3),
  badEntry("the key type Ed25519 with 33 bytes", 6, KEY_TYPE.ed25519),
  badEntry("another class", 8, 0),
  badEntry("a path with a further hash", 9, concatBytes(OF_LISTED[9] as Uint8Array, seed("sibling"))),
];

export const tokens: Section = {
  defaults: {
    token: TOKEN,
    serialNumber: CONTENT.serialNumber,
    issued: CONTENT.issued,
    code: CODE,
    codeExpires: NOW + 7 * DAY,
    ticket: TICKET,
    codeKey: CODE_KEY.publicKey,
    ...DEVICE,
    enrolment: encodeCbor(OF_BATCH),
    addresses: ADDRESSES,
    ...PINS,
    registry: MESH.registry,
    revocationList: MESH.revocationList,
    laterRoot: null,
    groupKeys: { generation: 1, ...named(FIRST) },
  },
  cases,
};
