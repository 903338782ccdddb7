import {
  type Declared,
  type Field,
  allFields,
  isScalar,
  mapTypes,
  type Message,
  type ProtoSchema,
} from '@millrace/schema-model'
import { Comparison, mergeProblems, NONE, type Problems } from '../comparison.ts'
import type { Incompatibility } from '../parsed-schema.ts'

type Messages = Comparison<Declared>

/** Groups of scalar types with compatible wire encodings. Enum values are encoded as `int32`. */
const WIRE_COMPATIBLE = [
  ['int32', 'uint32', 'int64', 'uint64', 'bool'],
  ['sint32', 'sint64'],
  ['fixed32', 'sfixed32'],
  ['fixed64', 'sfixed64'],
  ['string', 'bytes'],
]

/**
 * Returns the reasons why `reader` cannot read messages of `writer`, by the rules of Confluent's registry. Fields are
 * matched by number, so they may be renamed, added and removed. A message type must not be removed, because existing
 * records may refer to it.
 */
export function protobufProblems(reader: ProtoSchema, writer: ProtoSchema): Problems {
  const messages: Messages = new Comparison((reader, writer, path) => compareMessages(messages, reader, writer, path))
  const found: Problems[] = []
  const [now, before] = [reader.file.package, writer.file.package]
  if (now !== before)
    found.push([
      problem(
        'PACKAGE_CHANGED',
        '#/',
        `the package is ${now || 'empty'} for the reader and ${before || 'empty'} for the writer`,
      ),
    ])
  for (const message of writer.own()) {
    messages.step()
    if (message.type.kind === 'enum') continue
    const same = reader.named(message.name)
    if (same?.type.kind === 'message' && !same.isImported) found.push(messages.problems(same, message, pathOf(message)))
    else found.push([problem('MESSAGE_REMOVED', pathOf(message), `the reader has no message ${message.name}`)])
  }
  return mergeProblems(...found)
}

function pathOf({ name }: Declared): string {
  return `#/${name.replaceAll('.', '/')}`
}

function problem(type: string, path: string, description: string): Incompatibility {
  return { type, path, description }
}

function compareMessages(messages: Messages, reader: Declared, writer: Declared, path: string): Problems {
  if (reader.type.kind === 'enum' || writer.type.kind === 'enum') return NONE
  const now = new Map(allFields(reader.type).map((field) => [field.number, field]))
  const before = new Map(allFields(writer.type).map((field) => [field.number, field]))
  messages.step(now.size + before.size)
  const found: Problems[] = []
  for (const [number, field] of before) {
    const same = now.get(number)
    const at = `${path}/${number}`
    if (same !== undefined) found.push(compareFields(messages, [reader, same], [writer, field], at))
    else if (field.label === 'required')
      found.push([
        problem('REQUIRED_FIELD_REMOVED', at, `the required field ${field.name} is missing in the reader's schema`),
      ])
  }
  for (const [number, { label, name }] of now)
    if (label === 'required' && before.get(number)?.label !== 'required')
      found.push([
        problem(
          'REQUIRED_FIELD_ADDED',
          `${path}/${number}`,
          `the reader requires the field ${name}, which the writer may leave out`,
        ),
      ])
  return mergeProblems(...found, compareOneofs(reader.type, writer.type, path))
}

/**
 * Checks for fields that were moved into a oneof. If the writer sets several of them, the reader keeps only the last.
 */
function compareOneofs(reader: Message, writer: Message, path: string): Problems {
  const found: Incompatibility[] = []
  const oneofOf = new Map(writer.oneofs.flatMap(({ name, fields }) => fields.map(({ number }) => [number, name])))
  const single = fieldNumbers(writer.fields)
  for (const { name, fields } of reader.oneofs) {
    const at = `${path}/${name}`
    const moved = fields.filter(({ number }) => single.has(number))
    const from = new Set(fields.flatMap(({ number }) => oneofOf.get(number) ?? []))
    const known = fields.filter(({ number }) => single.has(number) || oneofOf.has(number))
    const what = `the reader has ${known.map((field) => field.name).join(', ')} in the oneof ${name}, but the writer can set more than one of them, so that a value can be lost`
    if (moved.length > 1) found.push(problem('MULTIPLE_FIELDS_MOVED_TO_ONEOF', at, what))
    else if (moved.length + from.size > 1) found.push(problem('FIELD_MOVED_TO_EXISTING_ONEOF', at, what))
  }
  return mergeProblems(found, removedFromOneofs(reader, writer, path))
}

