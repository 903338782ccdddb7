import { Readable } from 'node:stream'
import { text as joined } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'
import { decodeChunks, decodeText, truncateText } from '../../src/index.ts'

const bytewise = (bytes: Buffer): Readable => Readable.from(Array.from(bytes, (byte) => Uint8Array.of(byte)))

describe('decodeText', () => {
  const text = 'Grün, заказ'
  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${text}`)],
    ['UTF-16', Buffer.from(`\uFEFF${text}`, 'utf16le')],
    ['UTF-16 with the high byte first', Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
  ])('reads %s, also byte by byte', async (_, bytes) => {
    expect(decodeText(bytes)).toBe(text)
    expect(await joined(decodeChunks(bytewise(bytes)))).toBe(text)
  })

  it.each([
    ['line 3 is not text in UTF-8', Buffer.from('a\r\nb\rGrün', 'latin1')],
    ['line 1 is not text in UTF-8', Buffer.from('é').subarray(0, 1)],
    ['line 2 is not text in UTF-16LE', Buffer.from('\uFEFFa\n\uD800', 'utf16le')],
    ['it looks like UTF-16, but has no byte order mark', Buffer.from(text, 'utf16le')],
    ['it looks like UTF-16, but has no byte order mark', Buffer.from(text, 'utf16le').swap16()],
  ])('refuses bytes of which %s', async (problem, bytes) => {
    expect(() => decodeText(bytes)).toThrow(problem)
    await expect(joined(decodeChunks(bytewise(bytes)))).rejects.toThrow(problem.replace(/line \d/, 'it'))
  })

  it('uses the given encoding, unless there is a byte order mark', () => {
    expect(decodeText(Buffer.from('café \x80', 'latin1'), 'windows-1252')).toBe('café €')
    expect(decodeText(Buffer.from('\uFEFFcafé'), 'windows-1252')).toBe('café')
  })

  it.each(['ab', 'a\0'])('closes the stream %j if it is not read to its end', async (start) => {
    const stream = bytewise(Buffer.from(`${start}cdef`))
    const chunks = decodeChunks(stream)
    await chunks.next().catch(() => undefined)
    await chunks.return(undefined)
    expect(stream.destroyed).toBe(true)
  })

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
