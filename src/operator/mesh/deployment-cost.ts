/**
 * Estimates a deployment's gas by asking the chain, since forks may multiply the cost of code and storage (EIP-8037).
 */
import { p256 } from "@noble/curves/nist.js";
import { type ContractFactory, ZeroAddress, toBeHex } from "ethers";

import { CeremonyJudge__factory } from "../../../typechain-types/factories/CeremonyJudge__factory.js";
import { Ed25519__factory } from "../../../typechain-types/factories/Ed25519__factory.js";
import { FleetRegistry__factory } from "../../../typechain-types/factories/FleetRegistry__factory.js";
import { GroupKeys__factory } from "../../../typechain-types/factories/GroupKeys__factory.js";
import { KeyCeremony__factory } from "../../../typechain-types/factories/KeyCeremony__factory.js";
import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { KeyDirectory__factory } from "../../../typechain-types/factories/KeyDirectory__factory.js";
import { RevocationList__factory } from "../../../typechain-types/factories/RevocationList__factory.js";
import { Rotation__factory } from "../../../typechain-types/factories/Rotation__factory.js";
import { TrustAnchor__factory } from "../../../typechain-types/factories/TrustAnchor__factory.js";
import { ValidatorRegistry__factory } from "../../../typechain-types/factories/ValidatorRegistry__factory.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { LedgerError } from "../../ledger/errors.js";

/** Address for linked libraries, which no constructor calls. */
const LIBRARY = toBeHex(2, 20);
/**
 * Creation code of a stub that stands in for every contract passed to a constructor. The stub returns 32 zero bytes to
 * any call, like the anchor of a mesh that has never moved. Its runtime code is PUSH1 32, PUSH1 0, RETURN.
 */
const STAND_IN = "6460206000f36000526005601bf3";

/**
 * Upper bound on the genesis transaction's cost, in storage writes. With 8 members the bound is 60, and the cost 52.
 */
const GENESIS_WORDS = { fixed: 20, member: 5 };
/** Number of storage words written by the trial code with which the price of storage is estimated. */
const PROBE_WORDS = 10;

/** Returns initialisation code that writes 1 to the first `words` slots: PUSH1 1, PUSH1 slot, SSTORE for each. */
function writing(words: number): string {
  return `0x${Array.from({ length: words }, (_, slot) => `600160${slot.toString(16).padStart(2, "0")}55`).join("")}00`;
}

/**
 * Returns initialisation code that creates the stand-in, and then a contract whose constructor gets its address `count`
 * times: gas is estimated for a single transaction, before any other contract of the mesh exists.
 */
function creating(code: string, count: number): string {
  const size = (code.length - 2) / 2;
  const push3 = (value: number): string => `62${value.toString(16).padStart(6, "0")}`;
  // CREATE leaves the address on the stack, and MSTORE writes it after the code for each argument.
  const standIn = `6d${STAND_IN}600052600e60126000f0`;
  const words = Array.from({ length: count }, (_, i) => `80${push3(size + 32 * i)}52`).join("");
  const create = `${push3(size + 32 * count)}60006000f0`;
  const program = (length: number): string => {
    const copy = `${push3(size)}${push3(length)}600039`;
    // Revert if the inner creation fails, so that the node's estimate includes enough gas for it to succeed.
    return `0x${standIn}${copy}${words}${create}${push3(length - 2)}5760006000fd5b00`;
  };
  const length = (program(0).length - 2) / 2;
  return `${program(length)}${code.slice(2)}`;
}

/** Returns the creation code of standalone contracts (`alone`) and of those that take other addresses (`given`). */
async function creations(): Promise<{ readonly alone: readonly string[]; readonly given: readonly string[] }> {
  // The anchor accepts only points of P-256.
  const { x, y } = p256.Point.BASE.toAffine();
  const anchor = await new TrustAnchor__factory().getDeployTransaction(
    toBeHex(x, 32),
    toBeHex(y, 32),
    toBeHex(1, 32),
    ZeroAddress,
  );
  const judge = new CeremonyJudge__factory({ "project/contracts/libraries/Ed25519.sol:Ed25519": LIBRARY });
  const ceremony = new KeyCeremony__factory({
    "project/contracts/libraries/CeremonyJudge.sol:CeremonyJudge": LIBRARY,
  });
  const given: readonly ContractFactory[] = [
    new GroupKeys__factory(),
    new ValidatorRegistry__factory(),
    new FleetRegistry__factory(),
    new RevocationList__factory(),
    new Rotation__factory(),
    ceremony,
    new KeyDirectory__factory(),
    new AttestationLog__factory(),
  ];
  return {
    alone: [anchor.data, new Ed25519__factory().bytecode, judge.bytecode],
    given: given.map(({ bytecode, interface: { deploy } }) => creating(bytecode, deploy.inputs.length)),
  };
}

/**
 * Asks the node for the gas of all transactions that found a mesh. @throws LedgerError `unfit-node` if the node refuses
 * to estimate one of them, and connection errors
 */
export async function estimateDeployment(endpoint: Endpoint, from: string, members: number): Promise<bigint> {
  const estimate = async (data: string): Promise<bigint> =>
    BigInt(String(await endpoint.send("eth_estimateGas", [{ from, data }])));
  try {
    const { alone, given } = await creations();
    const contracts = await Promise.all([...alone, ...given].map(estimate));
    const probes = [writing(0), writing(PROBE_WORDS), creating("0x", 0)].map(estimate);
    const [none, some, standIn] = (await Promise.all(probes)) as [bigint, bigint, bigint];
    const perWord = (some - none) / BigInt(PROBE_WORDS);
    const genesis = BigInt(GENESIS_WORDS.fixed + members * GENESIS_WORDS.member) * perWord;
    const added = BigInt(given.length) * (standIn - none);
    return contracts.reduce((sum, gas) => sum + gas, genesis - added);
  } catch (cause) {
    if (!(cause instanceof LedgerError) || cause.code !== "rpc") throw cause;
    throw new LedgerError(
      "unfit-node",
      `the ledger endpoint ${endpoint.label} does not estimate the mesh's largest contracts: ${String(cause.details["message"])}`,
      { endpoint: endpoint.label, missing: "gas" },
      cause,
      "Raise the node's gas limit for estimates (geth, Erigon and reth: --rpc.gascap, Besu: --rpc-gas-cap, Nethermind: --JsonRpc.GasCap), or use a chain that permits transactions of this size.",
    );
  }
}
