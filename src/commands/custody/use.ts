/** `keys sign | verify | encrypt | decrypt`: the use of keys in custody. */
import { existsSync } from "node:fs";

import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { derSignature, rawSignature } from "../../base/encoding/ecdsa-signature.js";
import { expectKind, isEcdsa } from "../../custody/core/plan.js";
import { MAXIMUM_MESSAGE_BYTES } from "../../custody/core/requests.js";
import { MAXIMUM_ENCRYPTED_BYTES, MAXIMUM_FILE_BYTES, decryptFile, encryptFile } from "../../custody/age/age-files.js";
import { usableRecord } from "../../custody/client/custody-keys.js";
import { recipientRecord } from "../../custody/client/restoring/learning.js";
import { isSignature, signMessage } from "../../custody/client/signatures.js";
import { PUBLIC_FILE, readLimited } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { action, parseHex, readInput } from "../../terminal/command.js";
import { usingKey } from "./access.js";

/** Hexadecimal text takes precedence over a file of that name. @throws SwarmkeepError `bad-hex` */
async function readSignature(text: string): Promise<Uint8Array> {
  try {
    return parseHex(text, "the signature, unless it names a file,");
  } catch (error) {
    if (!existsSync(text)) throw error;
    return readLimited(text);
  }
}

export function registerUse(group: Command): void {
  group
    .command("sign")
    .description(
      "sign a file with Ed25519 (RFC 8032), BLS, or ECDSA with SHA-256 (in DER); prints the signature in hexadecimal",
    )
    .argument("<name>")
    .argument("<file>", `at most ${MAXIMUM_MESSAGE_BYTES} bytes; - for standard input`)
    .option("--out <file>", "also write the signature's bytes: 64, 96 with BLS, or DER with ECDSA")
    .action(
      action<{ readonly out?: string }>(async (context, options, name = "", file = "") => {
        const message = await readInput(file, MAXIMUM_MESSAGE_BYTES);
        await usingKey(context, name, async ({ folder, custodians }) => {
          const record = await usableRecord(folder, name);
          const signed = await signMessage(custodians, record, message);
          const signature = isEcdsa(record.plan.kind) ? derSignature(signed) : signed;
          if (options.out !== undefined) await writeOutput(options.out, signature, PUBLIC_FILE);
          context.print({ signature: toHex0x(signature) }, toHex0x(signature));
        });
      }),
    );

  group
    .command("verify")
    .description("verify a signature of `keys sign`, offline")
    .argument("<name>")
    .argument("<file>", "the signed file; - for standard input")
    .argument("<signature>", "in hexadecimal, or the file of `keys sign --out`; of ECDSA in DER, or r and s")
    .action(
      action(async (context, _options, name = "", file = "", text = "") => {
        const signature = await readSignature(text);
        const message = await readInput(file, MAXIMUM_MESSAGE_BYTES);
        await usingKey(context, name, async ({ folder }) => {
          const record = await usableRecord(folder, name);
          const forms = isEcdsa(record.plan.kind) ? [signature, rawSignature(signature)] : [signature];
          if (!forms.some((form) => form !== undefined && isSignature(record, message, form))) {
            throw new SwarmkeepError(`the signature does not match this file and the key ${name}`, {
              kind: "refused",
              code: "wrong-signature",
              advice: "Compare the file and the signature with what the signer sent.",
            });
          }
          context.print({ valid: true }, "valid");
        });
      }),
    );

  group
    .command("encrypt")
    .description("encrypt a file for an X25519 key, in the format of age, unless the key is being deleted")
    .argument("<name>")
    .argument("<file>", "- for standard input")
    .requiredOption("--out <file>", "the encrypted file")
    .action(
      action<{ readonly out: string }>(async (context, options, name = "", file = "") => {
        const content = await readInput(file, MAXIMUM_FILE_BYTES);
        await usingKey(context, name, async (access) => {
          const record = await recipientRecord(access, name);
          expectKind(record.plan, "x25519");
          await writeOutput(options.out, await encryptFile(record, content), PUBLIC_FILE);
          context.print({ name, file: options.out });
        });
      }),
    );

  group
    .command("decrypt")
    .description("decrypt a file that age or `keys encrypt` has encrypted for an X25519 key")
    .argument("<name>")
    .argument("<file>", "- for standard input")
    .requiredOption("--out <file>", "the decrypted file, which only its owner can read")
    .action(
      action<{ readonly out: string }>(async (context, options, name = "", file = "") => {
        const content = await readInput(file, MAXIMUM_ENCRYPTED_BYTES);
        await usingKey(context, name, async (access) => {
          const decrypted = await decryptFile(access, await usableRecord(access.folder, name), content);
          await writeOutput(options.out, decrypted);
          context.print({ name, file: options.out });
        });
      }),
    );
}
