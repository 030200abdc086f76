/** Errors of work that has to fail. */
import { expect } from "chai";
import type { Interface } from "ethers";

import { SwarmkeepError } from "../src/base/statements/errors.js";

/** Returns the error with which `work` fails. */
export async function errorOf(work: Promise<unknown>): Promise<SwarmkeepError & { readonly retryAfter?: number }> {
  return work.then(
    () => {
      throw new Error("it was not refused");
    },
    (error: unknown) => error as SwarmkeepError,
  );
}

/** Returns the code of the error with which `work` fails, or `done`. Returns the text of an error without a code. */
export async function codeOf(work: Promise<unknown> | (() => unknown)): Promise<string> {
  try {
    await (typeof work === "function" ? work() : work);
    return "done";
  } catch (error) {
    return codeIn(error);
  }
}

/** Like `codeOf`, for work that is done when it returns. */
export function codeOfCall(work: () => unknown): string {
  try {
    work();
    return "done";
  } catch (error) {
    return codeIn(error);
  }
}

function codeIn(error: unknown): string {
  const { code } = error as { readonly code?: unknown };
  if (typeof code !== "string") return String(error);
  if (error instanceof SwarmkeepError) {
    expect(error.message, code).to.have.length.greaterThan(10);
    expect(error.advice, error.message).to.have.length.greaterThan(5);
  }
  return code;
}

/** Returns whether `work` throws no error. */
export function succeeds(work: () => unknown): boolean {
  try {
    work();
    return true;
  } catch {
    return false;
  }
}

/** Returns the name of the contract's error with which a call failed. Its message has that only after a compilation. */
export function revertName(contract: Interface, error: unknown): string | undefined {
  const { data } = error as { readonly data?: unknown };
  return typeof data === "string" && data.length >= 10 ? contract.parseError(data)?.name : undefined;
}
