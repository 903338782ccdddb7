import { assert } from '@millrace/base'
import { EncodedList } from './encoded-list.ts'
import { DecodeError } from './errors.ts'
import type { Schema } from './message.ts'
import type { Reader } from './reader.ts'
import { readLength } from './sequences.ts'
import { buildLayout } from './struct.ts'
import type { Layout, Value } from './struct-code.ts'
import type { Binding, Codec, FieldMap, Type } from './type.ts'

/** An array of structs in one version. */
interface List {
  readonly element: Codec<unknown>
  /** How to process each element in steps. Null if the elements contain no nested arrays of structs. */
  readonly inner: Plan | null
}

/**
 * Describes how to process one version of a struct in steps. `lists` has the struct's fields that are arrays of
 * structs, by field name.
 */
interface Plan {
  readonly layout: Layout
  readonly lists: ReadonlyMap<string, List>
}

const PLANS = new WeakMap<Schema<unknown>, Plan[]>()

/**
 * Creates an empty `EncodedList` for an array of structs. `path` locates the array, for example
 * `['topics', 'partitions']`.
 */
export function encodedList<T>(schema: Schema<unknown>, version: number, path: readonly string[]): EncodedList<T> {
  let plan: Plan | null = planFor(schema, version)
  let list: List | undefined
  for (const name of path) {
    list = plan?.lists.get(name)
    plan = list?.inner ?? null
  }
  assert(list !== undefined, 'the path must lead to an array of structs')
  return new EncodedList(list.element as Codec<T>)
}

/**
 * Like `decodeFrom`, but yields after about every `stepBytes` of input. It can yield only between two elements of an
 * array of structs.
 */
export function* decodeInSteps<T>(
  schema: Schema<T>,
  version: number,
  { reader, stepBytes }: { readonly reader: Reader; readonly stepBytes: number },
): Generator<void, T> {
  let pauseAt = reader.at + stepBytes
  function* read({ layout, lists }: Plan): Generator<void, Value> {
    const value = { ...layout.blank }
    for (const { name, codec } of layout.present) {
      const list = lists.get(name)
      value[name] = list === undefined ? codec.read(reader) : yield* readList(list, layout.section !== null)
    }
    layout.section?.read(reader, value)
    return value
  }
  function* readList({ element, inner }: List, flexible: boolean): Generator<void, unknown[]> {
    const length = readLength(reader, flexible, 4)
    if (length < 0) throw new DecodeError(`invalid length ${length}`)
    reader.expectElements(length, element.minBytes)
    const elements: unknown[] = []
    while (elements.length < length) {
      elements.push(inner === null ? element.read(reader) : yield* read(inner))
      if (reader.at < pauseAt) continue
      pauseAt = reader.at + stepBytes
      yield
    }
    return elements
  }
  return (yield* read(planFor(schema, version))) as T
}

function planFor(schema: Schema<unknown>, version: number): Plan {
  let plans = PLANS.get(schema)
  if (plans === undefined) PLANS.set(schema, (plans = []))
  const flexible = schema.flexible !== null && version >= schema.flexible
  return (plans[version] ??= buildPlan(schema.fields, { version, flexible, tagged: false }))
}

function buildPlan(fields: FieldMap, binding: Binding): Plan {
  const layout = buildLayout(fields, binding)
  const lists = new Map<string, List>()
  for (const { name } of layout.present) {
    const declared = fields[name] as FieldMap[string]
    const { element, nullableSince }: Type<unknown> = declared.kind === 'field' ? declared.type : declared
    if (element?.kind !== 'struct' || nullableSince !== null || element.nullableSince !== null) continue
    const inner = buildPlan(element.fields as FieldMap, binding)
    lists.set(name, { element: element.bind(binding), inner: inner.lists.size > 0 ? inner : null })
  }
  return { layout, lists }
}
