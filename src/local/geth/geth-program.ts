/** The installed geth, and the genesis of a local chain for it. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

import { HDNodeWallet, toQuantity } from "ethers";

import { LOCAL_CHAIN_ID, LOCAL_MNEMONIC } from "../../base/ledger/local-node.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

export const GETH = "geth";
/** The version that the tests run. Osaka needs 1.16.7, and `testing_buildBlockV1` is younger. */
const TESTED = "1.17.10";
const OLDEST_MINOR = 17;
const FUNDS = 10n ** 27n;
/** As on Ethereum, and geth's default target. */
const GAS_LIMIT = 60_000_000;
const BLOCK_FORKS = "homestead eip150 eip155 eip158 byzantium constantinople petersburg istanbul berlin london";
const TIME_FORKS = "shanghai cancun prague osaka";

/** geth takes each of its options from a variable too, so one that is set for another node would change this one. */
export function gethEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("GETH_")));
}

/** @throws SwarmkeepError `geth-missing` if there is none on the PATH, or it is too old */
export async function expectGeth(): Promise<void> {
  const [, version = "of an unknown version", major, minor] = /((\d+)\.(\d+)\.\d+)/.exec(await ask("--version")) ?? [];
  if (Number(major) > 1 || Number(minor) >= OLDEST_MINOR) return;
  throw missing(`the installed geth is ${version}, and 1.${OLDEST_MINOR} or later is needed`);
}

/**
 * Returns a genesis with the rules of Osaka, whatever later forks geth knows, and funds for the account that anvil funds
 * first. The system contracts are those of geth's development chain.
 */
export async function localGenesis(): Promise<string> {
  const { alloc, config } = JSON.parse(await ask("--dev", "dumpgenesis")) as {
    readonly alloc: Readonly<Record<string, { readonly code?: string }>>;
    readonly config: { readonly blobSchedule: Readonly<Record<string, unknown>> };
  };
  const { cancun, prague } = config.blobSchedule;
  return JSON.stringify({
    config: {
      chainId: Number(LOCAL_CHAIN_ID),
      ...Object.fromEntries(BLOCK_FORKS.split(" ").map((fork) => [`${fork}Block`, 0])),
      ...Object.fromEntries(TIME_FORKS.split(" ").map((fork) => [`${fork}Time`, 0])),
      terminalTotalDifficulty: 0,
      blobSchedule: { cancun, prague, osaka: prague },
    },
    difficulty: "0x0",
    gasLimit: toQuantity(GAS_LIMIT),
    timestamp: toQuantity(Math.floor(Date.now() / 1000) - 1),
    alloc: {
      ...Object.fromEntries(Object.entries(alloc).filter(([, { code }]) => code !== undefined)),
      [HDNodeWallet.fromPhrase(LOCAL_MNEMONIC).address]: { balance: toQuantity(FUNDS) },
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
    advice: `Install geth (tested: ${TESTED}) from https://geth.ethereum.org/downloads. A new mesh without --node needs none.`,
    cause,
  });
}
