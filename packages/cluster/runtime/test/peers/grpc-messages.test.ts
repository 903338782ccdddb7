import { Writable } from 'node:stream'
import { status } from '@grpc/grpc-js'
import { trackBorrows, Draw, isRecyclable } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { MAX_FRAME_BYTES, SeededRandom } from '../../src/index.ts'
import { FrameQueue, HIGH_WATER_BYTES } from '../../src/peers/frame-queue.ts'
import { encodeMessage, MessageReader } from '../../src/peers/grpc-messages.ts'

/** Feeds the chunks to a reader, and returns its messages (in hex) and error statuses. */
function readAll(chunks: readonly Buffer[]): string[] {
  const found: (Uint8Array | status)[] = []
  const reader = new MessageReader({ message: (bytes) => found.push(bytes), invalid: (code) => found.push(code) })
  for (const chunk of chunks) reader.receive(chunk)
  return found.map((result) => (typeof result === 'number' ? status[result] : Buffer.from(result).toString('hex')))
}

const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(' ', ''), 'hex')

describe('MessageReader', () => {
  test('finds the same messages however the bytes are split into three chunks', () => {
    const bytes = hex('0000000003 a1a2a3 0000000000 0000000001 00 0000000006 010000000002 0000000000')
    for (let first = 0; first <= bytes.length; first++)
      for (let second = first; second <= bytes.length; second++) {
        const chunks = [bytes.subarray(0, first), bytes.subarray(first, second), bytes.subarray(second)]
        expect(readAll(chunks)).toEqual(['a1a2a3', '', '00', '010000000002', ''])
      }
  })

  test('finds messages of many sizes in chunks of many sizes', () => {
    const random = new SeededRandom(process.env['MILLRACE_SEED'] ?? 'messages')
    const draw = new Draw(random)
    const messages = Array.from({ length: 200 }, () => Buffer.alloc(draw.rate(5, 70_000)))
    for (const message of messages) random.fill(message)
    const prefixOf = ({ length }: Buffer): Buffer => hex(length.toString(16).padStart(10, '0'))
    const bytes = Buffer.concat(messages.flatMap((message) => [prefixOf(message), message]))
    const chunks: Buffer[] = []
    for (let at = 0; at < bytes.length; at += chunks.at(-1)?.length ?? 0)
      chunks.push(bytes.subarray(at, at + draw.rate(5, 16_384)))
    expect(readAll(chunks)).toEqual(messages.map((message) => message.toString('hex')))
  })

  test('joins a large message in memory that can be recycled', () => {
    const recyclable: boolean[] = []
    const reader = new MessageReader({ message: (bytes) => recyclable.push(isRecyclable(bytes)), invalid: () => {} })
    for (const chunk of [hex('0000020000'), Buffer.alloc(0x10000), Buffer.alloc(0x10000)]) reader.receive(chunk)
    expect(recyclable).toEqual([true])
  })

  test('keeps messages intact when the stream fills its read target, and overwrites its own buffer', () => {
    const draw = new Draw(new SeededRandom(process.env['MILLRACE_SEED'] ?? 'targets'))
    const sent = Array.from({ length: 50 }, (_, i) => Buffer.alloc(i === 0 ? 300_000 : draw.rate(1, 90_000), `${i}, `))
    const bytes = Buffer.concat(sent.map((message) => encodeMessage([message])))
    const found: Uint8Array[] = []
    const reader = new MessageReader({ message: (message) => found.push(message), invalid: () => {} })
    const own = Buffer.alloc(2048)
    for (let at = 0; at < bytes.length;) {
      const target = reader.readTarget() ?? own
      const count = bytes.copy(target, 0, at, at + draw.rate(1, 16_384))
      reader.receive(target.subarray(0, count))
      at += count
    }
    expect(found.map((message, i) => sent[i]?.equals(message))).toEqual(sent.map(() => true))
  })

  test('allocates little for a large message that has only begun', () => {
    const reader = new MessageReader({ message: () => {}, invalid: () => {} })
    reader.receive(hex('0001000000 aa'))
    expect(reader.readTarget()?.length).toBeLessThan(100)
  })

  test('accepts a message of the largest size', () => {
    const [message] = readAll([hex('0001000000'), Buffer.alloc(MAX_FRAME_BYTES)])
    expect(message?.length).toBe(2 * MAX_FRAME_BYTES)
  })

  test.each([
    ['is one byte too large', '0001000001', 'RESOURCE_EXHAUSTED'],
    ['has 4 GB', '00ffffffff', 'RESOURCE_EXHAUSTED'],
    ['is compressed', '0100000001', 'INTERNAL'],
    ['has an unknown flag', '8000000001', 'INTERNAL'],
  ])('reads nothing after a message that %s', (_what, prefix, code) => {
    expect(readAll([hex(`0000000001 aa ${prefix} 0000000001 bb`), hex('0000000001 cc')])).toEqual(['aa', code])
  })
})

