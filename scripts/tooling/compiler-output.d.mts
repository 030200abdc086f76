import type { CompilerInput, CompilerOutput } from "hardhat/types/solidity";

export function committedOutput(version: string, input: CompilerInput, roots: string[]): CompilerOutput | undefined;
