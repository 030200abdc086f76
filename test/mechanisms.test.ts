/** Each small mechanism exists once: the table in src/base/README.md. These patterns find the usual ways to write a second one. */
import { readFileSync, readdirSync } from "node:fs";
import { sep } from "node:path";

import { expect } from "chai";

interface Rule {
  readonly name: string;
  readonly use: string;
  readonly pattern: RegExp;
  /** Code that the pattern has to find. */
  readonly examples: readonly string[];
  /** The only files with the pattern, and the reason for each. */
  readonly allowed: Readonly<Record<string, string>>;
}

const FLAT = "keeps or converts very many values; strings of Buffer are flat, those of a loop in JavaScript are not";
const OWN_PEM = "reads PEM that Swarmkeep has written";

const RULES: readonly Rule[] = [
  {
    name: "HTTP server",
    use: "plainServer or tlsServer",
    pattern: /import \{[^}]*\bcreate(Secure)?Server\b[^}]*\} from "node:http[s2]?"/,
    examples: ['import { type Server, createServer } from "node:https";'],
    allowed: { "base/net/http-listener.ts": "the mechanism" },
  },
  {
    name: "HTTP request",
    use: "httpRequest",
    pattern: /import \{[^}]*\b(request|get)\b[^}]*\} from "node:https?"|(?<![.#\w])fetch\((url|`|")/,
    examples: ['import { Agent, request } from "node:http";', "await fetch(url)"],
    allowed: {
      "base/net/http-request.ts": "the mechanism",
      "base/net/connection.ts": "sends on one verified socket, and reports whether an answer had begun",
      "base/net/tunnel.ts": "CONNECT returns a socket instead of an answer",
      "explorer/web/data.ts": "runs in a browser",
      "explorer/web/judge-evidence.ts": "runs in a browser",
      "explorer/views/api/page.tsx": "runs in a browser",
    },
  },
  {
    name: "retry loop",
    use: "retry",
    pattern: /for \([^;\n]*; ?;[^\n]*\{\s+try \{\s+return await /,
    examples: ["for (;;) {\n try {\n return await work();", "for (let i = 1; ; i++) {\n try {\n return await work();"],
    allowed: { "base/runtime/retry.ts": "the mechanism" },
  },
  {
    name: "count of equal answers",
    use: "agreedByMoreThan",
    pattern: /\.(find|filter)\(\s*\([^\n]*=> \w+\.filter\([^\n]*\)\.length > (\w+\.)*f\b/,
    examples: ["heard.find((one) => heard.filter((other) => other === one).length > f)"],
    allowed: {},
  },
  {
    name: "delay",
    use: "pause or Clock.sleep",
    pattern: /await new Promise\(\(resolve\) => setTimeout\(|\bsetTimeout\b[^}\n]*\} from "node:timers\/promises"/,
    examples: [
      "await new Promise((resolve) => setTimeout(resolve, 9));",
      'import { setTimeout } from "node:timers/promises";',
    ],
    allowed: {},
  },
  {
    name: "progress bar",
    use: "during",
    pattern: /\\r\\u001b\[|\.(clearLine|cursorTo)\(/,
    examples: [String.raw`stderr.write("\r\u001b[K")`],
    allowed: { "terminal/status-line.ts": "the mechanism" },
  },
  {
    name: "queue",
    use: "WorkQueue or KeyedQueues",
    pattern: /from "p-limit"|([\w.#]+) = \1\.then\(|const (\w+) = ([\w.#]+)\.then\([^]{0,1000}?\3 = \2\.catch\(/,
    examples: [
      "last = last.then(work);",
      "const turn = this.#last.then(work);\nthis.#last = turn.catch(() => undefined);",
    ],
    allowed: { "base/runtime/work-queue.ts": "the mechanism" },
  },
  {
    name: "cache",
    use: "BoundedMap",
    pattern: /\.(keys|values|entries)\(\)\.next\(\)|\[oldest\] = [\w.#]+\.keys\(\)|\.size >=? \w+\) [\w.#]+\.clear\(\)/,
    examples: ["map.delete(map.keys().next().value);", "if (known.size >= MAXIMUM) known.clear();"],
    allowed: {
      "base/collections/bounded-map.ts": "the mechanism",
    },
  },
  {
    name: "hexadecimal",
    use: "bytesToHex, hexToBytes or base/encoding/hex.ts",
    pattern: /toString\("hex"\)|, "hex"\)|\b(hexlify|getBytes)\b|0x\$\{bytesToHex\(/,
    examples: ['bytes.toString("hex")', 'Buffer.from(text, "hex")', "hexlify(bytes)"],
    allowed: {
      "base/encoding/hex.ts": "the mechanism",
      "attestation/node/pending-records.ts": FLAT,
      "attestation/node/record-summary.ts": FLAT,
      "ca/record/entries.ts": FLAT,
      "explorer/abi.ts": FLAT,
      "shards/store/pack-store.ts": FLAT,
    },
  },
  {
    name: "reader of certificate files",
    use: "base/encoding/files/certificate-file.ts",
    pattern: /\bparse(Single)?Pem\(|BEGIN (CERTIFICATE|X509 CRL|PKCS7)|new X509Certificate\((await )?read/,
    examples: [
      "parsePem(text)",
      'text.split("-----BEGIN CERTIFICATE-----")',
      "new X509Certificate(readFileSync(path))",
    ],
    allowed: {
      "base/encoding/files/certificate-file.ts": "the mechanism",
      "base/encoding/pem.ts": "the mechanism's decoder of PEM",
      "fleet/inventory/pem-rows.ts": "passes a list of any size to the mechanism, block by block",
      "attestation/evidence/dcap-quote.ts": "a field of a quote, which has one encoding",
      "commands/device/certificates.ts": "a certificate request",
      "commands/device/init.ts": "a private key",
      "shards/keys/owner-public-key.ts": "a public key",
      "demo/software-tpm.ts": "the output of a program that it runs",
      "base/runtime/mesh-file.ts": OWN_PEM,
      "commands/doctor/role-checks.ts": OWN_PEM,
      "custody/client/client-settings.ts": OWN_PEM,
      "device/certificates/device-twins.ts": OWN_PEM,
      "device/certificates/x509-files.ts": OWN_PEM,
      "device/run-once.ts": OWN_PEM,
      "device/tls/client-checks.ts": OWN_PEM,
      "device/tls/file-validity.ts": OWN_PEM,
      "device/tls/tls-list.ts": OWN_PEM,
      "device/tls/tls-material.ts": OWN_PEM,
      "device/tls/tls-pkcs12.ts": OWN_PEM,
      "device/tls/tls.ts": OWN_PEM,
      "operator/mesh/own-certificates.ts": OWN_PEM,
      "operator/mesh/root-ca.ts": OWN_PEM,
    },
  },
  {
    name: "reader of JSON",
    use: "readJson, tryJson or readEdited with a schema",
    pattern: /\bJSON\.parse\b|\.json\(\)/,
    examples: ["JSON.parse(text) as State", "await response.json()"],
    allowed: {
      "base/encoding/schema.ts": "the mechanism",
      "base/statements/json.ts": "decodes the escapes of one string",
      "explorer/views/contracts/types.ts": "checks the syntax of a form's field in a browser",
      "explorer/views/api/page.tsx": "shows any answer as text",
      "explorer/web/data.ts": "the page and its server are one build, and share their types",
    },
  },
  {
    name: "way to give an answer a type",
    use: "readAnswer with a schema",
    pattern: /\.send\(.*\)\) as |\b(answer|fields|body)( \?\? \{\}\))? as (\{|Record<|unknown as \w+Settings)/,
    examples: ['(await endpoint.send("eth_accounts")) as string[]', "(answer ?? {}) as { id: number }"],
    allowed: { "explorer/web/data.ts": "the page and its server are one build, and share their types" },
  },
  {
    name: "import of the schema library",
    use: "base/encoding/schema.ts",
    pattern: /from "valibot"|\/valibot\.js"/,
    examples: ['import * as v from "valibot";'],
    allowed: {
      "base/encoding/valibot.ts": "the bundled entry; an installation lacks the package",
      "base/encoding/schema.ts": "the mechanism",
    },
  },
  {
    name: "check for a JSON object",
    use: "isJsonObject or a schema",
    pattern: /typeof (\w+) [!=]== "object" (&&|\|\|) \1 [!=]== null (&&|\|\|) !?Array\.isArray\(\1\)/,
    examples: ['typeof value === "object" && value !== null && !Array.isArray(value)'],
    allowed: { "base/statements/json.ts": "the mechanism" },
  },
];

/** Without documentation, whose examples are for users. */
const sources = readdirSync("src", { recursive: true, encoding: "utf8" })
  .filter((name) => /\.tsx?$/.test(name))
  .map((name) => ({
    path: name.split(sep).join("/"),
    code: readFileSync(`src/${name}`, "utf8").replace(/^ *\/\*\*[^]*?\*\//gm, ""),
  }));

describe("small mechanisms", () => {
  it("keeps the lenient reader of certificate files out of protocols, validators and devices", () => {
    const users = sources.filter(({ code }) => code.includes("encoding/files/")).map(({ path }) => path);
    expect(users.filter((path) => /^(device|est|acme|coap|daemon)\/|\/(core|node)\//.test(path))).to.deep.equal([]);
  });

  for (const { name, use, pattern, examples, allowed } of RULES) {
    it(`finds no duplicate of a shared mechanism: ${name}`, () => {
      for (const example of examples) expect(example).to.match(pattern);
      const found = sources.filter(({ code }) => pattern.test(code)).map(({ path }) => path);
      expect(found, `use ${use}`).to.have.members(Object.keys(allowed));
    });
  }
});
