import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";

import type { DeviceKey } from "../../src/base/encoding/cose-key.js";
import { pem } from "../../src/base/encoding/pem.js";
import { subjectPublicKeyInfo } from "../../src/base/encoding/public-key-info.js";
import { RowLocations } from "../../src/fleet/inventory/device-list.js";
import { readPublicKeys } from "../../src/fleet/public-keys.js";
import { makeBareCsr, makeCsr } from "../ca/core/x509/csr-fixture.js";
import { ed25519Holder, p256Holder } from "../ca/core/fixtures.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { errorOf } from "../errors.js";
import { savedForms } from "../saved-texts.js";
import { run, withTool } from "../tools.js";

const HOLDERS = [p256Holder("1"), ed25519Holder("2"), p256Holder("3")];
const KEYS = HOLDERS.map(({ key }) => key);
const DIGITS = KEYS.map(({ bytes }) => Buffer.from(bytes).toString("hex")) as [string, string, string];
const REQUESTS = HOLDERS.map((holder) => pem("CERTIFICATE REQUEST", makeCsr(holder)));

const read = (content: Uint8Array | string) => readPublicKeys(Buffer.from(content), "keys");

async function expectProblem(content: string, problem: string): Promise<void> {
  const { code, message } = await errorOf(read(content));
  expect(message, content.slice(0, 300)).to.contain(problem);
  expect(code).to.equal("bad-public-key");
}

