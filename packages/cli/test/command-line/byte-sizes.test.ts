import { expect, it } from 'vitest'
import { parseSize } from '../../src/byte-sizes.ts'

it.each([
  ['50MB', 50e6],
  ['1.5 GB', 1.5e9],
  ['500kb', 500e3],
  ['2MiB', 2 ** 21],
  ['7', 7],
])('%s is a size', (text, bytes) => expect(parseSize(text)).toBe(bytes))

it.each(['', '0', '-5', '50MB/s', '10 TB of data', '0.1', '1e9'])('%j is not a size', (text) =>
  expect(() => parseSize(text)).toThrow('such as 50MB'),
)
