import { html } from '@millrace/base'
import { expect, test } from 'vitest'
import { CUT, jsonMarkup, shownValue, WHOLE } from '../../src/pages/topic/messages/json-text.ts'

const written = (value: unknown, limits = WHOLE): string =>
  html`${jsonMarkup(value, limits).markup}`.text.replaceAll('&quot;', '"')

test('short parts are on one line, and long ones are counted or written out', () => {
  const value = { id: 7, place: { city: 'Paris', zip: '75001' }, notes: ['x'.repeat(400), 'y'.repeat(400)], none: [] }
  expect(written(value, CUT)).toBe(`{
  "id": 7,
  "place": { "city": "Paris", "zip": "75001" },
  "notes": [ <i>2 entries, 808 characters</i> ],
  "none": []
}`)
  expect(written(value)).toContain(`  "notes": [\n    "${'x'.repeat(400)}",\n`)
})

test('fields that were searched for are marked with all that they contain', () => {
  const limits = { ...CUT, marked: new Set(['b']) }
  const value = { a: 1, b: { text: 'x'.repeat(700) }, c: 2 }
  expect(written(value, limits)).toMatch(
    /^{\n  "a": 1,\n  <mark>"b": { <i>1 field, 71\d characters<\/i> }<\/mark>,\n  "c": 2\n}$/,
  )
})

test('a deep value takes no more time and memory than a flat one', () => {
  let value: unknown = Array.from({ length: 300_000 }, () => 1)
  for (let level = 0; level < 180; level++) value = [value]
  expect(jsonMarkup(value, WHOLE).isCut).toBe(true)
  expect(written(value).length).toBeLessThan(5_000_000)
})

test('brackets inside strings do not count as nesting', () => {
  const shown = (text: string): unknown => shownValue({ decoder: 'json', text } as never)
  const deep = `${'["\\"]",'.repeat(300)}1${']'.repeat(300)}`
  expect(typeof shown(deep)).toBe('string')
  const flat = { path: '\\', text: '['.repeat(300), lines: '\n'.repeat(490_000) }
  expect(shown(JSON.stringify(flat))).toEqual(flat)
})
