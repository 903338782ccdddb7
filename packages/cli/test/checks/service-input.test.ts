import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it, vi } from 'vitest'
import { type InputOptions, readInputs } from '../../src/service-input.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-input-'))
afterAll(() => rmSync(directory, { recursive: true }))

function read(content: string | Buffer, options: InputOptions = {}): unknown {
  const file = join(directory, 'day=1.jsonl')
  writeFileSync(file, content)
  return readInputs([`orders=${file}`], options)['orders']
}

it.each(['utf8', 'utf16le'] as const)('skips the BOM and blank lines in %s, and keeps duplicates', (encoding) => {
  expect(read(Buffer.from('\ufeffä\r\n\r\n  \r\nä\r\nb', encoding))).toEqual([
    { value: 'ä' },
    { value: 'ä' },
    { value: 'b' },
  ])
})

it('takes keys from a separator or a field, without rounding numbers', () => {
  expect(read('ann\ta\tb', { keySeparator: '\\t' })).toEqual([{ key: 'ann', value: 'a\tb' }])
  expect(read('[\n{"user": {"id": 9007199254740993}}\n]', { keyField: 'user.id' })).toEqual([
    { key: '9007199254740993', value: '{"user":{"id":9007199254740993}}' },
  ])
})

it('reads the lines of consume --json as records, unless they are said to be values', () => {
  const line = '{"partition":9,"key":{"base64":"/w=="},"value":null,"headers":[{"key":"a","value":"b"}]}'
  using stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  expect(read(line)).toEqual([{ key: Buffer.of(255), value: null, headers: [{ key: 'a', value: Buffer.from('b') }] }])
  expect(read(line, { inputFormat: 'values' })).toEqual([{ value: line }])
  expect(stderr).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('use --input-format values'))
})

it('names the line that it cannot read', () => {
  expect(() => read('{"id":1}\n\n{}', { keyField: 'id' })).toThrow('line 3: it is not JSON with the field id')
  expect(() => read('\n')).toThrow('has no records')
})

it.each([
  ['{"key":"a","value":1}\n{"key":"b","value":2,}', 2],
  ['{"key":"a","value":1}\n{"key":"b","vaule":2}', 2],
  ['[\n{"id":1},\n]', 1],
  ['{\n  "id": 1\n}\n{\n  "id": 2\n}', 1],
  ["{'id': 1}", 1],
])('refuses %j, unless its lines are said to be values', (text, line) => {
  expect(() => read(text)).toThrow(`line ${line}: `)
  expect(read(text, { inputFormat: 'values' })).toEqual(text.split('\n').map((value) => ({ value })))
})

it('reads text in brackets as text', () => {
  expect(read('[INFO] a\n[2026-01-01] b')).toHaveLength(2)
})
