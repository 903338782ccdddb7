import type { Draw } from '@millrace/base'
import protobufjs, { type Field, type Type } from 'protobufjs'
import { expect, test } from 'vitest'
import { protobuf } from '../../src/languages/protobuf/protobuf.ts'
import { eachDrawn } from './drawn.ts'

const SCALARS = [
  'int32',
  'int64',
  'uint32',
  'sint32',
  'sint64',
  'bool',
  'fixed32',
  'sfixed32',
  'double',
  'float',
  'string',
  'bytes',
]
const TYPES = [...SCALARS, 'Inner', 'Inner', 'Kind']

interface FieldPlan {
  readonly label: string
  readonly type: string
  readonly number: number
  /** The name of the field's oneof, or '' if it has none. */
  readonly oneof: string
}

function fields(draw: Draw): readonly FieldPlan[] {
  return draw.subset([1, 2, 3, 4], 70).map((number) => field(draw, number))
}

function field(draw: Draw, number: number): FieldPlan {
  if (draw.chance(10)) return { label: '', type: `map<string, ${draw.pick(TYPES)}>`, number, oneof: '' }
  if (draw.chance(20)) return { label: '', type: draw.pick(TYPES), number, oneof: draw.pick(['x', 'y']) }
  return { label: draw.pick(['', '', 'optional ', 'repeated ']), type: draw.pick(TYPES), number, oneof: '' }
}

/** Evolves a message by removing, adding and changing fields. */
function changed(draw: Draw, plans: readonly FieldPlan[]): readonly FieldPlan[] {
  const kept = plans.filter(() => draw.chance(90))
  const others = kept.map((plan) => (draw.chance(15) ? field(draw, plan.number) : plan))
  return draw.chance(30) ? [...others, field(draw, 5)] : others
}

function text(outer: readonly FieldPlan[], inner: readonly FieldPlan[]): string {
  const message = (name: string, plans: readonly FieldPlan[]): string => {
    const line = ({ label, type, number }: FieldPlan): string => `${label}${type} f${number} = ${number};`
    const oneofs = ['x', 'y'].map((name) => {
      const within = plans.filter(({ oneof }) => oneof === name)
      return within.length === 0 ? '' : `oneof ${name} { ${within.map(line).join(' ')} }`
    })
    return `message ${name} { ${plans
      .filter(({ oneof }) => oneof === '')
      .map(line)
      .join(' ')} ${oneofs.join(' ')} }`
  }
  const always = { label: '', type: 'Inner', number: 6, oneof: '' }
  return `syntax = "proto3"; ${message('Outer', [...outer, always])} ${message('Inner', inner)} enum Kind { A = 0; B = 1; }`
}

function typeOf(text: string): Type {
  return protobufjs.parse(text, new protobufjs.Root()).root.resolveAll().lookupType('Outer')
}

/** Generates a message with small numbers, which mean the same in all wire-compatible types. */
function value(draw: Draw, type: Type, depth: number): object {
  const one = (field: Field): unknown => {
    if (field.resolvedType instanceof protobufjs.Type) return value(draw, field.resolvedType, depth - 1)
    if (field.type === 'string') return 'abc'
    if (field.type === 'bytes') return Buffer.from('abc')
    return field.type === 'bool' ? true : 1
  }
  const isSet = (field: Field): boolean =>
    depth > 0 && draw.chance(70) && (field.partOf?.oneof[0] ?? field.name) === field.name
  const set = type.fieldsArray.map((field) => field.resolve()).filter(isSet)
  const entries = set.map((field) => {
    const value = one(field)
    // Fill a repeated field with identical items. A reader that declares the field as singular merges the items, and so
    // still gets the same value.
    return [field.name, field.map ? { k: value } : field.repeated ? [value, value] : value]
  })
  return Object.fromEntries(entries) as object
}

/** Whether every field that the reader knows decodes to the value that was written. */
function isReadable(reader: Type, written: Type, message: object): boolean {
  try {
    const read = reader.decode(written.encode(written.fromObject(message)).finish())
    return agrees(reader, reader.toObject(read), message as Readonly<Record<string, unknown>>)
  } catch {
    return false
  }
}

function agrees(
  type: Type,
  read: Readonly<Record<string, unknown>>,
  written: Readonly<Record<string, unknown>>,
): boolean {
  return type.fieldsArray.every(({ name, resolvedType }) => {
    if (written[name] === undefined) return read[name] === undefined
    const [now, before] = [read[name], written[name]].map((content) => [content].flat().at(-1))
    if (now === undefined) return false
    if (!(resolvedType instanceof protobufjs.Type)) return plain(now) === plain(before)
    return typeof before === 'object' && agrees(resolvedType, now as typeof read, before as typeof written)
  })
}

/** Converts numbers, booleans, enums, strings and bytes to text, so that they can be compared across types. */
function plain(value: unknown): string {
  if (value instanceof Uint8Array) return Buffer.from(value).toString()
  if (typeof value === 'object' && value !== null && 'k' in value) return plain(value.k)
  return typeof value === 'boolean' ? String(Number(value)) : String(value)
}

test('a compatible reader finds what was written, and most others do not', async () => {
  const seen = { compatible: 0, unreadable: 0, unclear: 0 }
  await eachDrawn('protobuf', 150, (draw) => {
    const plans = [fields(draw), fields(draw)] as const
    const writer = text(...plans)
    const reader = draw.chance(80)
      ? text(changed(draw, plans[0]), changed(draw, plans[1]))
      : text(fields(draw), fields(draw))
    const problems = protobuf.parse(reader, []).problems(protobuf.parse(writer, []))
    const [target, source] = [typeOf(reader), typeOf(writer)]
    const failed = Array.from({ length: 30 }, () => value(draw, source, 3)).find(
      (sample) => !isReadable(target, source, sample),
    )
    if (problems.length === 0 && failed !== undefined)
      throw new Error(`counts as compatible: ${JSON.stringify({ writer, reader, failed })}`)
    seen[problems.length === 0 ? 'compatible' : failed === undefined ? 'unclear' : 'unreadable']++
  })
  expect(seen.compatible).toBeGreaterThan(seen.unreadable / 4)
  expect(seen.unreadable).toBeGreaterThan(4 * seen.unclear)
})
