import type { Schema } from '../schema.ts'

const OWN = 'io.confluent.connect.json.'

/** The parameter that marks a string as an enum. Its values are parameters that begin with it. */
export const JSON_ENUM = `${OWN}Enum`
/** The name of the struct for a value of one of several types: it has a field for each, of which one has the value. */
export const JSON_ONE_OF = `${OWN}OneOf`

/** A string with JSON: for what a JSON schema leaves open, and for recursive types. */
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

/** A map whose keys are strings is an object, any other a list of entries. */
export function hasTextKeys({ keys }: Schema): boolean {
  return keys?.type === 'string' && keys.optional !== true
}
