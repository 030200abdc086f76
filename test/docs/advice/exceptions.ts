/**
 * Words that look like wrong advice, by file. An entry that excuses nothing fails the test. Another program's options
 * need none if its name stands in the same backticks.
 */
export const EXCEPTIONS: Readonly<Record<string, string>> = {
  // Options of the ledger's nodes.
  "docs/operate/chains.md": "--bonsai-historical-block-limit --rpc-max-logs-range --rpc-gas-cap --full",
  "docs/options/consortium.md": "--rpc-http-enabled --discovery-enabled --permissions-nodes-config-file-enabled",
  "src/chain/geth/geth-program.ts": "--version --dev",
  "src/chain/node/comet.ts": "--home",
  "src/ledger/node-check.ts": "--bonsai-historical-block-limit",
  "src/operator/mesh/deployment-cost.ts": "--rpc-gas-cap",

  // Options of npm and Hardhat.
  "docs/begin/install.md": "--no",
  "docs/design/figures.md": "--ignore-scripts --omit",
  "docs/internals/contracts.md": "--hostname",
  "docs/operate/explorer.md": "--libraries-path",
  "docs/operate/one-machine.md": "--deployment-id",
  "scripts/deploy-with-ignition.ts": "--network",
  "scripts/deploy.ts": "--network",
  "src/base/runtime/installation.ts": "--global --prefix --allow-scripts --ignore-scripts",

  // Options and a variable of swarmkeep-lite, and options of mosquitto_pub.
  "docs/devices/small-devices.md": "--key-group --max-list --proxy --verbose --insecure SWARMKEEP_NEW_REVOCATIONS",
  "docs/devices/networks.md": "--proxy",

  // Options of other tools.
  "deploy/Containerfile": "--publish --network",
  "deploy/systemd/swarmkeep-as": "--pty --now --inspect-publish-uid",
  "src/base/statements/service-commands.ts": "--now",
  "docs/other-software/acme.md": "--reuse-key --eab --kid --hmac",
  "docs/other-software/interoperability.md": "--verify --estca --est",
  "examples/coap/measure.c": "--wrap",
  "src/base/runtime/memory.ts": "--semi-space-growth-factor --heap-growing-percent --expose-gc --no-expose-gc",
  "src/local/start-tuning.ts":
    "--min-semi-space-size --invocation-count-for-maglev --invocation-count-for-turbofan --heap-growing-percent",
  "src/cli/age-program.ts": "--age-plugin",
  "src/cli/help/completion.ts": "--flag",
  "src/custody/age/plugin-channel.ts": "--decrypt",
  "src/demo/software-tpm.ts": "--platform-manufacturer --platform-version --platform-model",
  "src/local/local-acme.ts": "--eab-kid --eab-hmac-key",

  // Signed bytes and code that begin like a command.
  "docs/protocol/ledger.md": "of",
  "src/chain/roster.ts": "replacement",

  // Options and commands that were removed.
  "docs/upgrades/checklist.md":
    "--seal-all --spare-out --require-origin --accept-forged --refuse-ended agent serve enrol object --expires-in --expires --valid --age --index tighten --tighten",
  "CHANGELOG.md": "tighten",

  // Options of a command that the text does not name.
  "docs/internals/common-changes.md": "--collect",
  "src/commands/invitations/join-as-registrar.ts": "--chain-endpoint --chain-listen",
  "src/operator/mesh/founding-steps.ts": "--member",
  "src/registrar/replacement/checks.ts": "--rebase",
};
