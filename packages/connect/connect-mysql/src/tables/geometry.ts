import type { ValueType } from '@millrace/cdc'
import { type Field, type Schema, STRING } from '@millrace/connect'

const SRID: Field = { name: 'srid', schema: { type: 'int32', optional: true } }

const GEOMETRY: Schema = Object.freeze({
  type: 'struct',
  name: 'io.debezium.data.geometry.Geometry',
  version: 2,
  doc: 'Geometry',
  fields: [
    { name: 'wkb', schema: { type: 'bytes' } },
    SRID,
    { name: 'extensions', schema: { type: 'map', optional: true, keys: STRING, values: STRING } },
  ],
} satisfies Schema)

const POINT: Schema = Object.freeze({
  type: 'struct',
  name: 'io.debezium.data.geometry.Point',
  version: 1,
  doc: 'Geometry (POINT)',
  fields: [
    { name: 'x', schema: { type: 'float64' } },
    { name: 'y', schema: { type: 'float64' } },
    { name: 'wkb', schema: { type: 'bytes', optional: true } },
    SRID,
  ],
} satisfies Schema)

const SRID_BYTES = 4
/** The offset of X in a WKB point, which consists of the byte order, the type, and two 8-byte coordinates. */
const X_AT = 5
const Y_AT = 13

/** Converts geometry values. MySQL stores the SRID (0 for none), followed by well-known binary (WKB). */
export function geometryType(name: string): ValueType<Buffer> {
  const parts = (bytes: Buffer): { readonly wkb: Buffer; readonly srid: number | null } => ({
    wkb: bytes.subarray(SRID_BYTES),
    srid: bytes.readInt32LE() || null,
  })
  if (name !== 'point') return { schema: GEOMETRY, convert: (bytes) => ({ ...parts(bytes), extensions: null }) }
  return {
    schema: POINT,
    convert: (bytes) => {
      const { wkb, srid } = parts(bytes)
      return { x: wkb.readDoubleLE(X_AT), y: wkb.readDoubleLE(Y_AT), wkb, srid }
    },
  }
}

const VECTOR: Schema = Object.freeze({
  type: 'array',
  name: 'io.debezium.data.FloatVector',
  version: 1,
  values: Object.freeze({ type: 'float32' }),
} satisfies Schema)

export function vectorType(): ValueType<Buffer> {
  return {
    schema: VECTOR,
    convert: (bytes) => Array.from({ length: bytes.length / 4 }, (_, at) => bytes.readFloatLE(4 * at)),
  }
}
