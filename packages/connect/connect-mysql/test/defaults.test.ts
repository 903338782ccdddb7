import { expect, test } from 'vitest'
import { normalizeDefault } from '../src/tables/defaults.ts'

test.each([
  ['datetime', 0, '2020-1-2 3:4', '2020-01-02 03:04:00'],
  ['datetime', 3, '2020-01-02', '2020-01-02 00:00:00.000'],
  ['time', 0, '10:30:5', '10:30:05'],
  ['time', 2, '-1 2:3:4.5', '-26:03:04.50'],
])('the default of a %s(%i) that is spelled %s is %s, as a query returns it', (name, precision, written, text) => {
  expect(normalizeDefault({ name, sizes: [precision], labels: [], isUnsigned: false }, written)).toBe(text)
})
