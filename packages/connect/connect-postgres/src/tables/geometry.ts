import { CIRCLE, LINE, POINT, SHAPE, type ValueType } from '@millrace/cdc'

type Point = readonly [number, number]

/** Maps PostgreSQL's geometric types to Debezium's structs. Shapes are encoded as well-known binary (WKB). */
export const GEOMETRY: Readonly<Record<string, ValueType<string>>> = {
  point: { schema: POINT, convert: (text) => point(parsePoints(text)[0] as Point) },
  line: {
    schema: LINE,
    convert: (text) => {
      const [a, b, c] = parseNumbers(text)
      return { a, b, c }
    },
  },
  circle: {
    schema: CIRCLE,
    convert: (text) => {
      const [x, y, radius] = parseNumbers(text) as [number, number, number]
      return { center: point([x, y]), radius }
    },
  },
  lseg: { schema: SHAPE, convert: (text) => shape(lineString(parsePoints(text)), { type: 'lseg' }) },
  path: {
    schema: SHAPE,
    convert: (text) => shape(lineString(parsePoints(text)), { type: 'path', closed: String(text.startsWith('(')) }),
  },
  polygon: { schema: SHAPE, convert: (text) => shape(polygon(parsePoints(text)), { type: 'polygon' }) },
  box: {
    schema: SHAPE,
    convert: (text) => {
      const [[right, top], [left, bottom]] = parsePoints(text) as [Point, Point]
      const corners: readonly Point[] = [
        [right, top],
        [right, bottom],
        [left, bottom],
        [left, top],
        [right, top],
      ]
      return shape(polygon(corners), { type: 'box' })
    },
  },
}

function parseNumbers(text: string): readonly number[] {
  return (text.match(/[^(){}<>[\],]+/g) ?? []).map(Number)
}

function parsePoints(text: string): readonly Point[] {
  const numbers = parseNumbers(text)
  return Array.from({ length: numbers.length / 2 }, (_, at) => numbers.slice(at * 2, at * 2 + 2) as unknown as Point)
}

function point(position: Point): unknown {
  return { x: position[0], y: position[1], wkb: toWkb(1, coordinates([position])), srid: null }
}

function shape(wkb: Buffer, extensions: Readonly<Record<string, string>>): unknown {
  return { wkb, srid: null, extensions: new Map(Object.entries(extensions)) }
}

function lineString(points: readonly Point[]): Buffer {
  return toWkb(2, uint32(points.length), coordinates(points))
}

/** Encodes a polygon as WKB, with a single closed ring. */
function polygon(points: readonly Point[]): Buffer {
  const [first, last] = [points[0] as Point, points.at(-1) as Point]
  const isClosed = first[0] === last[0] && first[1] === last[1]
  const ring = isClosed ? points : [...points, first]
  return toWkb(3, uint32(1), uint32(ring.length), coordinates(ring))
}

function toWkb(type: number, ...parts: readonly Buffer[]): Buffer {
  return Buffer.concat([Buffer.of(1), uint32(type), ...parts])
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32LE(value)
  return bytes
}

function coordinates(points: readonly Point[]): Buffer {
  const bytes = Buffer.alloc(points.length * 16)
  points.flat().forEach((value, at) => bytes.writeDoubleLE(value, at * 8))
  return bytes
}
