/** The agent beside real HashiCorp Vault: each request gets the same status and fields, or is a documented difference. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";

import { expect } from "chai";

import { isJsonObject } from "../../../src/base/statements/json.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { withTool } from "../../tools.js";
import { type Agent, type Server, ask, runAt, startAgent, startDevelopmentVault } from "./agent-fixture.js";
import { type Reply, askAll } from "./requests.js";
import { withoutDiskSynchronisation } from "../../savings.js";

/** Debian's, which has the package python3-hvac. */
const PYTHON = "/usr/bin/python3";

/** Fields whose values each server draws or has for itself. Their types are compared. */
const OWN = new Set(
  `request_id uuid accessor id token cluster_id cluster_name build_date storage_type server_time_utc creation_time issue_time
  version running_plugin_version`.split(/\s+/),
);

/** Replaces random values by their form. */
function comparable(value: unknown, field = "", request = ""): unknown {
  if (Array.isArray(value)) return value.map((one) => comparable(one, "", request));
  if (isJsonObject(value)) {
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, comparable(one, name, request)]));
  }
  if (OWN.has(field) || (/^[0-9]+$/.test(field) && typeof value === "number")) return typeof value;
  if (typeof value !== "string") return value;
  const prefix = /^vault:v[0-9]+:/.exec(value)?.[0];
  // Ciphertexts are longer here, and signatures in DER vary in length.
  if (field === "ciphertext" || (field === "signature" && value.includes(":ME"))) return prefix;
  const isRandom =
    /^(signature|hmac|public_key|random_bytes|[0-9]+)$/.test(field) ||
    (field === "plaintext" && request.includes("datakey"));
  return isRandom ? `${prefix ?? ""}${value.length} characters` : value;
}

const OTHER_MOUNTS = /^(agent-registry|cubbyhole|identity|secret|sys)\/$/;

interface Difference {
  /** The first cell of its row in docs/options/transit.md. */
  readonly title: string;
  readonly requests: readonly string[];
  /** The only fields that differ, at any depth. Without them the status may differ too. */
  readonly fields?: RegExp;
}

const posts = (...requests: readonly string[]): string[] => requests.map((one) => `POST transit/${one}`);

const DIFFERENCES: readonly Difference[] = [
  {
    title: "parameters without effect",
    requests: posts(
      "encrypt/e {plaintext:eA==,colour:red}",
      "encrypt/e {plaintext:null}",
      "encrypt/e namespace",
      "keys/e {type:ed25519}",
    ),
  },
  {
    title: "parameters beside a batch",
    requests: posts("encrypt/up {key_version:9,batch_input:[{plaintext:eA==,context:eA==}]}"),
  },
  { title: "`context`", requests: posts("decrypt/e without its context") },
  {
    title: "types of keys",
    requests: posts(
      "keys/rsa-2048 {type:rsa-2048}",
      "keys/chacha20-poly1305 {type:chacha20-poly1305}",
      "encrypt/ar2 {plaintext:eA==,convergent_encryption:true,context:eA==}",
    ),
  },
  { title: "Ed25519", requests: posts("keys/ds {type:ed25519,derived:true}", "sign/s 100 kB") },
  {
    title: "Ed25519",
    fields: /^supports_derivation$/,
    requests: [
      "GET transit/keys/s",
      ...posts("keys/s {type:ed25519}", "keys/s/rotate"),
      ...posts("keys/s/config {min_decryption_version:2}", "keys/s/config {min_encryption_version:2}"),
    ],
  },
  { title: "codes", fields: /^keys$/, requests: posts("keys/h {type:hmac,key_size:32}") },
  {
    title: "export and deletion",
    requests: posts("keys/x {exportable:true}", "keys/p/config {deletion_allowed:true}"),
  },
  { title: "`trim`", fields: /^warnings$/, requests: posts("keys/e/trim {min_available_version:2} again") },
  { title: "limits", requests: posts("keys/_u") },
  { title: "the rest of Vault", fields: OTHER_MOUNTS, requests: ["GET sys/mounts"] },
  {
    title: "wording",
    fields: /^errors$/,
    requests: posts(
      "sign/s {input:eA==,hash_algorithm:sha2-512}",
      "hmac/e/md5 {input:eA==}",
      "keys/e/trim {min_available_version:3}",
      "keys/e/config {min_decryption_version:1}",
      ...["[]", "text", "a", "{,}"].map((body) => `encrypt/e ${body}`),
    ),
  },
];

function without(value: unknown, fields: RegExp): unknown {
  if (Array.isArray(value)) return value.map((one) => without(one, fields));
  if (!isJsonObject(value)) return value;
  const kept = Object.entries(value).filter(([name]) => !fields.test(name));
  return Object.fromEntries(kept.map(([name, one]) => [name, without(one, fields)]));
}

