import { describe, expect, it } from 'vitest'
import { toAvroSchema, fromAvroSchema } from '../../src/converters/avro-schema.ts'
import { decimalBytes, decimalText, unscaledText } from '../../src/converters/decimal.ts'
import { headerConverter } from '../../src/converters/header-text.ts'
import { JSON_CONFIG, JsonConverter } from '../../src/converters/json-converter.ts'
import type { Schema } from '../../src/schema.ts'
import { resolveReferences } from '../../src/settings/config-providers.ts'
import { validConfig } from '../../src/settings/config-values.ts'

/** An input length at which a quadratic algorithm takes long enough to hit the test timeout. */
const LENGTH = 400_000
const digits = '7'.repeat(LENGTH)
const header = (text: string) => headerConverter.decode('t', Buffer.from(text))

describe('a header', () => {
  it.each([
    ['digits', digits],
    ['digits that end with a letter', `${digits}x`],
    ['a number beyond the range of floating-point numbers', '1.5e400'],
  ])('remains text if it is %s', (_what, text) => {
    expect(header(text)).toEqual({ schema: { type: 'string' }, value: text })
  })

  it('keeps the digits of a number that a database can have', () => {
    const text = '7'.repeat(80_000)
    expect(header(text)).toMatchObject({ schema: { type: 'bytes', parameters: { scale: '0' } }, value: text })
  })
})

describe('a decimal', () => {
  const MESSAGE = /the scale -?5000000; it can be 16383 at most/

  it('is refused if its own scale is beyond those of databases', () => {
    expect(() => decimalText(Uint8Array.of(1), 5_000_000)).toThrow(MESSAGE)
    expect(() => unscaledText(1n, -5_000_000)).toThrow(MESSAGE)
    expect(() => decimalBytes('1', 5_000_000)).toThrow(MESSAGE)
  })

  it('is refused if a byte would become thousands of zeros', () => {
    expect(() => decimalText(Uint8Array.of(1), 16_383)).toThrow(/makes more than 2000 zeros/)
    expect(() => decimalText(Uint8Array.of(1), -16_383)).toThrow(/makes more than 2000 zeros/)
    expect(decimalText(Uint8Array.of(1), 1_000)).toBe(`0.${'0'.repeat(999)}1`)
  })

  it('is refused if it has more digits than those of databases', () => {
    expect(() => decimalText(new Uint8Array(LENGTH).fill(7), 0)).toThrow(/more than 147455 digits/)
    expect(() => decimalBytes(digits, 0)).toThrow(/more than 147455 digits/)
    const json = new JsonConverter(validConfig(JSON_CONFIG, { 'schemas.enable': 'false' }))
    expect(() => json.decode('t', Buffer.from(`{"n":${digits}}`))).toThrow(/more than 147455 digits/)
  })

  it('comes back with the most digits that PostgreSQL has', () => {
    const text = `-${'9'.repeat(131_072)}.${'0'.repeat(16_382)}1`
    expect(decimalText(decimalBytes(text, 16_383), 16_383)).toBe(text)
  })

  it.each([0n, 127n, 128n, -128n, -129n, 32_767n, 32_768n, -32_768n, -32_769n, 255n, 256n, -256n])(
    'has as few bytes as %s needs',
    (value) => {
      const bytes = decimalBytes(String(value), 0)
      expect(decimalText(bytes, 0)).toBe(String(value))
      const short = 8 * (bytes.length - 1)
      expect(bytes.length === 1 || BigInt.asIntN(short, value) !== value).toBe(true)
    },
  )
})

it('gives unique names to many anonymous records', () => {
  const fields = Array.from({ length: 30_000 }, (_, at) => ({
    name: `f${at}`,
    schema: { type: 'struct', fields: [] } satisfies Schema,
  }))
  const avro = toAvroSchema({ type: 'struct', name: 'all', fields }) as { readonly fields: readonly { type: object }[] }
  expect(avro.fields.at(-1)?.type).toMatchObject({ name: 'io.confluent.connect.avro.ConnectDefault30000' })
  expect(fromAvroSchema(avro as never).fields?.at(-1)?.schema.name).toBeUndefined()
})

describe('references in a configuration', () => {
  const settings = {
    'config.providers': 'env',
    'config.providers.env.class': 'org.apache.kafka.common.config.provider.EnvVarConfigProvider',
  }

  it.each(['${' + ':'.repeat(LENGTH), '${'.repeat(LENGTH), '${:'.repeat(LENGTH)])(
    'may be unterminated: %.5s',
    async (value) => {
      expect((await resolveReferences({ ...settings, value }))['value'] === value).toBe(true)
    },
  )

  it.each([
    ['a${env:MILLRACE_TEST_A}b${env::MILLRACE_TEST_A}c', 'a1b1c'],
    ['${none:MILLRACE_TEST_A}${plain}$}{', '${none:MILLRACE_TEST_A}${plain}$}{'],
    ['${env:path:MILLRACE_TEST_A}', '1'],
  ])('are replaced in %s', async (value, expected) => {
    process.env['MILLRACE_TEST_A'] = '1'
    expect(await resolveReferences({ ...settings, value })).toMatchObject({ value: expected })
  })
})
