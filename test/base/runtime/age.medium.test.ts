import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { armor, generateHybridIdentity, generateX25519Identity, identityToRecipient } from "age-encryption";
import { expect } from "chai";

import { ageDecrypt, ageEncrypt, checkedRecipient, readIdentityFile } from "../../../src/base/runtime/age.js";
import { codeOf, errorOf } from "../../errors.js";
import { savedForms } from "../../saved-texts.js";
import { withTool } from "../../tools.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

describe("files in the format of age", () => {
  let [identity, recipient, keyFile] = ["", "", ""];

  before(async () => {
    identity = await generateX25519Identity();
    recipient = await identityToRecipient(identity);
    keyFile = join(await scratchFolder(), "backup.key");
  });
  after(removeScratchFolders);

  it("a marked file opens with the key of a classic or a post-quantum recipient, and with no other", async () => {
    for (const key of [identity, await generateHybridIdentity()]) {
      const file = await ageEncrypt("secret", { recipients: [await identityToRecipient(key)] }, "a-mark");
      expect(textOf(file)).to.contain("\n-> a-mark\n");
      expect(textOf(await ageDecrypt(file, { identities: [key] }, "file"))).to.equal("secret");
      const other = { identities: [await generateX25519Identity()] };
      expect(await codeOf(ageDecrypt(file, other, "file"))).to.equal("wrong-age-key");
      expect(await codeOf(ageDecrypt(file.subarray(0, -1), { identities: [key] }, "file"))).to.equal("age-file");
    }
  });

  it("a mistyped recipient is refused, and a private key in its place is not quoted", async () => {
    expect(await checkedRecipient(` ${recipient.toUpperCase()}\r\n`)).to.equal(recipient);
    const mistyped = recipient.slice(0, -1) + (recipient.endsWith("q") ? "p" : "q");
    expect(await codeOf(checkedRecipient(mistyped))).to.equal("bad-age-recipient");
    expect((await errorOf(checkedRecipient(identity))).message).not.to.contain(identity.slice(16, 24));
  });

  it("a key file and a file in the text form are read however an editor has saved them", async () => {
    for (const saved of Object.values(savedForms(`# public key: ${recipient}\n${identity}\n`))) {
      await writeFile(keyFile, saved);
      expect(await readIdentityFile(keyFile)).to.deep.equal({ identities: [identity] });
    }
    const text = armor.encode(await ageEncrypt("secret", { recipients: [recipient] }));
    for (const saved of [text, `\ufeff${text.replaceAll("\n", "\r\n")}`])
      expect(textOf(await ageDecrypt(Buffer.from(saved), { identities: [identity] }, "file"))).to.equal("secret");
  });

  it("a key file is refused if its private key is missing or mistyped", async () => {
    for (const text of [recipient, identity.slice(0, -1)]) {
      await writeFile(keyFile, text);
      expect(await codeOf(readIdentityFile(keyFile))).to.equal("bad-age-identity");
    }
  });

  withTool("age", "the program age", () => {
    it("the program age opens a marked file", async () => {
      await writeFile(keyFile, identity);
      const input = await ageEncrypt("secret", { recipients: [recipient] }, "a-mark");
      expect(execFileSync("age", ["-d", "-i", keyFile], { input, encoding: "utf8" })).to.equal("secret");
    });
  });
});
