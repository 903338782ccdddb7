import type { Schema } from '../schema.ts'

const OWN = 'io.confluent.connect.json.'

/** The parameter that marks text with a fixed choice of values. Its values are parameters that begin with it. */
export const JSON_ENUM = `${OWN}Enum`
/** The name of the struct for a value of one of several types: it has a field for each, of which one has the value. */
export const JSON_ONE_OF = `${OWN}OneOf`

/** Text with JSON: what a JSON schema leaves open, and what contains itself. */
export const ANY_JSON: Schema = Object.freeze({ type: 'string', name: `${OWN}Json`, optional: true })

export function isAnyJson({ name }: Schema): boolean {
  return name === ANY_JSON.name
}

export function isOneOf({ type, name }: Schema): boolean {
  return type === 'struct' && name === JSON_ONE_OF
}

/** The values that text with a fixed choice can have; empty for any other schema. */
export function symbolsOf({ parameters = {} }: Schema): readonly string[] {
  return Object.entries(parameters).flatMap(([key, symbol]) => (key.startsWith(`${JSON_ENUM}.`) ? [symbol] : []))
}

/** A map whose keys are text is an object, any other a list of entries. */
export function hasTextKeys({ keys }: Schema): boolean {
  return keys?.type === 'string' && keys.optional !== true
}
