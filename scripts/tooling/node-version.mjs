// Reports immediately, in one sentence, that the tools need a newer Node. Their own messages are longer and appear
// later.
const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
if (major < 22 || (major === 22 && minor < 13)) {
  process.stderr.write(
    `error: Swarmkeep is built with Node 22.13 or newer, and this is ${process.versions.node}: ` +
      "on Linux x64 run `npm ci`, which installs one; elsewhere install it from nodejs.org\n",
  );
  process.exitCode = 3;
}
