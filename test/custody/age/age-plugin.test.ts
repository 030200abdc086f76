/** The protocol of age's plugins, with a client's folder in memory and custodians that always respond. */
import { createCipheriv, hkdfSync } from "node:crypto";

import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { combineSecret, multiplyByShare } from "../../../src/custody/core/threshold-x25519.js";
import { edwardsPoint } from "../../../src/base/crypto/x25519.js";
import {
  type Stanza,
  ageIdentity,
  agePluginRecipient,
  ageRecipient,
  decodeAgeIdentity,
  encodeStanza,
  x25519PublicKey,
} from "../../../src/custody/core/age-format.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { unwrapForAge, wrapForAge } from "../../../src/custody/age/age-plugin.js";
import type { KeyAccess } from "../../../src/custody/client/custody-keys.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { sharedKeys } from "../core/shared-key-fixture.js";
import { custodians, planOf } from "../core/custodians.js";

const shares = [1, 1, 1, 1];
const { bls, ed25519, edShares } = sharedKeys(4, "plugin");
const random = seeded("plugin");
const record: KeyRecord = {
  plan: { ...planOf(custodians(shares), shares, 3), kind: "x25519" },
  keys: { bls: bls.groupKey, ed25519: ed25519.groupKey, verificationKeys: [] },
};
const identity = ageIdentity(record);
const fileKey = new Uint8Array(16).fill(5);
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64").replaceAll("=", "");

function command(...words: readonly string[]): Stanza {
  return { words, body: new Uint8Array() };
}

/** Returns the file key in the encryption of age for a recipient. */
function wrapped(file: string, recipient = x25519PublicKey(record)): Stanza {
  const ephemeral = random(32);
  const share = x25519.getPublicKey(ephemeral);
  const salt = Buffer.concat([share, recipient]);
  const secret = x25519.getSharedSecret(ephemeral, recipient);
  const key = Buffer.from(hkdfSync("sha256", secret, salt, "age-encryption.org/v1/X25519", 32));
  const cipher = createCipheriv("chacha20-poly1305", key, Buffer.alloc(12), { authTagLength: 16 });
  const body = Buffer.concat([cipher.update(fileKey), cipher.final(), cipher.getAuthTag()]);
  return { words: ["recipient-stanza", file, "X25519", base64(share)], body };
}

interface Answers {
  readonly secret?: string;
  readonly keys?: readonly KeyRecord[];
  readonly serve?: typeof unwrapForAge;
  readonly path?: string;
}

/** Sends commands, responds to all messages, and returns the plugin's output, with bodies as text. */
async function converse(commands: readonly (Stanza | string)[], given: Answers = {}) {
  const { secret, keys = [record], serve = unwrapForAge, path = "/keys" } = given;
  const stanzas: Stanza[] = [];
  let operations = 0;
  const sent: string[] = [];
  const answers: string[] = [];
  let passphrase: string | undefined;
  async function* input(): AsyncGenerator<Uint8Array> {
    const text = commands.map((one) => (typeof one === "string" ? one : encodeStanza(one))).join("");
    // Split at positions other than line ends.
    for (let i = 0; i < text.length; i += 50) yield Buffer.from(text.slice(i, i + 50));
    // The plugin reads a response only after it has sent a message.
    while (answers.length > 0) yield Buffer.from(answers.shift() as string);
  }
  await serve({
    input: input(),
    write(text) {
      const [head = "", ...body] = text.trimEnd().split("\n");
      sent.push(`${head} ${Buffer.from(body.join(""), "base64").toString("latin1")}`.trimEnd());
      stanzas.push({ words: head.split(" ").slice(1), body: Buffer.from(body.join(""), "base64") });
      const answer = head === "-> request-secret" ? secret : "";
      answers.push(encodeStanza({ words: [answer === undefined ? "fail" : "ok"], body: Buffer.from(answer ?? "") }));
    },
    async open(askSecret) {
      passphrase = await askSecret("which?");
      return {
        folder: {
          path,
          identity: { pin: new Uint8Array(32) },
          all: async () => keys.map((record, i) => ({ name: `${i}`, record })),
        },
        custodians: {
          // Not the customer, which would ask custodians for a missing key.
          user: new Uint8Array(32).fill(0xee),
          async decrypt<T>(_: KeyRecord, publicKey: Uint8Array, open: (secret: Uint8Array) => T) {
            operations++;
            const peer = edwardsPoint(publicKey);
            const own = [...edShares].slice(0, 3);
            const parts = own.map(([seat, share]) => [seat, multiplyByShare(share, peer, random)] as const);
            return open(combineSecret(new Map(parts)) as Uint8Array);
          },
        },
        close: () => undefined,
      } as unknown as KeyAccess & { close(): void };
    },
  });
  return { sent, passphrase, stanzas, operations };
}

const ASKED = "-> request-secret which?";
const FILE_KEY = Buffer.from(fileKey).toString("latin1");

