import { describe, expect, test } from 'vitest'
import { InvalidSchema, LANGUAGES, type ResolvedReference, type SchemaType } from '../../src/languages/language.ts'

function numbers(count: number): readonly number[] {
  return Array.from({ length: count }, (_, at) => at)
}

function parse(type: SchemaType, schema: unknown) {
  return LANGUAGES[type].parse(typeof schema === 'string' ? schema : JSON.stringify(schema), [])
}

/** Schemas in which each type refers to the next type twice, giving 2^100 paths from the first to the last. */
const BRANCHING: readonly (readonly [SchemaType, (last: string) => unknown])[] = [
  [
    'AVRO',
    (last) =>
      numbers(100).reduce<object>(
        (inner, at) => {
          const name = `R${at}`
          const fields = [
            { name: 'a', type: inner },
            { name: 'b', type: at === 0 ? last : `R${at - 1}` },
          ]
          return { type: 'record', name, fields }
        },
        { type: last },
      ),
  ],
  [
    'JSON',
    (last) => ({
      $ref: '#/definitions/0',
      definitions: numbers(101).map((at) => {
        const next = { $ref: `#/definitions/${at + 1}` }
        return at === 100 ? { type: last === 'int' ? 'integer' : last } : { properties: { a: next, b: next } }
      }),
    }),
  ],
  [
    'PROTOBUF',
    (last) => {
      const type = last === 'int' ? 'int32' : last
      const messages = numbers(100).map((at) => `message M${at} { M${at + 1} a = 1; M${at + 1} b = 2; }`)
      return `${messages.join('\n')} message M100 { ${type} a = 1; }`
    },
  ],
]

describe('a comparison ends', () => {
  test.each(BRANCHING)('of %s types that are used in many ways', (type, schema) => {
    const [writer, reader] = [parse(type, schema('int')), parse(type, schema('string'))]
    expect(writer.problems(parse(type, schema('int')))).toEqual([])
    const found = reader.problems(writer)
    expect(found.length).toBeGreaterThan(0)
    expect(found.length).toBeLessThanOrEqual(100)
  })

  test('of unions of hundreds of events, to which others are added', () => {
    const fields = numbers(10).map((at) => ({ name: `f${at}`, type: ['null', 'string'], default: null }))
    const record = (name: string): unknown => ({ type: 'record', name, fields })
    const object = (name: string): unknown => {
      const properties = Object.fromEntries(fields.map((field) => [field.name, { type: 'string' }]))
      return { type: 'object', properties: { type: { const: name }, ...properties }, required: ['type'] }
    }
    const events = numbers(500).map((at) => `E${at}`)
    const later = events.toSpliced(250, 0, 'New')
    const avro = [later, events].map((names) => parse('AVRO', names.map(record)))
    const json = [later, events].map((names) => parse('JSON', { oneOf: names.map(object) }))
    for (const [reader, writer] of [avro, json]) expect(reader?.problems(writer as typeof reader)).toEqual([])
  })

  test('with an error if each branch of a large union must be compared with all others', () => {
    const union = (name: string): unknown =>
      numbers(2000).map((at) => ({ type: 'record', name: `${name}${at}`, fields: [] }))
    expect(() => parse('AVRO', union('A')).problems(parse('AVRO', union('B')))).toThrow('because it takes too long')
  })

  test('with an error if the types are a very long chain', () => {
    const chain = (last: string): unknown => ({
      $ref: '#/definitions/0',
      definitions: numbers(5001).map((at) =>
        at === 5000 ? { type: last } : { items: { $ref: `#/definitions/${at + 1}` } },
      ),
    })
    expect(() => parse('JSON', chain('string')).problems(parse('JSON', chain('number')))).toThrow('nested too deeply')
  })

  test('with an error for patterns of properties that take long', () => {
    const schema = (name: string): unknown => ({
      properties: Object.fromEntries(numbers(2000).map((at) => [`${name}${'a'.repeat(30)}${at}`, { type: 'string' }])),
      patternProperties: { [`^(a+)+$`]: {}, [`((a{900}){900}){900}`]: {}, [`(a|aa)+$`.repeat(100)]: {} },
    })
    expect(() => parse('JSON', schema('x')).problems(parse('JSON', schema('y')))).toThrow('because it takes too long')
  })

  test.each([
    ['^a', 2],
    ['^(a?){9}', 2],
    ['^[a-z0-9]{1,256}$', 2],
    ['^(a?){900}', 0],
    ['^(a?){900,}', 0],
    ['^(a?){9,900}', 0],
  ])('by skipping property patterns whose repetitions expand too far (%s)', (pattern, count) => {
    const patternProperties = { [pattern]: { type: 'string' } }
    const writer = parse('JSON', { type: 'object', patternProperties, properties: { a: { type: 'integer' } } })
    expect(parse('JSON', { type: 'object', patternProperties }).problems(writer)).toHaveLength(count)
  })
})

