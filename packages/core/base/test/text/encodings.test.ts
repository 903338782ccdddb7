import { describe, expect, it } from 'vitest'
import { truncateText, decodeText } from '../../src/index.ts'

describe('decodeText', () => {
  const text = 'Grün, заказ'
  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${text}`)],
    ['UTF-16', Buffer.from(`\uFEFF${text}`, 'utf16le')],
    ['UTF-16 with the high byte first', Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
    ['UTF-16 without a byte order mark', Buffer.from(text, 'utf16le')],
    ['the same with the high byte first', Buffer.from(text, 'utf16le').swap16()],
  ])('reads %s', (_, bytes) => expect(decodeText(bytes)).toBe(text))

  it('reads other bytes as Latin-1, as Java does', () =>
    expect(decodeText(Buffer.from('Grün, café', 'latin1'))).toBe('Grün, café'))

  it('decodes empty input as an empty string', () => expect(decodeText(new Uint8Array())).toBe(''))
})

describe('truncateText', () => {
  it('truncates long text without splitting a character', () =>
    expect(['', 'abc', 'abcd', 'ab😀', 'a😀b'].map((text) => truncateText(text, 3))).toEqual([
      '',
      'abc',
      'abc',
      'ab',
      'a😀',
    ]))
})
