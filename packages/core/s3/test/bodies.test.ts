import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { readInto } from '../src/bodies.ts'

const PIECE_BYTES = 2 ** 16

test('a body that has arrived at once is read over several turns, and none of its pieces is kept', async () => {
  const sent = randomBytes(6 * PIECE_BYTES)
  const piece = Buffer.alloc(PIECE_BYTES)
  let events = ''
  async function* body(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < sent.length; at += PIECE_BYTES) {
      sent.copy(piece, 0, at)
      events += 'r'
      setImmediate(() => (events += ' '))
      yield piece
    }
  }
  const into = Buffer.alloc(sent.length)
  const { bytes } = await readInto(body(), into)
  expect([bytes, into.equals(sent)]).toEqual([sent.length, true])
  expect(events.match(/r+/g)).toEqual(['rr', 'rr', 'rr'])
})
