import {
  type Declaration,
  type Description,
  type ObjectShape,
  objectType,
  type Property,
  type TypeText,
  unionType,
} from './declarations.ts'

/**
 * Describes the values of all versions of a schema, the latest first. Types with the same name become one: a property
 * has the types that it has in any version, and is optional unless all versions require it.
 */
export function mergeVersions(versions: readonly Description[]): Description {
  const byKey = Map.groupBy(
    versions.flatMap(({ declarations }) => [...declarations]),
    ([key]) => key,
  )
  const declarations = new Map<string, Declaration>()
  for (const [key, entries] of byKey) {
    const all = entries.map(([, declaration]) => declaration)
    const { words, doc } = all[0] as Declaration
    const shapes = all.flatMap(({ shape }) => shape ?? [])
    const text = shapes.length === all.length ? objectType(mergeProperties(shapes)) : anyOf(all.map(({ text }) => text))
    declarations.set(key, { words, doc, text })
  }
  return { type: anyOf(versions.map(({ type }) => type)), declarations }
}

function mergeProperties(shapes: readonly ObjectShape[]): readonly Property[] {
  const names = new Set(shapes.flatMap(({ properties }) => properties.map(({ name }) => name)))
  return [...names].map((name) => {
    const found = shapes.map(({ properties, others }): Partial<Property> => {
      const absent = { optional: true, ...(others !== undefined && { type: others }) }
      return properties.find((property) => property.name === name) ?? absent
    })
    return {
      name,
      type: anyOf(found.flatMap(({ type }) => type ?? [])),
      optional: found.some(({ optional }) => optional),
      doc: found.find(({ doc }) => doc !== undefined)?.doc,
    }
  })
}

/** Matches a reference, a string literal or a keyword. */
const SIMPLE_TYPE = /\0[^\0]*\0|'(?:[^'\\]|\\.)*'|\w+/g

/** Returns the union of types. Unions of simple types are flattened, so that no member is repeated. */
function anyOf(types: readonly TypeText[]): TypeText {
  return unionType(
    types.flatMap((type) => {
      const members = type.match(SIMPLE_TYPE) ?? []
      return members.join(' | ') === type ? members : [type]
    }),
  )
}
