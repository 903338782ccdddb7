import { describe, expect, it } from 'vitest'
import { FrameAssembler } from '../../src/cluster/frame-assembler.ts'

function frame(text: string): Buffer {
  const body = Buffer.from(text)
  const head = Buffer.alloc(4)
  head.writeInt32BE(body.length)
  return Buffer.concat([head, body])
}

function assembled(chunks: readonly Buffer[], max = 1_000): string[] {
  const found: string[] = []
  const assembler = new FrameAssembler(max, (body) => found.push(Buffer.from(body).toString()))
  for (const chunk of chunks) assembler.push(chunk)
  return found
}

describe('the frame assembler', () => {
  it('finds the same frames in chunks of any size', () => {
    const all = Buffer.concat([frame('first'), frame('second frame'), frame('third')])
    for (let size = 1; size <= all.length; size++) {
      const chunks = Array.from({ length: Math.ceil(all.length / size) }, (_, at) =>
        all.subarray(at * size, (at + 1) * size),
      )
      expect(assembled(chunks)).toEqual(['first', 'second frame', 'third'])
    }
  })

  it('finds the same frames in a stream that is read into its memory', () => {
    const texts = ['small', 'large '.repeat(50_000), 'small again', 'x'.repeat(65_536 - 4), 'last']
    const stream = Buffer.concat(texts.map(frame))
    const found: Uint8Array[] = []
    const assembler = new FrameAssembler(1_000_000, (body) => found.push(body))
    for (let at = 0; at < stream.length;) {
      const readBuffer = assembler.readBuffer()
      const bytes = stream.copy(readBuffer, 0, at)
      assembler.push(readBuffer.subarray(0, bytes))
      at += bytes
    }
    // Overwrite the read buffer to check that returned frames do not depend on it.
    assembler.readBuffer().fill(0)
    expect(found.map((body) => Buffer.from(body).toString())).toEqual(texts)
  })

  it('refuses an invalid length before it allocates memory', () => {
    for (const length of [-1, 0, 3, 1_001, 0x7fffffff]) {
      const head = Buffer.alloc(4)
      head.writeInt32BE(length)
      expect(() => assembled([head])).toThrow(/invalid response length/)
    }
  })
})