describe("public keys of devices", () => {
  for (const [kind, text] of Object.entries({
    "a list": `${DIGITS.join("\n")}\n`,
    "PEM of requests": REQUESTS.join(""),
    "PEM of public keys": KEYS.map((key) => pem("PUBLIC KEY", subjectPublicKeyInfo(key))).join(""),
  })) {
    for (const [form, bytes] of Object.entries(savedForms(text))) {
      it(`are read from ${kind} ${form}`, async () => {
        expect(await read(bytes)).to.deep.equal(KEYS);
      });
    }
  }

  for (const [kind, rows] of Object.entries({
    "with commas and quotes": ["serial,public key", ...DIGITS.map((key, i) => `"L-${i}, left",${key}`), ","],
    "with each key in two forms": [
      "key,spki",
      ...KEYS.map((key, i) => `${DIGITS[i]},${Buffer.from(subjectPublicKeyInfo(key)).toString("base64")}`),
    ],
    "with keys for signatures": ["serial,signature key", ...DIGITS.map((key, i) => `L-${i},${key}`)],
    "with semicolons": ["Nummer;Schlüssel;;", ...DIGITS.map((key, i) => `${i};0x${key};;`), ";;;", ""],
    "with titles above the heading": [
      "sep=,",
      "# Exported: 2026-12-18",
      "Devices of line 4,,",
      ",,",
      ",Ed25519 or P-256 key,",
      ...DIGITS.map((key, i) => `${i},="${key}",`),
    ],
    "with tabs and no heading": DIGITS.map((key, i) => `${key.toUpperCase()}\t${i}`),
  })) {
    it(`are read from a spreadsheet's table ${kind}`, async () => {
      expect(await read(rows.join("\r\n"))).to.deep.equal(KEYS);
    });
  }

  it("in a damaged block or row are refused with number and line, and never skipped", async () => {
    const [first, second, third] = REQUESTS as [string, string, string];
    const begin = 1 + first.trimEnd().split("\n").length;
    await expectProblem(first + second + third.slice(0, 120), "block 3 (line ");
    await expectProblem(
      first + second.replace("-----BEGIN", "----BEGIN") + third,
      "ends block 2, which has no valid BEGIN line",
    );
    await expectProblem(first + pem("X509 CRL", Uint8Array.of(1)) + third, `block 2 (line ${begin}) is damaged`);
    await expectProblem(
      first + pem("CERTIFICATE REQUEST", makeCsr(ed25519Holder()).subarray(0, 90)),
      `block 2 (line ${begin}) has an unusable key`,
    );
    await expectProblem(
      [DIGITS[0], DIGITS[1].slice(1), DIGITS[2]].join("\n"),
      "line 2 has 63 digits; a key has 64 (Ed25519) or 66 (P-256)",
    );
    // Also in the first row, which could be a heading.
    await expectProblem([DIGITS[0].slice(1), DIGITS[1]].join("\n"), "line 1 has 65 digits");
    await expectProblem([DIGITS[0].replace("0", "O"), DIGITS[1]].join("\n"), "line 1 has no key in hexadecimal digits");
    await expectProblem(
      `key\n${DIGITS[0]}\nL-2,\n`,
      'line 3 has no key in hexadecimal digits, base64 or PEM, but "L-2"',
    );
    await expectProblem(`${DIGITS[0]}\n1,23E+65\n`, "line 2 has a key that a spreadsheet converted to a number");
    await expectProblem(`${DIGITS[0]},${DIGITS[1]}\n`, "line 1 has several columns that could be the key");
    await expectProblem(`${"f".repeat(64)}\n`, "line 1 has 64 digits that are not a point of Ed25519");
    await expectProblem("key\n", "it contains no key");
    // A device without a key, in a row that resembles a heading or a title.
    for (const row of ["L-1,", "gate,", "gate,n/a", "gate,#N/A", "L-1,-"]) {
      await expectProblem(`${row}\nL-2,${DIGITS[0]}\n`, "line 1 has no key");
      await expectProblem(`name,key\n${row}\nL-2,${DIGITS[0]}\n`, "line 2 has no key");
    }
  });

  it("are read from every row, whatever its other cells contain", async () => {
    for (const name of ["#001", '5" display', '"north; by the gate"', "north; by the gate", '"two\nlines"', "key"]) {
      const rows = DIGITS.map((key, i) => `${name},02:00:00:00:00:0${i},${key}`);
      expect(await read(["name,mac,public_key", "# of line 4", ...rows, "# end"].join("\n")), name).to.deep.equal(KEYS);
      expect(await read(rows.join("\n")), name).to.deep.equal(KEYS);
    }
    expect(await read(["Nummer;Wert", ...DIGITS.map((key, i) => `${i};${key}`)].join("\n"))).to.deep.equal(KEYS);
    expect(await read(["#Keys of line 4", "key", ...DIGITS, "#End"].join("\n"))).to.deep.equal(KEYS);
  });

  it("are refused by its line if a row has a remark in place of its key, wherever the row stands", async () => {
    for (const remark of ["pending", "ask Anna", "key follows", "no key", "#N/A", ""]) {
      for (const heading of [[], ["serial,key"], ["Line 4,", "serial,Wert"]]) {
        for (const [position, serial] of ["SN-1", "#002", "SN-3"].entries()) {
          const rows = DIGITS.map((key, i) => (i === position ? `${serial},${remark}` : `SN-${i},${key}`));
          await expectProblem([...heading, ...rows].join("\n"), `line ${heading.length + position + 1} has no key`);
        }
      }
    }
    await expectProblem(
      `gate,later on\nlamp,${DIGITS[0]}`,
      'line 1 has no key in hexadecimal digits, base64 or PEM, but "later on"',
    );
    await expectProblem(`key\npending\n${DIGITS[0]}`, "line 2 has no key");
    await expectProblem(`${DIGITS[0]}\n#N/A\n${DIGITS[1]}`, "line 2 has no key");
  });

  it("are refused where it is unclear whether a row is a device", async () => {
    const [first, second, third] = DIGITS;
    await expectProblem(`1,${first}\n# 2,${second}`, "line 2 has a key in a comment");
    await expectProblem(`${first}\n#${second}`, "line 2 has a key in a comment");
    await expectProblem(
      `1,"a,${first}\n2,b",${second}\n`,
      "line 1 has a quotation mark that encloses keys of other lines",
    );
    await expectProblem(
      `1,"a\nb",${first}\n2,"b,${second}\n3,c,${third}`,
      "line 3 has a quotation mark that is not closed",
    );
    await expectProblem(`1,${first},a\n2,,${second}`, "line 2 has a key in column 3, but other rows in column 2");
    await expectProblem(`1,${first}\n${"x".repeat(70_000)}`, "line 2 has more than 65536 characters");
  });

  it("are read below a heading with digits, if the column is named key", async () => {
    const rows = DIGITS.map((key, i) => `02:00:00:ff:fe:00:00:0${i},${key}`);
    for (const name of ["key", "Public Key", "public_key_hex", "pubkey"]) {
      expect(await read([`eui64,${name}`, ...rows].join("\n")), name).to.deep.equal(KEYS);
      await expectProblem([`eui64,${name}`, "02:01,pending", ...rows].join("\n"), "line 2 has no key");
    }
  });

  it("are read from a table with PEM in its cells, or refused by the line of a row without one", async () => {
    const cells = REQUESTS.map((request) => `"${request}"`);
    const secondRow = 2 + (cells[0] as string).split("\n").length;
    for (const rowOf of [
      (name: string, cell: string) => `${name},${cell}`,
      (name: string, cell: string) => `${cell};${name}`,
    ]) {
      const table = (all: readonly string[]) =>
        [rowOf("serial", "csr"), ...all.map((cell, i) => rowOf(`SN-${i}`, cell))].join("\r\n");
      expect(await read(table(cells))).to.deep.equal(KEYS);
      expect(await read(table(cells.with(1, DIGITS[1])))).to.deep.equal(KEYS);
      for (const remark of ["", "pending"]) {
        await expectProblem(table(cells.with(0, remark)), "line 2 has no key");
        await expectProblem(table(cells.with(1, remark)), `line ${secondRow} has no key`);
      }
    }
  });

  it("are refused in digits between PEM blocks, where other text is ignored", async () => {
    const [first, , third] = REQUESTS as [string, string, string];
    const line = first.split("\n").length;
    for (const row of [DIGITS[1], `SN-2;0x${DIGITS[1]}`])
      await expectProblem(
        `${first}${row}\n${third}`,
        `line ${line} has a key in hexadecimal digits between PEM blocks`,
      );
    expect(await read(`${first}Fingerprint: ${DIGITS[1]}\n\t${third}`)).to.deep.equal([KEYS[0], KEYS[2]]);
  });

  it("are refused if one stands twice, also in another file of the batch", async () => {
    const places = new RowLocations();
    expect(await errorOf(read([...DIGITS, DIGITS[0].toUpperCase()].join("\n")))).to.include({
      message: "line 4 of keys has the same key as line 1 of keys",
      code: "repeated-public-key",
    });
    await readPublicKeys(Buffer.from(DIGITS[1]), "list", places);
    expect((await errorOf(readPublicKeys(Buffer.from(REQUESTS.join("")), "requests", places))).message).to.match(
      /^block 2 .* of requests has the same key as line 1 of list$/,
    );
  });

  withTool("openssl", "keys of OpenSSL", () => {
    it("are refused with their true reason", async () => {
      const pemOf = async (curve: string, ...options: string[]) => {
        const made = await run("openssl", ["ecparam", "-genkey", "-noout", "-name", curve, ...options]);
        const key = join(await scratchFolder(), "key");
        await writeFile(key, made.stdout);
        const request = await run("openssl", ["req", "-new", "-key", key, "-subj", "/CN=lamp"]);
        return { request: request.stdout, key: (await run("openssl", ["pkey", "-in", key, "-pubout"])).stdout };
      };
      const explicit = await pemOf("prime256v1", "-param_enc", "explicit");
      await expectProblem(explicit.request, "has explicit curve parameters");
      expect((await errorOf(read(explicit.request))).advice).to.contain("-param_enc named_curve");
      const [{ bytes }] = (await read(explicit.key)) as [DeviceKey];
      for (const text of Object.values(await pemOf("brainpoolP256r1"))) await expectProblem(text, "brainpoolP256r1");
      for (const cell of [p256.Point.fromBytes(bytes).toHex(false), Buffer.from(bytes).toString("base64")]) {
        expect(await read(`key\n${cell}`)).to.deep.equal(await read(explicit.key));
      }
      await removeScratchFolders();
    });
  });

  it("are read from requests without the field of attributes", async () => {
    expect(await read(HOLDERS.map((holder) => pem("CERTIFICATE REQUEST", makeBareCsr(holder))).join(""))).to.deep.equal(
      KEYS,
    );
  });
});