describe('FrameQueue', () => {
  class Connection extends Writable {
    readonly takeovers: number[] = []
    tryWrite = (_parts: readonly Uint8Array[]): boolean => false
    takeOver = (sentBytes: number): void => void this.takeovers.push(sentBytes)
  }

  /** Creates a queue whose gRPC call and connection consume a frame only when the test calls `writeOne`. */
  function slowQueue() {
    const sent: string[] = []
    const waiting: (() => void)[] = []
    const later = (way: string, bytes: Uint8Array, written: () => void): boolean => {
      waiting.push(() => {
        sent.push(`${way} ${Buffer.from(bytes).toString('hex')}`)
        written()
      })
      return true
    }
    const stream = new Connection({
      write: (bytes: Buffer, _encoding, written) => void later('stream', bytes, written),
    })
    const call = { write: (frame: Uint8Array, written: () => void) => later('call', frame, written) }
    const queue = new FrameQueue(call, () => sent.push('drained'))
    return { queue, stream, sent, writeOne: () => waiting.shift()?.() }
  }

  test('writes to the connection only when the call has written its frames', () => {
    const { queue, stream, sent, writeOne } = slowQueue()
    queue.send(hex('01'))
    queue.useStream(stream)
    queue.sendParts([hex('02'), hex('03')])
    writeOne()
    writeOne()
    queue.sendParts([hex('04'), hex('05')])
    writeOne()
    expect(sent).toEqual(['call 01', 'call 0203', 'stream 00000000020405'])
    expect(stream.takeovers).toEqual([5 + 1 + 5 + 2])
  })

  test('queues nothing if the connection takes a message at once', () => {
    const { queue, stream, sent } = slowQueue()
    stream.tryWrite = (parts) => sent.push(Buffer.concat(parts).toString('hex')) > 0
    queue.useStream(stream)
    expect([queue.sendParts([hex('01'), hex('02')]), queue.queuedBytes, sent]).toEqual([true, 0, ['00000000020102']])
  })

  test('makes the sender wait while the connection does not write', () => {
    const { queue, stream, sent, writeOne } = slowQueue()
    queue.useStream(stream)
    expect([queue.send(new Uint8Array(HIGH_WATER_BYTES)), queue.queuedBytes]).toEqual([false, HIGH_WATER_BYTES])
    writeOne()
    expect([sent.at(-1), queue.queuedBytes]).toEqual(['drained', 0])
  })

  test.each(['written', 'pending', 'failed', 'destroyed'])(
    "reuses a message's buffer only after a successful write: %s",
    (outcome) => {
      const send = () => {
        const writes: { bytes: Buffer; done: (error: Error | null) => void }[] = []
        const stream = new Connection({ write: (bytes: Buffer, _encoding, done) => void writes.push({ bytes, done }) })
        const { queue } = slowQueue()
        queue.useStream(stream.on('error', () => {}))
        queue.send(new Uint8Array(100_000))
        return { stream, ...writes[0] }
      }
      const first = send()
      if (outcome === 'destroyed') first.stream.destroy()
      if (outcome !== 'pending') first.done?.(outcome === 'failed' ? new Error('cancelled') : null)
      expect(send().bytes?.buffer === first.bytes?.buffer).toBe(outcome === 'written')
    },
  )

  test.each(['b', 'bb', 'sb', 'bs', 'sbsobs', 'o', ''])('borrows large parts until they are written: "%s"', (kinds) => {
    const cache = Buffer.alloc(2 ** 20, 'cached bytes')
    const borrows = trackBorrows(cache.buffer)
    // A part is big or small and cached, or has other memory.
    const parts = Array.from(kinds, (kind, at) =>
      kind === 'o' ? Buffer.alloc(70_000, at) : cache.subarray(at, kind === 'b' ? 70_000 : 60_000),
    )
    const { queue, stream, sent, writeOne } = slowQueue()
    queue.useStream(stream)
    queue.sendParts(parts)
    while (stream.writableLength > 0) {
      expect(borrows.count).toBe(kinds.split('b').length - 1)
      writeOne()
    }
    expect([borrows.count, queue.queuedBytes]).toEqual([0, 0])
    expect(sent.join('').replaceAll(/stream |drained/g, '')).toBe(Buffer.from(encodeMessage(parts)).toString('hex'))
  })

  test('writes nothing to a connection that has ended', () => {
    const { queue, stream } = slowQueue()
    queue.useStream(stream.end())
    expect([queue.send(hex('01')), queue.queuedBytes, stream.errored]).toEqual([false, 0, null])
  })
})
