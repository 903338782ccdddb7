import type { Schema } from '../schema.ts'

const OWN = 'io.confluent.connect.json.'

/** The schema parameter that marks a string as an enum. Each symbol is a parameter with this prefix. */
export const JSON_ENUM = `${OWN}Enum`
/** The struct name for a `oneOf`. The struct has one field per type, and only one field is set. */
export const JSON_ONE_OF = `${OWN}OneOf`

/** The schema of a string that holds JSON. It is used for untyped values and recursive types. */
export const ANY_JSON: Schema = Object.freeze({ type: 'string', name: `${OWN}Json`, optional: true })

export function isAnyJson({ name }: Schema): boolean {
  return name === ANY_JSON.name
}

export function isOneOf({ type, name }: Schema): boolean {
  return type === 'struct' && name === JSON_ONE_OF
}

/** The values of an enum; empty for any other schema. */
export function enumSymbols({ parameters = {} }: Schema): readonly string[] {
  return Object.entries(parameters).flatMap(([key, symbol]) => (key.startsWith(`${JSON_ENUM}.`) ? [symbol] : []))
}

/** Whether a map has string keys and is written as an object. Other maps are written as lists of entries. */
export function hasTextKeys({ keys }: Schema): boolean {
  return keys?.type === 'string' && keys.optional !== true
}
