/** swarmkeep-lite without a mesh: its command line, its keys and its tokens. */
import { type KeyObject, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import manifest from "../../package.json" with { type: "json" };
import { encodeJoinToken } from "../../src/ca/client/provisioning/join-token.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { listedToken, tokenWithCode } from "../device/joining/tokens.js";
import { TestMesh } from "../device/mesh-fixture.js";
import { type Ran, run, withTool } from "../tools.js";
import { hostAgent } from "./built-agent.js";

withTool("cmake", "swarmkeep-lite", () =>
  describe("swarmkeep-lite", () => {
    let [program, data, token, proxy] = ["", "", "", ""];
    let mesh: TestMesh;
    /** Every request ends here. */
    const server = createServer((socket) => socket.on("error", () => undefined).once("data", () => socket.end()));

    const lite = (words: string, input?: string | Uint8Array): Promise<Ran> =>
      run(program, [...words.split(" "), `--data=${data}`], input);
    const joinWith = (text: string | Uint8Array): Promise<Ran> =>
      lite(`join --token-file - --verbose --proxy ${proxy}`, text);
    async function expectFailure(running: Promise<Ran>, exitCode: number, text: string): Promise<void> {
      const { code, stderr } = await running;
      expect(stderr).to.contain(text);
      expect(stderr).to.match(/^error: .* \([a-z0-9-]+\)\n {2}[A-Z].*\.$/m);
      expect(code, stderr).to.equal(exitCode);
    }

    before(async function () {
      this.timeout(600_000);
      [program, mesh] = [hostAgent(), await TestMesh.create()];
      token = encodeJoinToken(tokenWithCode(mesh));
      await once(server.listen(0, "127.0.0.1"), "listening");
      proxy = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    });
    beforeEach(async () => void (data = join(await scratchFolder(), "data")));
    after(() => void server.close());
    after(removeScratchFolders);

    it("has the version of the package, and says in its help how its key is protected", async () => {
      expect((await run(program, ["--version"])).stdout).to.equal(`${manifest.version}\n`);
      expect((await lite("run --help")).stdout).to.contain("The key is not encrypted");
    });

    it("names the wrong word of a command line, but never repeats a token", async () => {
      const cases = {
        renew: 'not "renew"',
        join: "needs --token-file",
        run: "needs --out",
        "run --out": "--out needs a value",
        "run --out a --out b": "--out is given twice",
        "run --out a --once=no": "--once takes no value",
        "run --out a --interval 10": 'not "10"',
        "run --out a --interval 25h": 'not "25h"',
        "run --out a --proxy 127.0.0.1:65536": "from 1 to 65535 (bad-proxy)",
        "run --out a --max-list 1MB": 'not "1MB"',
        "status --once": "has no option --once",
        "key --key-type rsa": 'not "rsa"',
        "sign --audience a": "needs a FILE",
        "sign a b --audience a": "word 3 is a second",
        "sign - --audience a --grace 25h": "--grace needs a time",
        status: "(not-joined)",
      };
      for (const [words, text] of Object.entries(cases)) await expectFailure(lite(words), 2, text);
      for (const words of ["join ", "join --token-file ", "key --key=", "run --out a --interval "])
        expect((await lite(words + token)).stderr)
          .to.contain("has a join token")
          .and.not.to.contain(token.slice(8, 30));
      expect(existsSync(data)).to.equal(false);
    });

    it("imports keys in the forms of OpenSSL, stores them privately, and never replaces one", async () => {
      const [p256, ed25519] = [generateKeyPairSync("ec", { namedCurve: "P-256" }), generateKeyPairSync("ed25519")];
      const pemOf = (key: KeyObject, type: "pkcs8" | "sec1" = "pkcs8"): string =>
        String(key.export({ format: "pem", type }));
      for (const [{ privateKey, publicKey }, type] of [
        [p256, "pkcs8"],
        [p256, "sec1"],
        [ed25519, "pkcs8"],
      ] as const) {
        rmSync(data, { recursive: true, force: true });
        const { stdout } = await lite("key --key -", pemOf(privateKey, type).replaceAll("\n", "\r\n"));
        expect(stdout.trim()).to.equal(publicKey.export({ format: "der", type: "spki" }).toString("base64"));
        expect((await lite("key")).stdout).to.equal(stdout);
        expect(readFileSync(join(data, "key.pem"), "utf8")).to.equal(pemOf(privateKey));
      }
      expect([data, join(data, "key.pem")].map((path) => statSync(path).mode & 0o777)).to.deep.equal([0o700, 0o600]);
      await expectFailure(lite("key --key -", pemOf(p256.privateKey)), 2, "(key-exists)");
      for (const type of ["pkcs8", "sec1"] as const) {
        const other = generateKeyPairSync("ec", { namedCurve: "secp256k1" }).privateKey;
        await expectFailure(lite("key --key -", pemOf(other, type)), 2, "(bad-key)");
      }
    });

    it("refuses a cut token, several tokens and the token of another key, and keeps no key from these", async () => {
      await expectFailure(joinWith(token.slice(0, -1)), 2, "(join-token-cut)");
      await expectFailure(joinWith(`${token}\n${token}`), 2, "several devices (bad-join-token)");
      await expectFailure(joinWith(token.padEnd(65_537)), 3, "(file-too-large)");
      await expectFailure(joinWith(encodeJoinToken(listedToken(mesh))), 2, "(wrong-key)");
      expect(existsSync(join(data, "key.pem"))).to.equal(false);
    });

    it("`join` reads a token or row in UTF-8 and UTF-16, as editors and spreadsheets save it", async () => {
      for (const text of [
        token,
        `\ufeff"Serial number","Token"\r\n"Süd-1","${token}"\r\n`,
        `\ufeffSN-1\t'${token}'\r`,
      ]) {
        for (const bytes of [Buffer.from(text), Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()]) {
          rmSync(data, { recursive: true, force: true });
          await expectFailure(joinWith(bytes), 5, "(unreachable)");
        }
      }
    });

    it("`join` says what a file without one token is, and creates no folder for it", async () => {
      const cases = [
        ["", "is empty"],
        ["\ufeff\r\n", "is empty"],
        ['"Serial number","Token"\n', "has no join token"],
        [`"SN-1","${token}"\r\n`.repeat(1_000), "the tokens of several devices"],
        ['{ "format": "swarmkeep-device/1" }', "is a provisioning file"],
        ["PK\x03\x04\x14\0[Content_Types].xml", "is a spreadsheet"],
      ] as const;
      for (const [text, cause] of cases)
        for (const encoding of ["utf8", "utf16le"] as const)
          await expectFailure(joinWith(Buffer.from(text, encoding)), 2, cause);
      await expectFailure(lite("join --token-file ."), 3, "(not-a-file)");
      expect(existsSync(data)).to.equal(false);
    });

    it("refuses a folder that others can write to, and one whose key or state is lost", async () => {
      mkdirSync(data);
      chmodSync(data, 0o777);
      await expectFailure(joinWith(token), 3, "(file-exposed)");
      chmodSync(data, 0o700);
      await expectFailure(joinWith(`SN-1,${token},Berlin\r\n`), 5, "(unreachable)");
      chmodSync(join(data, "key.pem"), 0o640);
      await expectFailure(joinWith(token), 3, "key.pem (file-exposed)");
      rmSync(join(data, "key.pem"));
      await expectFailure(joinWith(token), 3, "(key-missing)");
      for (const slot of ["state.0", "state.1"]) writeFileSync(join(data, slot), "damaged");
      await expectFailure(lite("status"), 3, "(state-damaged)");
    });
  }),
);
