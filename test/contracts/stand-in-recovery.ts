/** Lets a `CeremonyStandIn` answer for the `Generations` and `Recovery` that it lacks, and that a move calls. */
import { dataSlice, id } from "ethers";

import type { Connection } from "./mesh.js";

const selectorOf = (name: string): string => id(name).slice(2, 10);
/** With the call's selector and a flag on the stack, sets the flag if the call is `name`: DUP2 PUSH4 EQ OR. */
const orIs = (name: string): string => `8163${selectorOf(name)}1417`;
/** PUSH1 with the position that follows `code` and `skipped` further bytes, and JUMPI. */
const jumpPast = (code: string, skipped: number): string =>
  `${code}60${(code.length / 2 + 3 + skipped).toString(16).padStart(2, "0")}57`;

/** Puts a proxy in front of a stand-in, which reports that no theft was declared. Leaves a real ceremony as it is. */
export async function addRecovery({ ethers, networkHelpers }: Connection, ceremony: string): Promise<void> {
  const code = await ethers.provider.getCode(ceremony);
  if (code === "0x" || code.includes(selectorOf("generations()"))) return;
  const copy = dataSlice(id(ceremony), 12);
  // The answer is the proxy's own address for the two contracts, and otherwise zero.
  const answer = `5f3560e01c5f${orIs("generations()")}${orIs("recovery()")}8030025f52`;
  const isOther = `${answer}${orIs("suspectFrom()")}${orIs("suspectUntil()")}${orIs("adoptTheft(uint48,uint48)")}15`;
  // RETURN the answer, or DELEGATECALL the copy and pass its result on.
  const delegated = `${jumpPast(isOther, 4)}60205ff35b365f5f375f5f365f73${copy.slice(2)}5af43d5f5f3e`;
  await networkHelpers.setCode(copy, code);
  await networkHelpers.setCode(ceremony, `0x${jumpPast(delegated, 3)}3d5ffd5b3d5ff3`);
}
