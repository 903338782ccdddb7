// The schemas of Debezium's geometry types.
import type { Schema } from '@millrace/connect'
import { fixedStruct } from './schemas.ts'

const DOUBLE: Schema = { type: 'float64' }
const OPTIONAL_INT: Schema = { type: 'int32', optional: true }

function geometry(name: string, version: number, doc: string, fields: Readonly<Record<string, Schema>>): Schema {
  return Object.freeze({ ...fixedStruct(`io.debezium.data.geometry.${name}`, fields), version, doc })
}

export const POINT = geometry('Point', 1, 'Geometry (POINT)', {
  x: DOUBLE,
  y: DOUBLE,
  wkb: { type: 'bytes', optional: true },
  srid: OPTIONAL_INT,
})
export const LINE = geometry('Line', 1, 'Geometry (LINE)', { a: DOUBLE, b: DOUBLE, c: DOUBLE })
export const CIRCLE = geometry('Circle', 1, 'Geometry (CIRCLE)', { center: POINT, radius: DOUBLE })
export const SHAPE = geometry('Geometry', 2, 'Geometry', {
  wkb: { type: 'bytes' },
  srid: OPTIONAL_INT,
  extensions: { type: 'map', optional: true, keys: { type: 'string' }, values: { type: 'string' } },
})
