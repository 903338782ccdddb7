import { POINT, SHAPE, type ValueType } from '@millrace/cdc'
import type { Schema } from '@millrace/connect'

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
  if (name !== 'point') return { schema: SHAPE, convert: (bytes) => ({ ...parts(bytes), extensions: null }) }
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
