/** ECDSA keys in the commands: with OpenSSL, and as the root CA and the accounts of a mesh. */
import { X509Certificate } from "node:crypto";
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, encryptKeystoreJsonSync, recoverAddress } from "ethers";

import { toHex0x } from "../../../src/base/encoding/hex.js";
import { signAsAccount } from "../../../src/ledger/account.js";
import type { CommandContext } from "../../../src/terminal/command.js";
import { withRegistrar } from "../../../src/commands/shared/sessions.js";
import { startChain } from "../../ledger/support/chain.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { run, withTool } from "../../tools.js";
import {
  type CustodianServer,
  PASSPHRASE,
  codeOf,
  keysClient,
  startCustodians,
} from "../../custody/client/custodian-servers.js";

describe("swarmkeep with ECDSA keys in custody", () => {
  const wallet = new Wallet(Wallet.createRandom().privateKey);
  let folder: string;
  let servers: CustodianServer[];
  let custodians: readonly string[];
  let [root, account]: Record<string, string>[] = [];

  const at = (name: string): string => join(folder, name);
  const environment = { SWARMKEEP_PASSPHRASE: PASSPHRASE, SWARMKEEP_KEY_PASSPHRASE: "other" };
  /** The deployment has a separate process, which has to end although it has connected to custodians and a ledger. */
  const command = (data: string, ...words: readonly string[]) =>
    (words[1] === "deploy" ? swarmkeep : swarmkeepInProcess)([...words, "--data", at(data)], environment);
  const json = async (data: string, ...words: readonly string[]): Promise<Record<string, string>> => {
    const { code, stdout, stderr } = await command(data, ...words, "--json");
    expect(code, stderr).to.equal(0);
    return JSON.parse(stdout) as Record<string, string>;
  };

  before(async () => {
    folder = await scratchFolder();
    const client = await keysClient(at("client"));
    client.close();
    servers = await startCustodians(folder, 4, [client.pin]);
    custodians = servers.map(({ identity, endpoint }) => `${toHex0x(identity.pin)}@${endpoint}`);
    await writeFile(at("keystore.json"), encryptKeystoreJsonSync(wallet, "other", { scrypt: { N: 16 } }));
    root = await json("client", "keys", "create", "root", "--kind", "p256", "--custodian", ...custodians);
    account = await json("client", "keys", "import", "account", at("keystore.json"), "--custodian", ...custodians);
  });
  after(async () => {
    for (const server of servers ?? []) await server.stop();
    await removeScratchFolders();
  });

  it("says what signing takes, refuses sizes that cannot sign, and imports the account of a keystore", async () => {
    expect(root).to.include({ kind: "p256", threshold: 2, shares: 4, signers: 3 });
    expect(root?.["note"]).to.match(
      /^Any 2 shares reveal this key, and signing takes 3 of its 4: 1 can be away.*experimental/,
    );
    expect(account).to.include({
      kind: "secp256k1",
      threshold: 2,
      address: wallet.address,
      imported: true,
      tried: true,
    });
    const words = ["--kind", "secp256k1", "--threshold", "3", "--custodian", ...custodians];
    const refused = await command("client", "keys", "create", "never", ...words);
    expectSentence(refused, "usage", "custody-shares");
    expect(refused.stderr).to.contain("takes 5 shares to sign, and would have only 4");
  });

  withTool("openssl", "signatures of `keys sign`", () => {
    it("are verified on both curves", async () => {
      await writeFile(at("file"), "a release");
      for (const [name, { pem = "" } = {}] of Object.entries({ root, account })) {
        const { signature = "" } = await json("client", "keys", "sign", name, at("file"), "--out", at("signature"));
        await writeFile(at("key.pem"), pem);
        const words = ["dgst", "-sha256", "-verify", at("key.pem"), "-signature", at("signature"), at("file")];
        expect((await run("openssl", words)).stdout).to.equal("Verified OK\n");
        const verified = await command("client", "keys", "verify", "root", at("file"), signature);
        expect(verified.code, "under the key root").to.equal(name === "root" ? 0 : 4);
      }
    });
  });

  it("founds a mesh whose root CA, operator and registrar have no key on this machine", async () => {
    const inCustody = ["--custody", at("client"), "--account-key", "account", "--fast-keystore"];
    const made = await json("operator", "mesh", "init", "--local", ...inCustody, "--root-key", "root");
    expect(made["account"]).to.equal(wallet.address);
    const certificate = new X509Certificate(await readFile(at("operator/root.pem")));
    expect(certificate.publicKey.export({ format: "pem", type: "spki" })).to.equal(root?.["pem"]);
    expect(certificate.verify(certificate.publicKey)).to.equal(true);

    const members = [1, 2, 3, 4, 5, 6, 7].map((number) => at(`member-${number}.json`));
    for (const [i, path] of members.entries()) {
      await writeFile(
        path,
        JSON.stringify({ account: `0x${`${i + 1}`.repeat(40)}`, operator: `0x${`${i + 1}`.repeat(64)}` }),
      );
    }
    const chain = await startChain();
    try {
      await chain.rpc("hardhat_setBalance", wallet.address, "0x56bc75e2d63100000");
      // The contracts verify the root's signature of the genesis.
      await json(
        "operator",
        "mesh",
        "deploy",
        "--own-node",
        "--rpc",
        chain.url,
        "--chain-id",
        "31337",
        "--member",
        ...members,
      );
      expect(Number(await chain.rpc("eth_getTransactionCount", wallet.address, "latest"))).to.be.above(5);
    } finally {
      await chain.close();
    }

    const registrar = await json("registrar", "fleet", "init", "--mesh", at("operator/mesh.json"), ...inCustody);
    expect(registrar["account"]).to.equal(wallet.address);
    for (const data of ["operator", "registrar"]) {
      expect((await readdir(at(data))).filter((name) => /^(account\.json|root-key)/.test(name))).to.deep.equal([]);
    }
    const context = { dataFolder: at, passphrase: async () => PASSPHRASE } as unknown as CommandContext;
    const digest = new Uint8Array(32).fill(1);
    const sign = (): Promise<Uint8Array> => withRegistrar(context, (opened) => signAsAccount(opened.wallet, digest));
    expect(recoverAddress(digest, toHex0x(await sign()))).to.equal(wallet.address);
    const link = JSON.parse(await readFile(at("registrar/custody.json"), "utf8")) as object;
    const publicKey = Wallet.createRandom().signingKey.publicKey.slice(2);
    await writeFile(at("registrar/custody.json"), JSON.stringify({ ...link, publicKey }));
    expect(await codeOf(sign())).to.equal("custody-key-differs");
  });
});
