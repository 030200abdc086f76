import { generateKeyPairSync } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { inspect } from "node:util";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "./base/runtime/scratch.js";
import { errorOf } from "./errors.js";
import { expectNoSecret, expectNoSecretInFolder } from "./secrets.js";

const SECRET = Buffer.from(Array.from({ length: 32 }, (_, i) => (i * 251) % 256));
const OTHER = SECRET.map((byte) => byte ^ 1);

function expectFound(content: Uint8Array | string): void {
  expect(() => expectNoSecret(content, [OTHER, SECRET]), String(content)).to.throw("contains secret 1");
}

describe("the tests' search for secrets", () => {
  after(removeScratchFolders);

  it("finds hex, base64 and base64url at every alignment, also wrapped or encoded twice", () => {
    for (const encoding of ["hex", "base64", "base64url"] as const) {
      for (const prefix of ["", "a", "ab", "abc"]) {
        const text = Buffer.concat([Buffer.from(prefix), SECRET, Buffer.from("z")]).toString(encoding);
        const wrapped = text.replace(/.{15}/g, "$&\r\n  ");
        for (const content of [prefix + text, wrapped, JSON.stringify(wrapped), btoa(text)]) expectFound(content);
      }
    }
  });

  it("finds raw bytes, numbers, arrays and dumps", () => {
    const number = BigInt(`0x${SECRET.toString("hex")}`);
    for (const content of [SECRET, SECRET.toReversed(), `${number}`, number.toString(16)]) expectFound(content);
    for (const bytes of [SECRET, Uint8Array.from(SECRET)]) {
      expectFound(JSON.stringify(bytes, undefined, 2));
      expectFound(inspect(bytes).toUpperCase());
    }
  });

  it("finds a private key in a PEM file of a subfolder", async () => {
    const folder = await scratchFolder();
    const { privateKey } = generateKeyPairSync("ed25519");
    await mkdir(join(folder, "keys"));
    expect((await errorOf(expectNoSecretInFolder(folder, [privateKey]))).message).to.contain("is empty");
    await writeFile(join(folder, "keys", "a.pem"), privateKey.export({ format: "pem", type: "pkcs8" }));
    expect((await errorOf(expectNoSecretInFolder(folder, [privateKey]))).message).to.contain("a.pem contains");
  });

  it("refuses a search that could find nothing", () => {
    expect(() => expectNoSecret("", [SECRET])).to.throw("is empty");
    expect(() => expectNoSecret("text", [])).to.throw("no secret");
    expect(() => expectNoSecret("text", [""])).to.throw("too short");
    expect(() => expectNoSecret("text", [new Uint8Array(32)])).to.throw("erased");
  });
});
