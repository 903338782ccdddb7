// Shapes are the building blocks with which format.ts declares the file format. A shape validates and converts a YAML
// node, and describes itself as a JSON Schema.
import { nearestName } from '@millrace/base'
import type { Located, LoadOptions } from './cluster-file.ts'
import type { Node } from './parse.ts'
import { FileProblem, type Problems } from './problems.ts'

export interface JsonSchema {
  /** A readable name of the type, for error messages and the reference docs. */
  readonly title?: string
  readonly description?: string
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly additionalProperties?: JsonSchema | false
  readonly items?: JsonSchema
  readonly required?: readonly string[]
  readonly [keyword: string]: unknown
}

export interface ReadContext extends Required<LoadOptions> {
  readonly problems: Problems
  /** Reads a file that `from` refers to. Throws `FileProblem`. */
  readFile(path: string, from: Located): string
}

export interface Shape<T> {
  readonly schema: JsonSchema
  /**
   * Validates and converts a YAML node. `key` is the name to use for the node in error messages. On invalid input, this
   * either throws `FileProblem`, or adds problems to `context` and returns an incomplete result.
   */
  read(node: Node, key: string, context: ReadContext): T
}

export type ShapeValue<S> = S extends Shape<infer T> ? T : never

export function isNull(node: Node): boolean {
  return node.type === 'scalar' && !node.isQuoted && /^(null|Null|NULL|~)$/.test(node.text)
}

export function isEmpty(node: Node): boolean {
  return node.type === 'scalar' && !node.isQuoted && node.text === ''
}

/** A shape for a scalar. Its error messages omit the value, which could be a misplaced secret. */
function scalar<T>(
  schema: JsonSchema,
  parse: (text: string) => T | undefined,
  names: readonly string[] = [],
): Shape<T> {
  return {
    schema,
    read(node, key) {
      const written = node.type === 'scalar' && !isNull(node) ? node.text : ''
      const value = written === '' ? undefined : parse(written)
      if (value !== undefined) return value
      throw new FileProblem(node.at, `${key} must be ${schema.title}.${suggestion(nearestName(written, names))}`)
    },
  }
}

export function suggestion(name: string | null): string {
  return name === null ? '' : ` Did you mean ${name}?`
}

export const text: Shape<string> = scalar({ title: 'a string', type: ['string', 'number'] }, (value) => value)

export const flag: Shape<boolean> = scalar({ title: 'true or false', type: 'boolean' }, (value) =>
  /^(true|false)$/i.test(value) ? value.toLowerCase() === 'true' : undefined,
)

export function integer(maximum = 2 ** 31 - 1): Shape<number> {
  return scalar({ title: 'a positive integer, such as 3', type: 'integer', minimum: 1, maximum }, (value) =>
    /^[1-9]\d*$/.test(value) && Number(value) <= maximum ? Number(value) : undefined,
  )
}

/** A shape for an enum. It ignores case and separators, so Kafka's `DescribeConfigs` matches `describe-configs`. */
export function oneOf<const T extends string>(names: readonly T[]): Shape<T> {
  const normalize = (name: string): string => name.toLowerCase().replaceAll(/[-_]/g, '')
  const known = new Map(names.map((name) => [normalize(name), name]))
  return scalar({ title: `one of ${names.join(', ')}`, enum: names }, (value) => known.get(normalize(value)), names)
}

export function orNull<T>(shape: Shape<T>): Shape<T | null> {
  return {
    schema: { title: `${shape.schema.title}, or null`, anyOf: [shape.schema, { type: 'null' }] },
    read: (node, key, context) => (isNull(node) ? null : shape.read(node, key, context)),
  }
}

/** Converts a valid value. `convert` may throw `FileProblem`. */
export function refine<T, R>(shape: Shape<T>, convert: (value: T, context: ReadContext, key: string) => R): Shape<R> {
  return {
    schema: shape.schema,
    read(node, key, context) {
      const before = context.problems.count
      const value = shape.read(node, key, context)
      return context.problems.count === before ? convert(value, context, key) : (undefined as R)
    },
  }
}

