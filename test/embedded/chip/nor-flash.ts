/** The flash of an emulated chip: an erase sets a sector's bits, and programming can only clear bits. */
const [SECTOR_SIZE, SECTORS] = [8192, 3];

export interface FlashOperation {
  readonly sector: number;
  readonly offset: number;
  /** Undefined for an erase. */
  readonly block: Uint8Array | undefined;
}

export class NorFlash {
  readonly bytes: Buffer = Buffer.alloc(SECTORS * SECTOR_SIZE, 0xff);
  readonly history: FlashOperation[] = [];

  /**
   * Returns the resulting bytes. @throws Error if a block is programmed twice, which flash with ECC forbids
   * @param reached gives for each byte the bits that the operation has reached, if a reset interrupts it
   */
  apply(operation: FlashOperation, reached: (at: number, size: number) => number = () => 0xff): Buffer {
    const { sector, offset, block } = operation;
    const start = sector * SECTOR_SIZE;
    const size = block?.length ?? SECTOR_SIZE;
    const area = this.bytes.subarray(start, start + SECTOR_SIZE).subarray(offset, offset + size);
    if (area.length < size || offset % size !== 0) throw new Error(`sector ${sector} has no block at ${offset}`);
    if (block !== undefined && area.some((byte) => byte !== 0xff))
      throw new Error(`the block at ${offset} of sector ${sector} is not erased`);
    for (const [at, byte] of area.entries())
      area[at] = block === undefined ? byte | reached(at, size) : (block[at] as number) | ~reached(at, size);
    this.history.push(operation);
    return area;
  }
}
