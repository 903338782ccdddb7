import type { Draw } from '@millrace/base'
import { double, type DrawnSchema, type Sample, varint, zigzag } from './drawn-schema.ts'

/** A type with a sample value. The bytes exclude the field's tag. */
interface DrawnType extends Sample {
  readonly name: string
  readonly wire: number
  readonly file?: string
}

interface DrawnField extends Sample {
  readonly text: string
  readonly key: string
  /** Set if the compiler generates a nested message for the field. */
  readonly hidden: 'map' | 'group' | null
}

const sized = (bytes: Buffer): Buffer => Buffer.concat([varint(bytes.length), bytes])
const tag = (number: number, wire: number): Buffer => varint(number * 8 + wire)
const message = (name: string, file: string, value: unknown, hex: string): DrawnType => {
  return { name, file, wire: 2, value, bytes: sized(Buffer.from(hex, 'hex')) }
}

const MONEY = 'syntax = "proto3"; package com.shop.common; message Cents { sint32 amount = 1; }'
const TYPES: readonly DrawnType[] = [
  { name: 'int32', wire: 0, value: -3, bytes: varint(-3) },
  { name: 'sint64', wire: 0, value: 2n ** 62n, bytes: zigzag(2n ** 62n) },
  { name: 'bool', wire: 0, value: true, bytes: varint(1) },
  { name: 'double', wire: 1, value: 0.1, bytes: double(0.1) },
  { name: 'string', wire: 2, value: 'grüß', bytes: sized(Buffer.from('grüß')) },
  { name: 'bytes', wire: 2, value: Buffer.of(255), bytes: sized(Buffer.of(255)) },
  { name: 'Kind', wire: 0, value: 'RARE', bytes: varint(1) },
  { name: 'google.type.DayOfWeek', file: 'google/type/dayofweek.proto', wire: 0, value: 'MONDAY', bytes: varint(1) },
  message('google.type.Money', 'google/type/money.proto', { currencyCode: 'E', units: 5, nanos: 0 }, '0a01451005'),
  message('.google.type.Interval', 'google/type/interval.proto', { startTime: new Date(1000) }, '0a020801'),
  message('google.protobuf.SourceContext', 'google/protobuf/source_context.proto', { fileName: 'a' }, '0a0161'),
  message('google.protobuf.Struct', 'google/protobuf/struct.proto', { a: true }, '0a070a016112022001'),
  message('common.Cents', 'cents.proto', { amount: 1 }, '0802'),
]
const OPTIONS = [
  '(note) = "a"',
  '(validate.rules).string = { in: ["a", "b"], min_len: 1 }',
  '(ui) = < label: "a" hints { [x.y]: -inf } >',
  'deprecated = true',
]
const EXTRAS = [
  'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { optional string note = 50000; }',
  'import "validate/validate.proto";',
  'service Shop { rpc Buy (elsewhere.Request) returns (elsewhere.Answer); }',
]

/** Generates .proto files with standard imports, custom options, and nested messages after maps and groups. */
export function drawnProtobuf(draw: Draw): DrawnSchema {
  const syntax = draw.pick(['proto2', 'proto3'])
  const files = new Set<string>()
  const fields = draw.subset([1, 2, 3, 4, 5], 70).map((number) => drawnField(draw, { number, syntax, files }))
  const isCompiled = draw.chance(40)
  const countsHidden = isCompiled || draw.chance(50)
  // If the schema is not registered in compiled form, a record's message index can be ambiguous. Give the nested
  // messages different field numbers, so that the decoder can tell them apart.
  const nested = [0, 1, 2].map((at) => ({ name: `Part${at}`, number: countsHidden && !isCompiled ? at + 1 : 1 }))
  const before = fields.filter(({ hidden }) => hidden === 'group' || (hidden === 'map' && countsHidden)).length
  const fault = draw.chance(10) ? draw.pick(['Missing', 'duplicate id']) : null
  const faulty = fault === 'Missing' ? 'optional Missing m = 9;' : 'optional bool a = 9; optional bool b = 9;'
  const schema = `syntax = "${syntax}"; package com.shop.orders;
    ${Array.from(files, (file) => `import "${file}";`).join(' ')} ${draw.subset(EXTRAS, 30).join(' ')}
    enum Kind { PLAIN = 0; RARE = 1; }
    message First { ${fault === null ? '' : faulty} }
    message Order {
      ${fields.map(({ text }) => text).join('\n')}
      ${nested.map(({ name, number }, at) => `message ${name} { optional string text${at} = ${number}; }`).join('\n')}
    }`
  const order = {
    message: 'Order',
    indexes: Buffer.concat([1, 1].map(zigzag)),
    value: Object.fromEntries(fields.map(({ key, value }) => [key, value])),
    bytes: Buffer.concat(fields.map(({ bytes }) => bytes)),
  }
  const parts = nested.map(({ name, number }, at) => ({
    message: `Order.${name}`,
    indexes: Buffer.concat([2, 1, before + at].map(zigzag)),
    value: { [`text${at}`]: 'a' },
    bytes: Buffer.concat([tag(number, 2), sized(Buffer.from('a'))]),
  }))
  const references = files.has('cents.proto') ? [{ name: 'cents.proto', schema: MONEY }] : []
  return { type: 'PROTOBUF', schema, references, isCompiled, fault, records: fault === null ? [order, ...parts] : [] }
}

function drawnField(
  draw: Draw,
  { number, syntax, files }: { readonly number: number; readonly syntax: string; readonly files: Set<string> },
): DrawnField {
  const type = draw.pick(TYPES)
  if (type.file !== undefined) files.add(type.file)
  const options = draw.subset(OPTIONS, 15)
  const end = `${type.name} my_field${number} = ${number}${options.length === 0 ? '' : ` [${options.join(', ')}]`};`
  const at = (fieldNumber: number): Buffer => Buffer.concat([tag(fieldNumber, type.wire), type.bytes])
  const plain = { key: `myField${number}`, value: type.value, bytes: at(number), hidden: null }
  const shape = draw.pick(['plain', 'optional', 'repeated', 'oneof', 'map', syntax === 'proto2' ? 'group' : 'map'])
  if (shape === 'repeated') return { ...plain, text: `repeated ${end}`, value: [type.value] }
  if (shape === 'oneof') return { ...plain, text: `oneof myField${number}_or { ${end} }` }
  if (shape === 'map') {
    const entry = Buffer.concat([tag(1, 2), sized(Buffer.from('k')), at(2)])
    const text = `map<string, ${end.replace(' ', '> ')}`
    return {
      ...plain,
      text,
      value: { k: type.value },
      bytes: Buffer.concat([tag(number, 2), sized(entry)]),
      hidden: 'map',
    }
  }
  if (shape !== 'group')
    return { ...plain, text: `${shape === 'plain' && syntax === 'proto3' ? '' : 'optional '}${end}` }
  return {
    text: `optional group Group${number} = ${number} { optional ${type.name} inner = 8; }`,
    key: `group${number}`,
    value: { inner: type.value },
    bytes: Buffer.concat([tag(number, 3), at(8), tag(number, 4)]),
    hidden: 'group',
  }
}