export function located<T>(shape: Shape<T>): Shape<Located & { readonly value: T }> {
  return {
    schema: shape.schema,
    read: (node, key, context) => ({ value: shape.read(node, key, context), at: node.at }),
  }
}

export function list<T>(item: Shape<T>): Shape<readonly T[]> {
  return {
    schema: {
      title: item.schema['enum'] ? `a list, each ${item.schema.title}` : 'a list',
      type: ['array', 'null'],
      items: item.schema,
    },
    read(node, key, context) {
      if (isEmpty(node) || isNull(node)) return []
      if (node.type !== 'list')
        throw new FileProblem(node.at, `${key} must be a list. Write [a, b], or begin each item with a dash.`)
      return node.items.map(
        (child) => context.problems.capture(() => item.read(child, `An item of ${key}`, context)) as T,
      )
    },
  }
}

function entries(node: Node, key: string): ReadonlyMap<string, Node> {
  if (isEmpty(node) || isNull(node)) return new Map()
  if (node.type === 'map') return node.entries
  throw new FileProblem(node.at, `${key} must be a map. Write each entry as "name: value", without a dash.`)
}

/** A shape for a map with arbitrary keys. `properties` lists the keys that editors suggest. */
export function map<T>(value: Shape<T>, properties?: JsonSchema['properties']): Shape<ReadonlyMap<string, T>> {
  return {
    schema: {
      title: 'a map',
      type: ['object', 'null'],
      ...(properties && { properties }),
      additionalProperties: value.schema,
    },
    read: (node, key, context) =>
      new Map(
        Array.from(entries(node, key), ([name, one]) => [
          name,
          context.problems.capture(() => value.read(one, name, context)) as T,
        ]),
      ),
  }
}

/**
 * A field of an object. `synonyms` are other tools' names for its key, used only to suggest the right key in errors.
 */
type Field = readonly [shape: Shape<unknown>, description: string, ...synonyms: string[]]
type Fields = Readonly<Record<string, Field>>
type Values<F extends Fields> = { readonly [K in keyof F]: ShapeValue<F[K][0]> }
export type ObjectValue<F extends Fields, R extends keyof F> = Located & Partial<Values<F>> & Pick<Values<F>, R>

export function object<const F extends Fields, const R extends keyof F & string = never>(
  fields: F,
  required: readonly R[] = [],
): Shape<ObjectValue<F, NoInfer<R>>> {
  const known = new Map<string, Field>(Object.entries(fields))
  const properties = Object.fromEntries(
    Array.from(known, ([name, [{ schema }, description]]) => [name, { ...schema, description }]),
  )
  return {
    schema: {
      title: 'a map',
      ...(required.length > 0 ? { type: 'object', required } : { type: ['object', 'null'] }),
      properties,
      additionalProperties: false,
    },
    read(node, key, context) {
      const { problems } = context
      const before = problems.count
      const result: Record<string, unknown> = { at: node.at }
      for (const [name, value] of entries(node, key)) {
        const shape = known.get(name)?.[0]
        if (shape === undefined) problems.add(value.at, unknownKey(name, known))
        else result[name] = problems.capture(() => shape.read(value, name, context))
      }
      const missing = required.find((name) => !(name in result))
      if (missing !== undefined && problems.count === before) problems.add(node.at, `${key} needs the key ${missing}.`)
      return result as ObjectValue<F, R>
    },
  }
}

function unknownKey(name: string, known: ReadonlyMap<string, Field>): string {
  const meant = [...known].find(([, field]) => field.includes(name, 2))?.[0] ?? nearestName(name, known.keys())
  // YAML parses `key:value` without a space as a single key. Omit the value part from the error message.
  return `Unknown key "${name.replace(/([:=]).*/s, '$1…')}".${suggestion(meant) || ` The keys are ${[...known.keys()].join(', ')}.`}`
}
