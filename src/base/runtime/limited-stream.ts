/** Reads a stream to its end. @param tooLarge the error if it has more than `maximumBytes` */
export async function readStream(
  stream: AsyncIterable<Uint8Array>,
  maximumBytes: number,
  tooLarge: () => Error,
): Promise<Buffer<ArrayBuffer>> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > maximumBytes) throw tooLarge();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
