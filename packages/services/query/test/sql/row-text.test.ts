import { expect, it } from 'vitest'
import { csvRows } from '../../src/sql/row-text.ts'

it.each(['=1+1', '+SUM(A1:A2)', '-2+3', '@SUM(1)', ' =1', '＝1'])('%j stays text in a spreadsheet', (text) => {
  expect(csvRows([text], [[text]])).toBe(`'${text}\n'${text}\n`)
})

it('numbers stay numbers, and separators are quoted', () => {
  expect(csvRows(null, [[-5, -5n, '-12.50', 'a;=1', '\t="a"', null]])).toBe(`-5,-5,-12.50,"a;=1","'\t=""a""",\n`)
})
