// Reports immediately, in one sentence, that the tools need a newer Node. Their own messages are longer and appear
// later.
import { TOOLS_NODE, runsTools } from "./tools-node.mjs";

if (!runsTools(process.versions.node)) {
  process.stderr.write(
    `error: Swarmkeep is built with ${TOOLS_NODE}, and this is ${process.versions.node}: ` +
      "on Linux x64 run `npm ci`, which installs one; elsewhere install it from nodejs.org\n",
  );
  process.exitCode = 3;
}
