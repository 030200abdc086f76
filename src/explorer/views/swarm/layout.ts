/** The geometry of the picture, in CSS pixels: honeycombs around the committee, or below it on a narrow screen. */

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** A rectangle; `x` and `y` are its upper left corner. */
export interface Box extends Point {
  readonly width: number;
  readonly height: number;
}

export interface Comb {
  /** The centres of the cells, relative to the comb's centre, for cells whose corners are 1 from their centres. */
  readonly cells: readonly Point[];
  /** The radius of the disc around the cells, in the same unit. */
  readonly radius: number;
}

export interface Layout {
  readonly height: number;
  /** Whether the combs surround the committee. Otherwise they are in rows below it. */
  readonly isRadial: boolean;
  /** Distance from a cell's centre to its corners. */
  readonly cellRadius: number;
  readonly committee: Box;
  /** For each comb: its disc, and the caption below it. */
  readonly combs: readonly Box[];
}

const [CAPTION_WIDTH, CAPTION_HEIGHT] = [140, 56];
const GAP = 12;
/** Sizes of cells to try, from the largest down. */
const CELL_RADII = Array.from({ length: 48 }, (_, i) => 30 - i / 2);
/** The overview's first screen shows the whole picture if it has at most this height. */
const PREFERRED_HEIGHT = 540;
/** Below this radius, the picture grows taller rather than its cells smaller. */
const LEGIBLE_RADIUS = 8;
const NARROW_RADIUS = 15;

/** The centre, a corner and the middle of an edge of a hexagon. Each gives the roundest comb for some numbers of cells. */
const CENTRES: readonly Point[] = [
  { x: 0, y: 0 },
  { x: 0, y: 1 },
  { x: Math.sqrt(3) / 2, y: 0 },
];

/** Arranges hexagons in a round comb, in rows from the upper left. */
export function combOf(count: number): Comb {
  const rings = 1 + Math.ceil(Math.sqrt(count / 2));
  const steps = Array.from({ length: 2 * rings + 1 }, (_, i) => i - rings);
  const grid = steps.flatMap((row) => steps.map((column) => ({ x: Math.sqrt(3) * (column + row / 2), y: 1.5 * row })));
  const combs = CENTRES.map((centre): Comb => {
    // Rounding makes equal distances equal, so that the grid's order decides between them.
    const distance = ({ x, y }: Point): number => Math.round(1e6 * Math.hypot(x - centre.x, y - centre.y));
    const taken = new Set(grid.toSorted((a, b) => distance(a) - distance(b)).slice(0, count));
    const mean = (axis: keyof Point): number => [...taken].reduce((sum, cell) => sum + cell[axis], 0) / count;
    const [x, y] = [mean("x"), mean("y")];
    const cells = grid.filter((cell) => taken.has(cell)).map((cell) => ({ x: cell.x - x, y: cell.y - y }));
    return { cells, radius: Math.max(...cells.map((cell) => Math.hypot(cell.x, cell.y))) + 1.5 };
  });
  return combs.reduce((best, comb) => (comb.radius < best.radius ? comb : best));
}

type Size = Pick<Box, "width" | "height">;

/** @param combs the largest first */
export function layoutOf(width: number, committee: Size, combs: readonly Comb[]): Layout {
  const sizesAt = (cellRadius: number): Size[] =>
    combs.map(({ radius }) => ({
      width: Math.max(CAPTION_WIDTH, 2 * radius * cellRadius),
      height: 2 * radius * cellRadius + CAPTION_HEIGHT,
    }));
  for (const cellRadius of CELL_RADII) {
    const boxes = around(committee, sizesAt(cellRadius));
    const bounds = boundsOf(boxes);
    const isLow = bounds.height <= Math.max(PREFERRED_HEIGHT, committee.height) || cellRadius <= LEGIBLE_RADIUS;
    if (bounds.width <= width && isLow) return centred(width, spread(boxes, width), { isRadial: true, cellRadius });
  }
  const cellRadius = Math.min(NARROW_RADIUS, ...combs.map(({ radius }) => width / (2 * radius)));
  return centred(width, inRows(width, committee, sizesAt(cellRadius)), { isRadial: false, cellRadius });
}

