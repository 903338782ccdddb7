import { expect, it } from 'vitest'
import { parseProperties } from '../../src/index.ts'

it('a properties file can be in Latin-1, as Java writes it, and begin with a byte-order mark', () => {
  const text = 'log.dirs=/tmp/café\n'
  for (const file of [Buffer.from(text, 'latin1'), Buffer.from(`\uFEFF${text}`), `\uFEFF${text}`])
    expect(parseProperties(file)).toEqual([{ key: 'log.dirs', value: '/tmp/café', line: 1 }])
})

it('a properties file in UTF-16 without a byte order mark is not taken for Latin-1', () =>
  expect(() => parseProperties(Buffer.from('a=é', 'utf16le'))).toThrow('no byte order mark'))
