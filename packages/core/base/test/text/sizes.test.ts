import { expect, it } from 'vitest'
import { sizeText } from '../../src/index.ts'

it.each([
  [0, '0 B'],
  [12.4, '12 B'],
  [999, '999 B'],
  [1_000, '1 kB'],
  [999_999, '1 MB'],
  [1_254_000_000, '1.25 GB'],
  [571e9, '571 GB'],
  [999.7e9, '1 TB'],
  [2 ** 53, '9.01 PB'],
])('%d bytes are shown as %s', (bytes, text) => expect(sizeText(bytes)).toBe(text))
