/** The output of `swarmkeep up` once its mesh is running. */
import { fileURLToPath } from "node:url";

import { fromHex0x } from "../base/encoding/hex.js";
import { memberName, meshLabel } from "../base/encoding/x509/x509-names.js";
import { PACKAGE_FOLDER } from "../base/runtime/package-folder.js";
import { shellWord } from "../base/statements/shell.js";
import { spareFingerprintOf } from "../commands/mesh/spare-key.js";
import type { CommandContext } from "../terminal/command.js";
import { LOCAL_CONTEXT } from "../terminal/contexts.js";
import type { LocalAcme } from "./local-acme.js";
import type { FirstKey } from "./local-custody.js";
import { publicFolder } from "./local-issuer.js";
import type { LocalMesh } from "./local-mesh.js";
import { programWords } from "./program-words.js";

const TUTORIAL = fileURLToPath(new URL("docs/begin/tutorial.md", PACKAGE_FOLDER));

interface ChainReport {
  readonly fields: { readonly rpc: string | undefined; readonly chainId: bigint; readonly anchor: string };
  readonly lines: readonly string[];
}

/** Returns what an application on the chain needs. After a move, the mesh file still names the first anchor. */
export function chainReport({ mesh: { rpc, chainId }, ledger }: LocalMesh): ChainReport {
  const { anchor } = ledger.addresses;
  return {
    fields: { rpc: rpc[0], chainId, anchor },
    lines: [`chain        ${rpc[0]}, JSON-RPC with chain id ${chainId}`, `anchor       ${anchor} (for your contracts)`],
  };
}

export async function reportReady(
  context: CommandContext,
  local: LocalMesh,
  next: readonly string[],
  custody: FirstKey,
  acme: LocalAcme | undefined,
  contextName: string | undefined,
): Promise<void> {
  const { workspace, mesh, running } = local;
  const chain = chainReport(local);
  const hasSpare = (await spareFingerprintOf(workspace.folder.file("operator"))) !== undefined;
  const meshFile = workspace.folder.file("operator", "mesh.json");
  const explorer = running.explorer?.url;
  const inventory = String(running.explorer?.ready["inventoryUrl"]);
  const validators = running.validators.map(({ ready }) => String(ready["listening"]));
  const est = running.validators.map(({ ready }) => String(ready["est"]));
  const estP256 = running.validators.map(({ ready }) => String(ready["estP256"]));
  // Report DNS names too, for TLS libraries that cannot verify IP addresses.
  const estP256Names = running.validators.map(({ ready }) =>
    memberName(meshLabel(mesh.meshId), fromHex0x(String(ready["account"]))),
  );
  context.print(
    {
      ready: true,
      ...chain.fields,
      explorer,
      inventory,
      meshFile,
      roots: publicFolder(workspace),
      passphraseFile: workspace.passphraseFile,
      validators,
      est,
      estP256,
      estP256Names,
      context: contextName,
      next,
      custody: { ...custody },
      acme: acme && { ...acme },
    },
    [
      "",
      `explorer     ${explorer}`,
      `inventory    ${inventory} (keep this address private)`,
      ...chain.lines,
      `mesh file    ${meshFile}`,
      `roots        ${publicFolder(workspace)}: root.pem, p256-root.pem (experimental) and their CRLs`,
      ...(hasSpare
        ? []
        : ["             only a spare key can replace a lost root key: see `swarmkeep mesh root spare --help`"]),
      `validators   ${validators.join(", ")}`,
      `EST          ${est.join(", ")}`,
      `EST, P-256   ${estP256.join(", ")} (experimental); the first has the name ${estP256Names[0]}`,
      "",
      ...(acme === undefined ? [] : acmeLines(acme)),
      "The mesh runs until Ctrl-C. The following commands are for another terminal.",
      "",
      ...(contextName === undefined ? [] : contextLines(contextName)),
      "A first key in custody:",
      "",
      `  ${keySteps(custody, contextName).join(" &&\n    ")}`,
      "",
      // Keep terminal output to one screen. Scripts and logs get all steps with full paths.
      ...(process.stdout.isTTY && contextName !== undefined
        ? [`The tutorial:     ${TUTORIAL}`]
        : [
            "Add real devices with `fleet add`, as in the tutorial. For a trial, the registrar can generate a device's key:",
            "",
            ...next.map((line) => `  ${line}`),
          ]),
    ].join("\n"),
  );
}

function contextLines(name: string): string[] {
  const chosen = `--context ${name}`;
  return [
    `A first device:   ${programWords()} device new lamp${name === LOCAL_CONTEXT ? "" : ` ${chosen}`}`,
    `Other commands:   ${programWords()} mesh status ${chosen}`,
    "",
  ];
}

/**
 * Returns the commands that create a first custody key. They select the client by context if there is one, because
 * exporting SWARMKEEP_DATA would override SWARMKEEP_CONTEXT in that shell.
 */
function keySteps({ next, candidatesFile }: FirstKey, contextName: string | undefined): readonly string[] {
  if (contextName === undefined) return next;
  return [
    `export SWARMKEEP_CONTEXT=${contextName} SWARMKEEP_CANDIDATES=${shellWord(candidatesFile)}`,
    ...next.slice(1),
  ];
}

function acmeLines({ directory, root, p256Directory, p256Root, keyId, hmacKey, names, next }: LocalAcme): string[] {
  return [
    `ACME         ${p256Directory} under ${p256Root} (experimental; for browsers)`,
    `             ${directory} under ${root}`,
    `names        below ${names.join(", ")}`,
    `key id       ${keyId}`,
    `HMAC key     ${hmacKey}`,
    "",
    "A first certificate, as a user who can open port 80; then a credential for another server:",
    "",
    ...next.map((line) => `  ${line}`),
    "",
  ];
}
