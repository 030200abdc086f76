/** Files of private keys, written by the programs that people have, and as editors and Windows save them again. */
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { ed25519 } from "@noble/curves/ed25519.js";
import { bech32 } from "@scure/base";
import { expect } from "chai";
import { Wallet, encryptKeystoreJsonSync, getBytes } from "ethers";

import { SshReader } from "../../../../src/custody/core/ssh-format.js";
import { readKeyFile } from "../../../../src/custody/client/import/key-file.js";
import type { SecretKey } from "../../../../src/custody/client/import/secret-key.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { run, withTool } from "../../../tools.js";
import { codeOf } from "../custodian-servers.js";

const PASSPHRASE = "with a space ";
const noPassphrase = async (): Promise<string> => {
  throw Object.assign(new Error("requested"), { code: "requested" });
};
const read = (file: Uint8Array | string, passphrase?: string): Promise<SecretKey> =>
  readKeyFile(Buffer.from(file), passphrase === undefined ? noPassphrase : async () => passphrase);

/** A text as editors, mail programs and Windows save it. */
function variantsOf(text: string): Record<string, Uint8Array> {
  const windows = text.replaceAll("\n", "\r\n");
  return {
    "as written": Buffer.from(text),
    "CRLF and a byte order mark": Buffer.from(`\ufeff${windows}`),
    "UTF-16": Buffer.from(`\ufeff${windows}`, "utf16le"),
    "UTF-16 without a mark": Buffer.from(windows, "utf16le"),
    "UTF-16, big-endian": Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
    "indented, without a last line end": Buffer.from(text.trimEnd().replaceAll(/^/gm, "    ")),
  };
}

async function expectKey(text: string, publicKey: Uint8Array, passphrase?: string): Promise<void> {
  for (const [how, file] of Object.entries(variantsOf(text))) {
    expect(Buffer.from((await read(file, passphrase)).publicKey).toString("hex"), how).to.equal(
      Buffer.from(publicKey).toString("hex"),
    );
  }
}

