import { type Column, RefusedError, type SqlValue } from '../database/database.ts'

/** The fields of the `io.debezium.data.geometry.…` structs. Not every struct has all of them. */
interface GeometryStruct {
  /** Well-known binary (WKB). Plain JSON has it as Base64. */
  readonly wkb?: Uint8Array | string | null
  readonly srid?: number | null
  readonly x?: number
  readonly y?: number
  readonly a?: number
  readonly b?: number
  readonly c?: number
  readonly center?: GeometryStruct
  readonly radius?: number
  readonly extensions?: ReadonlyMap<string, string> | Readonly<Record<string, string>> | null
}

type Point = readonly [number, number]

function wkbBytes(wkb: GeometryStruct['wkb']): Buffer {
  if (wkb === null || wkb === undefined) throw notGeometry()
  return typeof wkb === 'string' ? Buffer.from(wkb, 'base64') : Buffer.from(wkb)
}

function notGeometry(): RefusedError {
  return new RefusedError("The value is not a geometry of the column's type. Change the column's type to JSON.")
}

/** Whether a value has the fields of a geometry. Its schema does not tell, because not all converters keep its name. */
export function isGeometry(value: unknown): boolean {
  if (Array.isArray(value)) return true
  return typeof value === 'object' && value !== null && ['wkb', 'x', 'a', 'center'].some((name) => name in value)
}

/** Returns the conversion for a geometry column, or null for other columns, which store geometries as JSON. */
export function geometryConversion({ type, kind }: Column): ((value: unknown) => SqlValue) | null {
  const write = type === 'geometry' && kind === 'bytes' ? withSrid : WRITERS[type]
  return write === undefined ? null : (value) => write(value as GeometryStruct)
}

/** Formats an array of boxes. PostgreSQL separates them with semicolons, because a box contains commas. */
function boxArray(value: unknown): SqlValue {
  const boxes = value as readonly (GeometryStruct | null)[]
  return `{${boxes.map((box) => (box === null ? 'NULL' : boxText(box))).join(';')}}`
}

function boxText(value: GeometryStruct): string {
  const [first = [0, 0], , opposite = first] = readRing(value)
  return pointsText([first, opposite])
}

/** Encodes a geometry for MySQL: the SRID (0 for none), followed by well-known binary (WKB). */
function withSrid({ wkb, srid }: GeometryStruct): SqlValue {
  const reference = Buffer.alloc(4)
  reference.writeUInt32LE(srid ?? 0)
  return Buffer.concat([reference, wkbBytes(wkb)])
}

const HAS_SRID = 0x2000_0000

/** Encodes a geometry as EWKB for PostGIS. A flag in the type field indicates that the SRID follows. */
function toEwkb({ wkb, srid }: GeometryStruct): SqlValue {
  const bytes = wkbBytes(wkb)
  if (srid === null || srid === undefined || bytes.length < 5) return bytes.toString('hex')
  const isLittle = bytes[0] === 1
  const head = Buffer.alloc(9, bytes.subarray(0, 1))
  const type = (isLittle ? bytes.readUInt32LE(1) : bytes.readUInt32BE(1)) | HAS_SRID
  for (const [at, value] of [
    [1, type >>> 0],
    [5, srid],
  ] as const)
    if (isLittle) head.writeUInt32LE(value, at)
    else head.writeUInt32BE(value, at)
  return Buffer.concat([head, bytes.subarray(5)]).toString('hex')
}

const pointText = ([x, y]: Point): string => `(${x},${y})`
const pointsText = (points: readonly Point[]): string => points.map(pointText).join()

function structPointText({ x, y }: GeometryStruct): string {
  if (x === undefined || y === undefined) throw notGeometry()
  return pointText([x, y])
}

/** The formatters for PostgreSQL's geometric types, by type name. */
const WRITERS: Readonly<Record<string, (value: GeometryStruct) => SqlValue>> = {
  geometry: toEwkb,
  geography: toEwkb,
  point: structPointText,
  line: ({ a, b, c }) => `{${a},${b},${c}}`,
  circle: ({ center = {}, radius }) => `<${structPointText(center)},${radius}>`,
  lseg: (value) => `[${pointsText(readPoints(value))}]`,
  path: (value) => {
    const text = pointsText(readPoints(value))
    return findExtension(value, 'closed') === 'true' ? `(${text})` : `[${text}]`
  },
  polygon: (value) => `(${pointsText(readRing(value))})`,
  box: boxText,
  'box[]': boxArray,
}

function findExtension({ extensions }: GeometryStruct, name: string): string | undefined {
  return extensions instanceof Map
    ? (extensions as ReadonlyMap<string, string>).get(name)
    : (extensions as Record<string, string> | null)?.[name]
}

/** The points of a line string, or of the first ring of a polygon. */
function readPoints({ wkb }: GeometryStruct): readonly Point[] {
  const bytes = wkbBytes(wkb)
  const isLittle = bytes[0] === 1
  const whole = (at: number): number => (isLittle ? bytes.readUInt32LE(at) : bytes.readUInt32BE(at))
  const number = (at: number): number => (isLittle ? bytes.readDoubleLE(at) : bytes.readDoubleBE(at))
  const countAt = whole(1) === POLYGON ? 9 : 5
  return Array.from({ length: whole(countAt) }, (_, point) => {
    const at = countAt + 4 + 16 * point
    return [number(at), number(at + 8)]
  })
}

const POLYGON = 3

/** Reads a ring without its closing point. WKB repeats the first point at the end, but PostgreSQL's polygons do not. */
function readRing(value: GeometryStruct): readonly Point[] {
  const points = readPoints(value)
  const [first, last] = [points[0], points.at(-1)]
  const isClosed = points.length > 1 && first?.[0] === last?.[0] && first?.[1] === last?.[1]
  return isClosed ? points.slice(0, -1) : points
}