/** Puts the committee at the origin, and moves each comb outwards along its own ray until it is clear of the others. */
function around(committee: Size, sizes: readonly Size[]): Box[] {
  const boxes = [boxAt({ x: 0, y: 0 }, committee)];
  const [left, right]: [number[], number[]] = [[], []];
  const areaOf = (side: number[]): number => side.reduce((sum, i) => sum + (sizes[i]?.height ?? 0) ** 2, 0);
  for (const i of sizes.keys()) (areaOf(left) < areaOf(right) ? left : right).push(i);
  for (const [i, size] of sizes.entries()) {
    const side = left.includes(i) ? left : right;
    const direction = side === left ? -1 : 1;
    const angle = direction * (ANGLES[side.length - 1]?.[side.indexOf(i)] ?? 0) * (Math.PI / 180);
    for (let distance = 0; ; distance += 4) {
      const box = boxAt({ x: direction * distance * Math.cos(angle), y: distance * Math.sin(angle) }, size);
      if (boxes.some((other) => overlap(box, other))) continue;
      boxes.push(box);
      break;
    }
  }
  return boxes;
}

/** Degrees from the horizontal, by the number of combs on a side. */
const ANGLES = [
  [0],
  [-28, 32],
  [-32, 34, 3],
  [-34, 34, -13, 13],
  [0, -38, 38, -14, 14],
  [0, -38, 38, -14, 14, 26],
  [0, -38, 38, -14, 14, 26, -26],
  [0, -38, 38, -14, 14, 26, -26, 5],
];

/** Moves the combs further out, into part of the width that is left. */
function spread(boxes: readonly Box[], width: number): Box[] {
  const shift = Math.min(72, (width - boundsOf(boxes).width) / 3);
  return boxes.map((box, i) => (i === 0 ? box : { ...box, x: box.x + shift * Math.sign(box.x + box.width / 2) }));
}

function inRows(width: number, committee: Size, sizes: readonly Size[]): Box[] {
  const rows: Size[][] = [[committee]];
  const widthOf = (row: readonly Size[]): number => row.reduce((sum, size) => sum + size.width + GAP, -GAP);
  for (const [i, size] of sizes.entries()) {
    const row = rows.at(-1) ?? [];
    if (i > 0 && widthOf([...row, size]) <= width) row.push(size);
    else rows.push([size]);
  }
  let y = 0;
  return rows.flatMap((row) => {
    y += GAP + Math.max(...row.map(({ height }) => height));
    return row.map((size, i) => ({
      ...size,
      x: widthOf(row.slice(0, i)) + GAP - widthOf(row) / 2,
      y: y - size.height,
    }));
  });
}

function centred(width: number, boxes: readonly Box[], style: Pick<Layout, "isRadial" | "cellRadius">): Layout {
  const bounds = boundsOf(boxes);
  const [x, y] = [(width - bounds.width) / 2 - bounds.x, -bounds.y];
  const [committee, ...combs] = boxes.map((box) => ({ ...box, x: box.x + x, y: box.y + y })) as [Box, ...Box[]];
  return { ...style, height: bounds.height, committee, combs };
}

function boxAt({ x, y }: Point, { width, height }: Size): Box {
  return { x: x - width / 2, y: y - height / 2, width, height };
}

function overlap(a: Box, b: Box): boolean {
  const isApart = (axis: keyof Point, extent: keyof Size): boolean =>
    a[axis] + a[extent] + GAP <= b[axis] || b[axis] + b[extent] + GAP <= a[axis];
  return !isApart("x", "width") && !isApart("y", "height");
}

function boundsOf(boxes: readonly Box[]): Box {
  const [x, y] = [Math.min(...boxes.map((box) => box.x)), Math.min(...boxes.map((box) => box.y))];
  return {
    x,
    y,
    width: Math.max(...boxes.map((box) => box.x + box.width)) - x,
    height: Math.max(...boxes.map((box) => box.y + box.height)) - y,
  };
}
