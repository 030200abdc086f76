/** Signs the header with the time for revocation proofs, at most once a second. */
import { SwarmkeepError } from "../../base/statements/errors.js";
import { NO_TIME, encodeTimeHeader } from "../core/time-header.js";

interface TimeSigner {
  barePartial(message: Uint8Array): Uint8Array;
}

/**
 * Returns a function that gives the header's value for a time.
 * @param inOffice throws a SwarmkeepError while this validator may not sign
 */
export function timeStamper(
  externalAad: Uint8Array,
  inOffice: () => { readonly signer: TimeSigner },
): (time: number) => string {
  let last: { readonly time: number; readonly value: string } | undefined;
  return (time) => {
    try {
      const { signer } = inOffice();
      if (last?.time !== time)
        last = { time, value: encodeTimeHeader(externalAad, time, (message) => signer.barePartial(message)) };
      return last.value;
    } catch (error) {
      if (error instanceof SwarmkeepError) return NO_TIME;
      throw error;
    }
  };
}
