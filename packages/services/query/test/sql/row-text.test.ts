import { expect, it } from 'vitest'
import { csvRows, jsonRows, jsonValue } from '../../src/sql/row-text.ts'

it.each(['=1+1', '+SUM(A1:A2)', '-2+3', '@SUM(1)', ' =1', '＝1'])('%j stays text in a spreadsheet', (text) => {
  expect(csvRows([text], [[text]])).toBe(`'${text}\n'${text}\n`)
})

it('numbers stay numbers, and separators are quoted', () => {
  expect(csvRows(null, [[-5, -5n, '-12.50', 'a;=1', '\t="a"', null]])).toBe(`-5,-5,-12.50,"a;=1","'\t=""a""",\n`)
})

it('JSON keeps long integers, bytes and infinities', () => {
  const row = [2n ** 53n + 1n, Uint8Array.of(1), Infinity, null]
  expect(JSON.stringify(row.map(jsonValue))).toBe('[9007199254740993,{"base64":"AQ=="},"Infinity",null]')
})

it('JSON embeds only what is JSON or a number, and keeps other text as text', () => {
  const long = '12345678901234567890.5'
  const formats = ['json', 'json', 'plain', 'number', 'plain'] as const
  expect(jsonRows({ columns: ['a', 'b', 'c', 'd', 'e'], formats }, [['[1]', '[tea', '[1]', long, long]])).toBe(
    `{"a":[1],"b":"[tea","c":"[1]","d":${long},"e":"${long}"}\n`,
  )
})
