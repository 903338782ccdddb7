import type { ConsumedRecord } from '@millrace/client'
import { describe, expect, it } from 'vitest'
import { compileFilter, RecordDecoder } from '../../src/index.ts'

const VALUE =
  '{"status":"new","total":null,"id":9007199254740993,"items":[{"name":"Tea"}],"customer":{"country":"DE","first-name":"Ada"},"paid":true,"code":"5"}'

const RECORD: ConsumedRecord = {
  topic: 'orders',
  partition: 2,
  offset: 70,
  timestamp: Date.UTC(2026, 0, 31, 12),
  key: Buffer.from('c-20417'),
  value: Buffer.from(VALUE),
  headers: [{ key: 'trace', value: Buffer.from('abc') }],
}

function matches(text: string, changes: Partial<ConsumedRecord> = {}): boolean {
  return compileFilter(text).matches({ ...RECORD, ...changes }, new RecordDecoder())
}

describe('a condition', () => {
  it('matches a pattern against a field as it is written, as SQL does', () => {
    const record = { value: Buffer.from('{"paid":true,"total":1.50}') }
    expect(matches("value.paid like 'true' and value.total like '%.50'", record)).toBe(true)
    expect(matches("value.paid like '1'", record)).toBe(false)
  })

  it.each([
    'value.total == null',
    'value.nosuch is null',
    'value.status is not null',
    "key = 'c-20417'",
    'key = "c-20417"',
    "value->>'status' = 'new'",
    "value->'customer'->>'country' = 'DE' AND NOT value.paid = false",
    "value->>'$.customer.country' in ('AT', 'DE')",
    "value->>'customer'.\"first-name\" = 'Ada'",
    "value.items[0].name like 't_%a' or 1 = 2",
    "value.items.0.name = 'Tea'",
    'value.id = 9007199254740993 && value.id > 5',
    'value.code = 5 and value.code >= 4.5',
    '(offset between 60 and 70) and partition != 1',
    "time >= '2026-01-31T12:00Z' and time < '2026-02-01'",
    "headers.trace = 'abc'",
    'value like \'%"status":"new"%\'',
    'error is null',
    "value->>'$.items[0].name' = 'Tea' and value->>'$.items[#-1].name' = 'Tea' and value->'items'->-1->>'name' = 'Tea'",
    `value->>'$.customer."first-name"' = 'Ada'`,
    `time = ${Date.UTC(2026, 0, 31, 12)} and time in ('2026-01-31 13:00+01:00')`,
    '! (value.paid = false || offset < 3)',
  ])('%s matches', (text) => {
    expect(compileFilter(text).kind).toBe('condition')
    expect(matches(text)).toBe(true)
  })

  it.each([
    'value.id = 9007199254740992',
    "value.nosuch != 'new'",
    'value.toString is not null',
    'value.total > 0',
    'not value.total > 0',
    'value.status > 5',
    "value.customer = 'DE'",
    "key like 'c-2041'",
    "time > '2026-01-31T12:00:00Z'",
  ])('%s does not match', (text) => {
    expect(matches(text)).toBe(false)
  })

  it('finds deletions and text', () => {
    expect(matches('value is null', { value: null })).toBe(true)
    expect(matches('value is null', { value: Buffer.from('null') })).toBe(false)
    expect(matches("value = 'tea'", { value: Buffer.from('tea') })).toBe(true)
    expect(matches("value.status = 'new'", { value: Buffer.from('{"status":') })).toBe(false)
  })

  it.each([
    'value.total == null',
    'not value.total is not null',
    "value.status != 'paid'",
    "not value.status = 'paid'",
    "value.status not in ('paid')",
    "value.status not like 'p%'",
  ])('%s finds no deletions, text and what cannot be decoded', (text) => {
    expect(matches(text)).toBe(true)
    const others = [null, 'tea', '{"status":', '\0\0\0\0\x07tea']
    for (const value of others) {
      expect(matches(text, { value: value === null ? null : Buffer.from(value) })).toBe(false)
      expect(matches(`${text} or partition = 2`, { value: value === null ? null : Buffer.from(value) })).toBe(true)
    }
  })

  it('distinguishes deletions and what cannot be decoded', () => {
    const value = Buffer.from('\0\0\0\0\x07tea')
    expect(matches('value is null', { value })).toBe(false)
    expect(matches('value is not null', { value })).toBe(false)
    expect(matches('error is not null', { value })).toBe(true)
    expect(matches('error is null and value is null', { value: null })).toBe(true)
  })

  it.each([
    ["status = 'new'", /no column status \(at character 1\)/, /value\.status/],
    ["value.status = 'new' and total > 5", /no column total \(at character 26\)/, /value\.total/],
    [
      'value.status =',
      /Expected a column or value, but found the end of the condition \(at character 15\)/,
      /Write a condition/,
    ],
    ['key = 5 5', /Expected "and", "or" or the end, but found "5" \(at character 9\)/, /Write/],
    ['(key = 5', /Expected "\)", but found the end/, /Write/],
    ["time > 'noon'", /"noon" is not a valid time \(at character 8\)/, /2026-/],
    ["time > '2026-02-30'", /"2026-02-30" is not a valid time/, /2026-/],
    ["value->>'$items' = 1", /is not a valid path/, /items\[0\]/],
    ['headers = 5', /name of a header/, /Write/],
    [`${'('.repeat(5_000)}key = 1`, /too long/, /Write/],
  ])('says where %s is wrong', (text, problem, fix) => {
    expect(() => compileFilter(text)).toThrow(problem)
    expect(() => compileFilter(text)).toThrow(
      expect.objectContaining({ fix: expect.stringMatching(fix) as string }) as Error,
    )
  })

  it('with many wildcards takes no longer than others', () => {
    expect(matches(`value like '${'%a'.repeat(49)}b'`, { value: Buffer.from('a'.repeat(1_000_000)) })).toBe(false)
    expect(() => compileFilter(`value like '${'%a'.repeat(51)}'`)).toThrow(/at most 100 characters/)
  })
})

describe('text', () => {
  it('is looked for in the key, the value and the headers', () => {
    for (const text of ['20417', '"status":"new"', 'abc', 'trace', 'first-name', '"DE"', 'a key is no condition'])
      expect(compileFilter(text).kind).toBe('text')
    expect(['20417', '"DE"', 'abc', 'Ada'].map((text) => matches(text))).toEqual([true, true, true, true])
    expect(matches('nosuch')).toBe(false)
    expect(matches('"key = 5"', { value: Buffer.from('the key = 5') })).toBe(true)
  })

  it.each([
    ['Müller', String.raw`{"name": "M\u00fcller"}`],
    ['https://shop/🍵', String.raw`["https:\/\/shop\/\ud83c\udf75"]`],
    ['c-20417', '\0\0\0\0\x01\x0ec-20417'],
    ['0102', '\x01\x02'],
  ])('%s is found in %j', (text, value) => {
    expect(matches(text, { value: Buffer.from(value), key: null })).toBe(true)
  })
})