describe("the transit API beside HashiCorp Vault", () => {
  withoutDiskSynchronisation();
  withTool("vault", "comparisons with Vault", () => {
    let agent: Agent;
    let vault: Server;

    before(async () => {
      agent = await startAgent();
      vault = await startDevelopmentVault(agent.path);
    });
    after(async () => {
      await vault?.stop();
      await agent?.stop();
      await removeScratchFolders();
    });

    it("gives each request the same status and fields, but for the documented differences", async () => {
      const [real, own] = [await askAll(vault.address, vault.token), await askAll(agent.address, agent.token)];
      expect([...own.keys()]).to.deep.equal([...real.keys()]);
      const [wrong, used]: [string[], Set<string>] = [[], new Set()];
      for (const request of real.keys()) {
        const both = [real, own].map((replies) => comparable(replies.get(request), "", request) as Reply);
        if (isDeepStrictEqual(both[0], both[1])) continue;
        const known = DIFFERENCES.find(({ requests }) => requests.includes(request));
        const [first, second] = both.map((reply) => known?.fields && without(reply, known.fields));
        if (known !== undefined && isDeepStrictEqual(first, second)) used.add(request);
        else wrong.push([request, ...both.map((reply) => JSON.stringify(reply).slice(0, 1_000))].join("\n    "));
      }
      expect(wrong.length, `\n${wrong.join("\n")}\n`).to.equal(0);
      expect([...used], "differences that have gone").to.have.members(DIFFERENCES.flatMap(({ requests }) => requests));

      const page = await readFile("docs/options/transit.md", "utf8");
      for (const { title } of DIFFERENCES) expect(page).to.contain(`\n| ${title} |`);
      expect(page).to.contain(`${real.size - used.size} of ${real.size} requests`);
    });

    it("answers Vault's own command alike, also at a mount that it enables", async () => {
      const session = async (server: Server): Promise<unknown[]> => {
        const seen: unknown[] = [];
        const command = async (line: string): Promise<Record<string, string>> => {
          const { code, stdout, stderr } = await runAt(server, agent.path, [
            "VAULT_FORMAT=json",
            "vault",
            ...line.split(" "),
          ]);
          const output: unknown = /^[[{]/.test(stdout) ? JSON.parse(stdout) : stdout;
          // The numbers of shares are those of a key here, and empty options are null in Vault.
          const shown = without(without(comparable(output, "", line), OTHER_MOUNTS), /^(t|n|options)$/);
          seen.push({ command: line.split(" ", 1), code, shown, stderr: stderr.replace(server.address, "") });
          const { data, wrap_info } = output as Record<string, Record<string, string>>;
          return { ...data, ...wrap_info };
        };
        await command("status");
        await command("token lookup");
        await command("secrets enable -path=team/cli -description=orders transit");
        await command("secrets list");
        await command("write -f team/cli/keys/k");
        await command("list team/cli/keys");
        const { ciphertext } = await command("write team/cli/encrypt/k plaintext=eA== key_version=1");
        const { token } = await command(`write -wrap-ttl=1m team/cli/decrypt/k ciphertext=${ciphertext}`);
        expect(await command(`unwrap ${token}`)).to.deep.equal({ plaintext: "eA==" });
        await command("write team/cli/keys/k/config min_decryption_version=2");
        await command("read team/cli/keys/none");
        return seen;
      };
      expect(await session(agent)).to.deep.equal(await session(vault));
    });

    it("answers hvac alike", async () => {
      const session = async (server: Server): Promise<unknown> => {
        const { stdout, stderr, code } = await runAt(server, agent.path, [
          PYTHON,
          "test/custody/vault/hvac-session.py",
        ]);
        expect(code, stderr).to.equal(0);
        return stdout
          .trim()
          .split("\n")
          .map((line) => comparable(JSON.parse(line), "", line));
      };
      const own = await session(agent);
      expect(own).to.deep.equal(await session(vault));
      expect(own).to.deep.include({ call: "verify hmac", result: { valid: true } });
    });

    it("takes over ciphertexts from Vault by the program in the guide", async () => {
      const [, program = ""] = /```python\n(.*?)```/s.exec(await readFile("docs/options/transit.md", "utf8")) ?? [];
      const file = join(agent.path, "move.py");
      await writeFile(file, program);
      const rows = ["a", "b", "c"].map((one) => ({
        plaintext: btoa(`row ${one}`),
        context: btoa(one),
        reference: one,
      }));
      const lines: string[] = [];
      for (const { reference, ...row } of rows) {
        const { data } = await ask(vault, "POST", "transit/encrypt/moved", row);
        lines.push(JSON.stringify({ ciphertext: data["ciphertext"], context: row.context, reference }));
        await ask(vault, "POST", "transit/keys/moved/rotate");
      }
      await ask(agent, "POST", "transit/keys/moved", { derived: true });
      const move = (input: string): ReturnType<typeof runAt> =>
        runAt(
          agent,
          agent.path,
          [`OLD_ADDR=${vault.address}`, `OLD_TOKEN=${vault.token}`, PYTHON, file, "moved"],
          input,
        );
      const { stdout, stderr } = await move(lines.join("\n"));
      const batch_input = stdout
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line || "null") as unknown);
      const { data } = await ask(agent, "POST", "transit/decrypt/moved", { batch_input });
      expect(data["batch_results"], stderr).to.deep.equal(
        rows.map(({ plaintext, reference }) => ({ plaintext, reference })),
      );
      // Its own output is not Vault's: nothing is moved twice.
      expect(await move(stdout)).to.include({ code: 1, stdout: "" });
    });
  });
});