describe("files of keys to import", () => {
  let folder: string;
  before(async () => void (folder = await scratchFolder()));
  after(removeScratchFolders);

  withTool("ssh-keygen", "keys of OpenSSH", () => {
    const generate = async (name: string, ...words: readonly string[]): Promise<{ text: string; key: Uint8Array }> => {
      const path = join(folder, name);
      expect((await run("ssh-keygen", ["-q", "-f", path, "-C", "a comment", ...words])).code).to.equal(0);
      const blob = Buffer.from(String((await readFile(`${path}.pub`, "utf8")).split(" ")[1]), "base64");
      const fields = new SshReader(blob);
      fields.text();
      return { text: await readFile(path, "utf8"), key: fields.string() };
    };

    it("are read, also with a passphrase and any of its ciphers", async () => {
      const plain = await generate("plain", "-t", "ed25519", "-N", "");
      await expectKey(plain.text, plain.key);
      for (const cipher of ["aes256-ctr", "aes128-cbc", "aes256-gcm@openssh.com"]) {
        const words = ["-t", "ed25519", "-N", PASSPHRASE, "-Z", cipher, "-a", "2"];
        const { text, key } = await generate(cipher, ...words);
        expect(Buffer.from((await read(text, PASSPHRASE)).publicKey), cipher).to.deep.equal(Buffer.from(key));
        expect(await codeOf(read(text, "wrong")), cipher).to.equal("wrong-key-passphrase");
        expect(await codeOf(read(text)), cipher).to.equal("requested");
      }
      const { text } = await generate("chacha", "-t", "ed25519", "-N", "x", "-Z", "chacha20-poly1305@openssh.com");
      expect(await codeOf(read(text, "x"))).to.equal("key-cipher");
    });

    it("are refused with a typed error if they are changed anywhere", async () => {
      const { text, key } = await generate("changed", "-t", "ed25519", "-N", "");
      const [begin, ...lines] = text.trimEnd().split("\n");
      const content = Buffer.from(lines.slice(0, -1).join(""), "base64");
      for (let at = 0; at < content.length; at++) {
        const changed = Buffer.from(content);
        changed[at] = (changed[at] as number) ^ 0x81;
        const file = `${begin}\n${changed.toString("base64")}\n${lines.at(-1)}\n`;
        const outcome = await read(file).catch((error: { code: string }) => error.code);
        // Only the comment and the padding have no check.
        if (typeof outcome === "string")
          expect(["key-unreadable", "key-unsupported", "key-cipher"]).to.include(outcome);
        else expect(Buffer.from(outcome.publicKey), `byte ${at}`).to.deep.equal(Buffer.from(key));
      }
    });

    it("on P-256 are read", async () => {
      const { text } = await generate("p256", "-t", "ecdsa", "-N", PASSPHRASE, "-a", "1");
      const blob = Buffer.from(String((await readFile(join(folder, "p256.pub"), "utf8")).split(" ")[1]), "base64");
      await expectKey(text, blob.subarray(-65), PASSPHRASE);
    });

    it("of other kinds are refused by name, without their passphrase", async () => {
      for (const [type, name] of [
        ["rsa", "an RSA key"],
        ["ecdsa", 'an ECDSA key on "nistp384"'],
      ] as const) {
        const { text } = await generate(
          type,
          "-t",
          type,
          "-b",
          type === "rsa" ? "2048" : "384",
          "-N",
          "secret",
          "-a",
          "1",
        );
        const error = (await read(text).catch((reason: unknown) => reason)) as Error & { code: string };
        expect([error.code, error.message]).to.deep.equal([
          "key-unsupported",
          `the file has ${name}, and only Ed25519, X25519, P-256 and secp256k1 keys can be imported`,
        ]);
      }
    });
  });

  withTool("age-keygen", "identities of age", () => {
    it("are read with their comments, unless there are several", async () => {
      const { stdout: text, stderr } = await run("age-keygen", []);
      expect(text).to.contain("# public key: age1");
      const { kind, publicKey } = await read(text);
      const recipient = bech32.encodeFromBytes("age", ed25519.utils.toMontgomery(publicKey));
      expect([kind, `Public key: ${recipient}`]).to.deep.equal(["x25519", stderr.trim()]);
      await expectKey(text, publicKey);
      expect(await codeOf(read(`${text}${text}`))).to.equal("several-keys");
      expect(await codeOf(read(text.trimEnd().slice(0, -1)))).to.equal("key-unreadable");
    });
  });

  it("in PKCS#8 are read in all their forms", async () => {
    for (const type of ["ed25519", "x25519"] as const) {
      const pair = type === "ed25519" ? generateKeyPairSync("ed25519") : generateKeyPairSync("x25519");
      const { privateKey } = pair;
      const raw = pair.publicKey.export({ format: "der", type: "spki" }).subarray(-32);
      const { publicKey } = await read(privateKey.export({ format: "der", type: "pkcs8" }));
      const own = type === "ed25519" ? publicKey : ed25519.utils.toMontgomery(publicKey);
      expect(Buffer.from(own).equals(raw)).to.equal(true);
      await expectKey(privateKey.export({ format: "pem", type: "pkcs8" }) as string, publicKey);
      const locked = { type: "pkcs8", cipher: "aes-256-cbc", passphrase: PASSPHRASE } as const;
      await expectKey(privateKey.export({ format: "pem", ...locked }) as string, publicKey, PASSPHRASE);
      const der = privateKey.export({ format: "der", ...locked });
      expect(Buffer.from((await read(der, PASSPHRASE)).publicKey).equals(publicKey)).to.equal(true);
      expect([await codeOf(read(der)), await codeOf(read(der, "wrong"))]).to.deep.equal([
        "requested",
        "wrong-key-passphrase",
      ]);
    }
    // With the public key (RFC 8410, section 10.3).
    const second =
      "MHICAQEwBQYDK2VwBCIEINTuctv5E1hK1bbY8fdp+K06/nwoy/HU++CXqI9EdVhCoB8wHQYKKoZIhvcNAQkJFDEPDA1DdXJkbGUgQ2hhaXJzgSEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=";
    const { publicKey } = await read(`-----BEGIN PRIVATE KEY-----\n${second}\n-----END PRIVATE KEY-----\n`);
    expect(Buffer.from(publicKey).toString("base64")).to.equal("Gb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=");
  });

  it("of ECDSA are read from PKCS#8, SEC 1 and keystores of Ethereum", async () => {
    for (const [kind, namedCurve] of [
      ["p256", "P-256"],
      ["secp256k1", "secp256k1"],
    ] as const) {
      const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve });
      const point = publicKey.export({ format: "der", type: "spki" }).subarray(-65);
      const sec1 = privateKey.export({ format: "pem", type: "sec1" });
      const curve = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n";
      const locked = { format: "pem", cipher: "aes-256-cbc", passphrase: PASSPHRASE } as const;
      await expectKey(`${curve}${sec1}`, point);
      await expectKey(String(privateKey.export({ ...locked, type: "pkcs8" })), point, PASSPHRASE);
      expect((await read(sec1)).kind).to.equal(kind);
      expect(await codeOf(read(privateKey.export({ ...locked, type: "sec1" })))).to.equal("key-format");
    }
    const wallet = new Wallet(Wallet.createRandom().privateKey);
    const keystore = encryptKeystoreJsonSync(wallet, PASSPHRASE, { scrypt: { N: 16 } });
    await expectKey(keystore, getBytes(wallet.signingKey.publicKey), PASSPHRASE);
    expect(await codeOf(read(keystore, "wrong"))).to.equal("wrong-key-passphrase");
    expect(await codeOf(read('{ "version": 3, "crypto": {} }', PASSPHRASE))).to.equal("key-unreadable");
  });

  it("of any other kind are refused by name, with what to do", async () => {
    const pem = (label: string): string => `-----BEGIN ${label}-----\nAAAA\n-----END ${label}-----\n`;
    const ec = generateKeyPairSync("ec", { namedCurve: "P-384" }).privateKey;
    const refused: Record<string, string | Uint8Array> = {
      "an RSA key": pem("RSA PRIVATE KEY"),
      "an ECDSA key on secp384r1": ec.export({ format: "pem", type: "pkcs8" }),
      "a key of the type ed448": generateKeyPairSync("ed448").privateKey.export({ format: "der", type: "pkcs8" }),
      "a PGP key": pem("PGP PRIVATE KEY BLOCK"),
    };
    for (const [name, file] of Object.entries(refused)) {
      const error = (await read(file).catch((reason: unknown) => reason)) as Error & { code: string };
      expect([error.code, error.message]).to.deep.equal([
        "key-unsupported",
        `the file has ${name}, and only Ed25519, X25519, P-256 and secp256k1 keys can be imported`,
      ]);
    }
    expect(await codeOf(read("PuTTY-User-Key-File-3: ssh-ed25519\nEncryption: none\n"))).to.equal("key-format");
    expect(await codeOf(read("age-encryption.org/v1\n-> scrypt\n"))).to.equal("key-format");
    expect(await codeOf(read("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA== me@example.org\n"))).to.equal("key-public");
    for (const file of ["", "hello", pem("PRIVATE KEY"), pem("OPENSSH PRIVATE KEY"), randomBytes(64)]) {
      expect(await codeOf(read(file)), String(file)).to.equal("key-unreadable");
    }
  });
});
