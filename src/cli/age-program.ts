/**
 * The program `age-plugin-swarmkeep`, which age starts for files of X25519 keys in custody. Its data folder is that of
 * `swarmkeep keys`; if the environment has no passphrase, age asks for it.
 */
import { KEYS_ROLE } from "../custody/client/key-folder.js";
import { unwrapForAge, wrapForAge } from "../custody/age/age-plugin.js";
import { SwarmkeepError, exitCode } from "../base/runtime/errors.js";
import { asSwarmkeepError, contextOf, renderError } from "../terminal/command.js";
import { chosenContext } from "../commands/use-context.js";
import { openAccess } from "../custody/client/access.js";

const MACHINE = "--age-plugin=";

async function main(): Promise<void> {
  const machine = process.argv.find((word) => word.startsWith(MACHINE))?.slice(MACHINE.length);
  const serve = machine === "identity-v1" ? unwrapForAge : machine === "recipient-v1" ? wrapForAge : undefined;
  if (serve === undefined) {
    throw new SwarmkeepError("age-plugin-swarmkeep is started by age, for identity-v1 or recipient-v1", {
      kind: "usage",
      code: "age-machine",
      advice: "Encrypt with `age -r age1...`, which needs no plugin, and decrypt with `age -d -j swarmkeep`.",
    });
  }
  const context = contextOf({ named: await chosenContext({}) });
  await serve({
    input: process.stdin,
    write: (text) => void process.stdout.write(text),
    async open(askSecret) {
      const path = context.dataFolder(KEYS_ROLE);
      const passphrase = await context.passphrase(path).catch(async (error: unknown) => {
        if (!(error instanceof SwarmkeepError) || error.code !== "passphrase-missing") throw error;
        const answer = await askSecret(`Passphrase of ${path}`);
        if (answer === undefined) throw error;
        return answer;
      });
      return openAccess(path, passphrase);
    },
  });
}

try {
  await main();
} catch (error) {
  const failure = asSwarmkeepError(error);
  process.stderr.write(renderError(failure, false));
  process.exitCode = exitCode(failure);
}
// Close standard input so that the process can exit; age keeps it open until it has read all output.
process.stdin.destroy();
