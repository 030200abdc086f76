/** `keys derive | hmac`: keys and authentication codes from keys of the kind `prf`. */
import { randomBytes, timingSafeEqual } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { DERIVED_BYTES, authenticationCode, deriveKey } from "../../custody/core/derivation.js";
import { MAXIMUM_FILE_BYTES } from "../../custody/age/age-files.js";
import { usableRecord } from "../../custody/client/custody-keys.js";
import { writeKeyOutput } from "../../base/runtime/output.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { action, parseHex, readInput } from "../../terminal/command.js";
import { usingKey } from "./access.js";

interface DeriveOptions {
  readonly bytes: string;
  readonly out?: string;
}

export function registerDerive(group: Command): void {
  const { minimum, standard, maximum } = DERIVED_BYTES;
  group
    .command("derive")
    .description("derive a secret key from a context; the same context always gives the same key")
    .argument("<name>", "a key of the kind prf")
    .argument("[context]", "any text, such as a tenant's name; without one, a new key is made and its context printed")
    .option("--bytes <number>", `length of the derived key, ${minimum} to ${maximum}`, `${standard}`)
    .option("--out <file>", "write the derived key to a file that only its owner can read, and do not print it")
    .action(
      action<DeriveOptions>(async (context, options, name = "", given?: string) => {
        const length = parseCount(options.bytes, "--bytes", maximum, minimum);
        const from = given ?? bytesToHex(randomBytes(16));
        await usingKey(context, name, async ({ folder, custodians }) => {
          const record = await usableRecord(folder, name);
          const key = await deriveKey(
            (input) => custodians.evaluate(record, input),
            new TextEncoder().encode(from),
            length,
          );
          if (options.out !== undefined) {
            await writeKeyOutput(options.out, key);
            context.print({ name, context: from, file: options.out });
          } else if (given === undefined) {
            context.print({ name, context: from, key: toHex0x(key) });
          } else {
            context.print({ name, context: from, key: toHex0x(key) }, toHex0x(key));
          }
        });
      }),
    );

  group
    .command("hmac")
    .description("compute a file's message authentication code, or check one")
    .argument("<name>", "a key of the kind prf")
    .argument("<file>", "- for standard input")
    .argument("[code]", "code to check, in hexadecimal")
    .action(
      action(async (context, _options, name = "", file = "", text?: string) => {
        const expected = text === undefined ? undefined : parseHex(text, "the code", standard);
        const message = await readInput(file, MAXIMUM_FILE_BYTES);
        await usingKey(context, name, async ({ folder, custodians }) => {
          const record = await usableRecord(folder, name);
          const code = await authenticationCode((input) => custodians.evaluate(record, input), message);
          if (expected === undefined) return context.print({ code: toHex0x(code) }, toHex0x(code));
          if (!timingSafeEqual(code, expected)) {
            throw new SwarmkeepError(`the code does not match this file and the key ${name}`, {
              kind: "refused",
              code: "wrong-code",
              advice: "Compare the file and the authentication code with what the sender sent.",
            });
          }
          context.print({ valid: true }, "valid");
        });
      }),
    );
}