describe('a schema is refused', () => {
  test.each<[string, SchemaType, string]>([
    ['deep JSON', 'AVRO', '['.repeat(100_000) + ']'.repeat(100_000)],
    ['deep JSON', 'JSON', '{"not":'.repeat(100_000) + '{}' + '}'.repeat(100_000)],
    ['messages in messages', 'PROTOBUF', 'message A {'.repeat(50_000)],
    ['options in options', 'PROTOBUF', `option a = ${'{ a '.repeat(50_000)}`],
    [
      'many indented lines',
      'PROTOBUF',
      `${'message A {'.repeat(55)}\n/*a${'\n'.repeat(50_000)}b*/ int32 a = 1;${'}'.repeat(55)}`,
    ],
    ['much text', 'AVRO', `"${'a'.repeat(1_100_000)}"`],
    ['text without an end', 'JSON', `"${'\\"'.repeat(400_000)}`],
    ['a long name that is used often', 'PROTOBUF', `package ${'a'.repeat(2000)}; message M { M a = 1; }`],
    [
      'a long name that is used often',
      'AVRO',
      `{"type":"record","name":"R","namespace":"${'a'.repeat(2000)}","fields":[]}`,
    ],
    ['comments without an end', 'PROTOBUF', '/* '.repeat(300_000)],
    ['comments without an end', 'AVRO', '/* '.repeat(300_000)],
    ['text without an end', 'AVRO', `"${'\\"'.repeat(400_000)}`],
  ])('for %s in %s', (_, type, schema) => {
    expect(() => parse(type, schema)).toThrow(InvalidSchema)
  })

  test('for too many references, and not for some that are used in many ways', () => {
    const reference = (name: string, references: readonly ResolvedReference[]): ResolvedReference => ({
      name,
      schema: 'message A {}',
      references,
    })
    const many = numbers(1001).map((at) => reference(`${at}.proto`, []))
    expect(() => LANGUAGES.PROTOBUF.parse('message B {}', many)).toThrow('more than 1000 references')
    let used = [reference('0.proto', [])]
    for (const at of numbers(60)) used = [reference(`a${at}.proto`, used), reference(`b${at}.proto`, used)]
    expect(LANGUAGES.PROTOBUF.parse('message B {}', used).name).toBe('B')
  })

  test('for references that are very large together', () => {
    const large = numbers(5).map((at) => ({ name: `${at}`, schema: `"${'a'.repeat(1_000_000)}"`, references: [] }))
    expect(() => LANGUAGES.JSON.parse('{}', large)).toThrow('more than 4194304 characters together')
  })

  test('with format=resolved, if its references are a very long chain', () => {
    const references = numbers(900).map((at) => {
      const fields = at === 0 ? [] : [{ name: 'a', type: `R${at - 1}` }]
      return { name: `R${at}`, schema: JSON.stringify({ type: 'record', name: `R${at}`, fields }), references: [] }
    })
    const schema = LANGUAGES.AVRO.parse('{"type":"array","items":"R899"}', references)
    expect(schema.canonical).toBe('{"type":"array","items":"R899"}')
    expect(() => schema.formatted('resolved')).toThrow('nested deeper than 500 levels')
  })
})
