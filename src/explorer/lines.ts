/** Events and transactions in lists. */
import type { ProjectActivity } from "./project/activity.js";
import type { Sentence } from "./sentence.js";

/** Transaction from which a fact was read. */
export interface Source {
  readonly hash: string;
  readonly block: number;
  readonly time: number;
}

export interface EventLine extends Source {
  readonly id: number;
  readonly place: number;
  readonly contract: string;
  readonly name: string;
  readonly words: Sentence;
}

export interface TransactionLine extends Source {
  readonly id: number;
  readonly sender: string;
  readonly recipient: string | null;
  readonly contract: string | null;
  readonly method: string | null;
  readonly value: string;
  readonly ok: boolean;
  readonly gasUsed: number;
  readonly gasPrice: string;
  readonly purpose: string;
  /** The transaction's action in words, to be displayed after the sender's address. */
  readonly words: Sentence;
}

/** The facts of a transaction that need no ABI of the mesh. */
export interface PlainTransaction extends Pick<TransactionLine, "hash" | "sender" | "value"> {
  /** Null if the transaction creates a contract. */
  readonly recipient: string | null;
  /** The four bytes that select the called function; null without a call. */
  readonly selector: string | null;
  /** Present if the artifacts of `--artifacts` explain a part of the transaction. */
  readonly project?: ProjectActivity | undefined;
}

/** A transaction that does not concern the mesh, so that the explorer reads it from the node instead of storing it. */
export interface UnindexedLine extends PlainTransaction, Source {}

/** A transaction that shows that a validator is running or that the committee can sign. */
export interface Seen {
  /** Description without the sender: "posted head 12 of the revocation list". */
  readonly words: Sentence;
  readonly source: Source;
}

/** A page of a list, and the cursor of the next one. */
export interface Page<T> {
  readonly items: readonly T[];
  readonly next?: number;
}

/** Subjects by which some lists can be filtered. */
export type ListFilter = "account" | "fleet";