/** Finds fields removed from a oneof. If the writer sets such a field, the reader sees the oneof as unset. */
function removedFromOneofs(reader: Message, writer: Message, path: string): Problems {
  const same = new Map(reader.oneofs.map(({ name, fields }) => [name, fieldNumbers(fields)]))
  const inOneofs = fieldNumbers(reader.oneofs.flatMap(({ fields }) => fields))
  const all = fieldNumbers(allFields(reader))
  return writer.oneofs.flatMap(({ name, fields }) => {
    // Removing a whole oneof is compatible, because the reading application no longer expects it.
    const isThere = same.has(name) || fields.some(({ number }) => inOneofs.has(number))
    const known = same.get(name) ?? all
    const missing = isThere ? fields.filter(({ number }) => !known.has(number)) : []
    return missing.map(({ number }) => {
      const what = `the reader's oneof ${name} lacks the field ${number}`
      return problem('ONEOF_FIELD_REMOVED', `${path}/${name}/${number}`, what)
    })
  })
}

function fieldNumbers(fields: readonly Field[]): ReadonlySet<number> {
  return new Set(fields.map(({ number }) => number))
}

/** A field and its enclosing message, which is the scope for resolving the field's type name. */
type ScopedField = readonly [message: Declared, field: Field]

function compareFields(messages: Messages, reader: ScopedField, writer: ScopedField, path: string): Problems {
  const now = fieldShape(...reader)
  const before = fieldShape(...writer)
  const { name } = reader[1]
  if (now.kind !== before.kind)
    return [
      problem(
        'FIELD_KIND_CHANGED',
        path,
        `the field ${name} is ${now.text} for the reader and ${before.text} for the writer`,
      ),
    ]
  const types = mergeProblems(
    ...now.types.map((type, at) => compareTypes(messages, type, before.types[at] ?? type, name, path)),
  )
  // A repeated numeric field is encoded differently from a single one.
  const isNumeric = now.kind === 'scalar' && !['string', 'bytes'].includes(now.text)
  if (!isNumeric || (reader[1].label === 'repeated') === (writer[1].label === 'repeated')) return types
  const what = `the field ${name} is repeated for only one of reader and writer`
  return mergeProblems(types, [problem('FIELD_NUMERIC_LABEL_CHANGED', path, what)])
}

interface Shape {
  readonly kind: 'scalar' | 'message' | 'group' | 'map' | 'unknown'
  readonly text: string
  /** The field's type, or the key and value types of a map. */
  readonly types: readonly (string | Declared)[]
}

function fieldShape(message: Declared, field: Field): Shape {
  const { type } = field
  const entry = mapTypes(type)
  const typeOf = (name: string): string | Declared => {
    const declared = isScalar(name) ? null : message.schema.resolve(name, message.fullName)
    return declared?.type.kind === 'enum' ? 'int32' : (declared ?? name)
  }
  if (entry !== null) return { kind: 'map', text: type, types: entry.map(typeOf) }
  const found = typeOf(type)
  if (field.group !== null) return { kind: 'group', text: 'a group', types: [found] }
  if (typeof found === 'string') return { kind: isScalar(found) ? 'scalar' : 'unknown', text: found, types: [found] }
  return { kind: 'message', text: found.name, types: [found] }
}

function compareTypes(
  messages: Messages,
  reader: string | Declared,
  writer: string | Declared,
  field: string,
  path: string,
): Problems {
  if (typeof reader === 'string' && typeof writer === 'string') {
    if (reader === writer || WIRE_COMPATIBLE.some((types) => types.includes(reader) && types.includes(writer)))
      return NONE
    const what = `the field ${field} is ${reader} for the reader and ${writer} for the writer`
    return [problem(isScalar(reader) ? 'FIELD_SCALAR_KIND_CHANGED' : 'FIELD_NAMED_TYPE_CHANGED', path, what)]
  }
  const changed = (what: string): Incompatibility =>
    problem('FIELD_NAMED_TYPE_CHANGED', path, `the field ${field} ${what}`)
  if (typeof reader === 'string' || typeof writer === 'string')
    return [changed('has another type for the reader than for the writer')]
  // Compare names without their packages, which may differ for imported files.
  if (reader.name !== writer.name)
    return [changed(`is a ${reader.name} for the reader and a ${writer.name} for the writer`)]
  if (!reader.isImported && !writer.isImported) return NONE
  const found = messages.problems(reader, writer, pathOf(writer))
  return found.length === 0
    ? NONE
    : mergeProblems(found, [changed(`has the message ${reader.name}, which can't be read`)])
}
