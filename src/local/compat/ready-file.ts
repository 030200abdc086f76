/**
 * Swarmkeep up to 0.3.0 wrote only its process id into the file that marks a mesh as ready, without the lock's number.
 */

/** Returns whether the holder of the folder's lock wrote such a file. */
export function isOfOlderHolder(
  pid: string | undefined,
  holder: { readonly pid?: number | undefined } | undefined,
): boolean {
  return Number(pid) === holder?.pid;
}
