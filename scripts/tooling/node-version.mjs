// Exits with one sentence if Node is older than `engines` allows. The tools' own messages are longer and appear later.
// Older versions of Node have to be able to parse this file.
import { readFileSync } from "node:fs";

const { engines } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));
const oldest = Number.parseInt(engines.node.replace(">=", ""), 10);

if (Number.parseInt(process.versions.node, 10) < oldest) {
  process.stderr.write(
    `error: Swarmkeep is built with Node ${oldest} or newer, but this is ${process.versions.node}: ` +
      "install a newer version from nodejs.org, and run `npm ci` again\n",
  );
  process.exit(3);
}
