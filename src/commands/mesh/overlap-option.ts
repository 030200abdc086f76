/** The option of all commands that can end the root's overlap early. */
export const END_OVERLAP = [
  "--end-overlap",
  "proceed even if TLS software that has only the previous root then refuses the mesh",
] as const;