describe("age-plugin-swarmkeep", () => {
  after(removeScratchFolders);

  it("encodes recipients and plugin identities in age's formats", () => {
    // The example of the format's specification, whose identity is 32 bytes of 0x42.
    const example = edwardsPoint(x25519.getPublicKey(new Uint8Array(32).fill(0x42)));
    expect(ageRecipient({ ...record, keys: { ...record.keys, ed25519: example } })).to.equal(
      "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj",
    );
    expect(identity).to.match(/^AGE-PLUGIN-SWARMKEEP-1/);
    expect(decodeAgeIdentity(identity)).to.deep.equal(record.plan.keyId);
  });

  it("finds the file keys of several files, among unknown commands and stanzas", async () => {
    const other = x25519.getPublicKey(random(32));
    const { sent, passphrase } = await converse(
      [
        command("add-identity", identity),
        { words: ["grease-x", "y"], body: random(48) },
        { words: ["recipient-stanza", "0", "ssh-ed25519", "x"], body: random(100) },
        wrapped("0", other),
        wrapped("0"),
        wrapped("1", other),
        wrapped("2"),
        command("done"),
      ],
      { secret: "words" },
    );
    expect(sent).to.deep.equal([ASKED, `-> file-key 0 ${FILE_KEY}`, `-> file-key 2 ${FILE_KEY}`, "-> done"]);
    expect(passphrase).to.equal("words");
  });

  it("remembers which age stanzas are for other keys, without being misled by an altered copy", async () => {
    const path = await scratchFolder();
    const [own, other] = [wrapped("0"), wrapped("0", x25519.getPublicKey(random(32)))];
    const decrypt = (...stanzas: Stanza[]) =>
      converse([command("add-identity", identity), ...stanzas, command("done")], { path });
    expect((await decrypt({ ...own, body: new Uint8Array(32) })).sent).to.deep.equal([ASKED, "-> done"]);
    for (const operations of [2, 1]) {
      const result = await decrypt(other, own);
      expect([result.operations, result.sent[1]]).to.deep.equal([operations, `-> file-key 0 ${FILE_KEY}`]);
    }
  });

  it("adds recipient hints, so that decryption asks custodians only about its own stanzas", async () => {
    const stranger = { ...record, keys: { ...record.keys, ed25519: edwardsPoint(x25519.getPublicKey(random(32))) } };
    const encrypt = async (...to: KeyRecord[]): Promise<Stanza[]> => {
      const recipients = to.map((one) => command("add-recipient", agePluginRecipient(one)));
      const commands = [...recipients, { words: ["wrap-file-key"], body: fileKey }, command("done")];
      const { stanzas, sent } = await converse(commands, { serve: wrapForAge });
      expect(sent, "the folder is not opened").not.to.include(ASKED);
      return stanzas;
    };
    const standard = wrapped("0", x25519.getPublicKey(random(32)));
    const both = await converse([command("add-identity", identity), standard, ...(await encrypt(stranger, record))]);
    expect([both.operations, both.sent[1]]).to.deep.equal([1, `-> file-key 0 ${FILE_KEY}`]);
    expect((await converse([command("add-identity", identity), ...(await encrypt(stranger))])).operations).to.equal(0);
  });

  it("encrypts nothing if an age recipient is invalid or the key is ambiguous", async () => {
    const rest = [{ words: ["wrap-file-key"], body: fileKey }, command("done")];
    const good = command("add-recipient", agePluginRecipient(record));
    const wrong = await converse([good, command("add-recipient", ageRecipient(record)), ...rest], {
      serve: wrapForAge,
    });
    expect(wrong.sent.join()).to.match(/^-> error recipient 1 [^>]*\(age-plugin-recipient\)[^>]*> done$/);
    const all = command("add-identity", ageIdentity({ ...record, plan: { ...record.plan, keyId: new Uint8Array() } }));
    const guessed = await converse([good, all, ...rest], { serve: wrapForAge, keys: [record, record] });
    expect(guessed.sent.slice(1).join()).to.match(/^-> error internal [^>]*\(age-which-key\)[^>]*> done$/);
  });

  it("skips only the file with a malformed age stanza, and reports it", async () => {
    const good = wrapped("0");
    const [, , , share = ""] = good.words;
    const bad: readonly Stanza[] = [
      { ...good, words: good.words.slice(0, -1) },
      { ...good, words: [...good.words, "more"] },
      { ...good, words: ["recipient-stanza", "0", "X25519", `${share}=`] },
      { ...good, words: ["recipient-stanza", "0", "X25519", share.slice(4)] },
      { ...good, body: good.body.subarray(1) },
      { ...good, body: new Uint8Array(33) },
    ];
    for (const [i, stanza] of bad.entries()) {
      const { sent } = await converse([command("add-identity", identity), good, stanza, wrapped("1"), command("done")]);
      expect(sent[0], `stanza ${i}`).to.match(
        /^-> error stanza 0 1 the header .* malformed X25519 stanza \(age-stanza\)/,
      );
      expect(sent.slice(1)).to.deep.equal([ASKED, `-> file-key 1 ${FILE_KEY}`, "-> done"]);
    }
  });

  it("reports an age identity that is invalid or has no decryption key", async () => {
    const stranger = identity.replace(/.$/, (last) => (last === "Q" ? "P" : "Q"));
    const { sent } = await converse([
      command("add-identity", identity),
      command("add-identity", stranger),
      wrapped("0"),
      command("done"),
    ]);
    expect(sent[0]).to.match(/^-> error identity 1 .*\(age-identity\)/);
    expect(sent.slice(1)).to.deep.equal(["-> done"]);

    const signing = { ...record, plan: { ...record.plan, kind: "ed25519" as const } };
    const missing = await converse([command("add-identity", identity), wrapped("0"), command("done")], {
      keys: [signing],
    });
    expect(missing.sent[1]).to.match(/^-> msg \/keys does not have .*\(age-key\)/);
  });

  it("refuses input that violates the age plugin protocol", async () => {
    for (const text of [
      "hello\n",
      "->  two spaces\n\n",
      `-> x\n${"A".repeat(65)}\n`,
      "-> x\n!\n",
      "-> x\n",
      "x".repeat(20_000),
    ]) {
      const outcome = await converse([text]).catch((error: { code: unknown }) => error.code);
      expect(outcome, text.slice(0, 20)).to.equal("age-protocol");
    }
  });
});
