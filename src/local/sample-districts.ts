/** The fleets and names of the sample devices. */

const DISTRICTS = { harbour: 18, market: 14, station: 11, park: 7 } as const;
const KINDS = ["meter", "camera", "lamp", "lamp", "sensor"] as const;

/** The default number of devices, which fills each district once. */
export const SAMPLE_DEVICES = 50;

/** Returns the districts that get devices, with their sizes. They fill in order, so that few devices have neighbours. */
export function districtsOf(devices: number): [district: string, size: number][] {
  let rest = devices % SAMPLE_DEVICES;
  return Object.entries(DISTRICTS).flatMap(([district, full]): [string, number][] => {
    const size = full * Math.floor(devices / SAMPLE_DEVICES) + Math.min(full, rest);
    rest = Math.max(0, rest - full);
    return size === 0 ? [] : [[district, size]];
  });
}

/** Returns the name of a district's device, such as `harbour-lamp-03` at the position 2. */
export function sampleName(district: string, position: number): string {
  return `${district}-${KINDS[position % KINDS.length]}-${String(position + 1).padStart(2, "0")}`;
}
