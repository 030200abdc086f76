/** The installed geth, and the genesis of a local chain for it. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

import { HDNodeWallet, toQuantity } from "ethers";

import * as v from "../../base/encoding/schema.js";
import { LOCAL_CHAIN_ID, LOCAL_MNEMONIC } from "../../ledger/local-node.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

export const GETH = "geth";
/**
 * The geth version that the tests run. The Osaka fork needs only 1.16.7, but the method `testing_buildBlockV1` was
 * added later, hence `OLDEST_MINOR`.
 */
const TESTED = "1.17.12";
const OLDEST_MINOR = 17;
const FUNDS = 10n ** 27n;
/** As many as Hardhat's node funds. */
const FUNDED_ACCOUNTS = 20;
/** As on Ethereum, and geth's default target. */
const GAS_LIMIT = 60_000_000;
const BLOCK_FORKS = "homestead eip150 eip155 eip158 byzantium constantinople petersburg istanbul berlin london";
const TIME_FORKS = "shanghai cancun prague osaka";

/** The options that a consortium's geth and that of `up` share. */
export const GETH_OPTIONS = [
  "--cache=128",
  // Without a write buffer, a crash loses the state of 128 blocks, instead of all since the buffer was last full.
  "--cache.gc=0",
  // Keep the indexes for ever. Dealings and the explorer's pages are found by transaction hash, and by default geth
  // drops old hashes from its index, after 27 days at one block per second.
  "--history.transactions=0",
  "--history.logs=0",
  // By default geth refuses a transaction that offers over 1 ether in all, which a large revocation does in a flood.
  // Senders have limits of their own.
  "--rpc.txfeecap=0",
];

/**
 * Returns the environment without `GETH_` variables. geth reads options from them, so a variable that was set for
 * another node would change this one.
 */
export function gethEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("GETH_")));
}

/** Returns the installed version. @throws SwarmkeepError `geth-missing` if there is none on the PATH, or it is too old */
export async function expectGeth(): Promise<string> {
  const [, version = "of an unknown version", major, minor] = /((\d+)\.(\d+)\.\d+)/.exec(await ask("--version")) ?? [];
  if (Number(major) > 1 || Number(minor) >= OLDEST_MINOR) return version;
  throw missing(`the installed geth is ${version}, and 1.${OLDEST_MINOR} or later is needed`);
}

const GENESIS = v.object({
  alloc: v.record(v.looseObject({ code: v.optional(v.string()) })),
  config: v.object({ blobSchedule: v.anyObject }),
});

/** Returns the rules of Osaka, whatever later forks geth knows, and the system contracts of geth's development chain. */
export async function osakaRules(chainId: number): Promise<{ config: object; contracts: Record<string, object> }> {
  const { alloc, config } = v.readJson(GENESIS, await ask("--dev", "dumpgenesis"), v.unexpected("geth's genesis"));
  const { cancun, prague } = config.blobSchedule;
  return {
    config: {
      chainId,
      ...Object.fromEntries(BLOCK_FORKS.split(" ").map((fork) => [`${fork}Block`, 0])),
      ...Object.fromEntries(TIME_FORKS.split(" ").map((fork) => [`${fork}Time`, 0])),
      terminalTotalDifficulty: 0,
      blobSchedule: { cancun, prague, osaka: prague },
    },
    contracts: Object.fromEntries(Object.entries(alloc).filter(([, { code }]) => code !== undefined)),
  };
}

/** Returns a genesis with funds for the development accounts of Hardhat and anvil. */
export async function localGenesis(): Promise<string> {
  const { config, contracts } = await osakaRules(Number(LOCAL_CHAIN_ID));
  const parent = HDNodeWallet.fromPhrase(LOCAL_MNEMONIC, "", "m/44'/60'/0'/0");
  const accounts = Array.from({ length: FUNDED_ACCOUNTS }, (_, index) => parent.deriveChild(index).address);
  return JSON.stringify({
    config,
    difficulty: "0x0",
    gasLimit: toQuantity(GAS_LIMIT),
    timestamp: toQuantity(Math.floor(Date.now() / 1000) - 1),
    alloc: {
      ...contracts,
      ...Object.fromEntries(accounts.map((account) => [account, { balance: toQuantity(FUNDS) }])),
    },
  });
}

async function ask(...words: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)(GETH, words, { env: gethEnvironment(), timeout: 120_000 })).stdout;
  } catch (cause) {
    const isAbsent = (cause as NodeJS.ErrnoException).code === "ENOENT";
    throw missing(isAbsent ? "geth is not on the PATH" : `\`geth ${words.join(" ")}\` failed`, cause);
  }
}

function missing(problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(problem, {
    kind: "environment",
    code: "geth-missing",
    advice: `Install the Debian package swarmkeep-engines. Or install geth with \`go install github.com/ethereum/go-ethereum/cmd/geth@v${TESTED}\`, or from https://geth.ethereum.org/downloads. A new mesh of \`up\` without --node needs none.`,
    cause,
  });
}
