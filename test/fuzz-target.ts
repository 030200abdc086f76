/** A decoder of untrusted bytes for test/fuzz.medium.test.ts. Each folder of src lists its own. */
export interface FuzzTarget {
  /** Name of the exported function. */
  readonly name: string;
  /** Valid inputs, which the test also mutates. */
  readonly samples: readonly Uint8Array[];
  readonly decode: (bytes: Uint8Array) => unknown;
  /** Encodes the value again: an accepted input has to be its only encoding. */
  readonly encode?: (value: never) => Uint8Array;
}

/** Creates a target whose value type follows from its decoder. */
export function fuzzTarget<T>(
  name: string,
  samples: readonly Uint8Array[],
  decode: (bytes: Uint8Array) => T,
  encode?: (value: T) => Uint8Array,
): FuzzTarget {
  return encode === undefined ? { name, samples, decode } : { name, samples, decode, encode };
}

/** Disables stack traces in a suite, because recording them takes most of the time of a refusal. */
export function errorsWithoutStacks(): void {
  const limit = Error.stackTraceLimit;
  before(() => void (Error.stackTraceLimit = 0));
  after(() => void (Error.stackTraceLimit = limit));
}
