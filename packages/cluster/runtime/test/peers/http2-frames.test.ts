import type { Socket } from 'node:net'
import { Writable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { DataWriter } from '../../src/peers/dedicated/data-writer.ts'
import {
  encodeHeader,
  encodeSettings,
  FLAG,
  FRAME,
  FrameReader,
  SETTING,
} from '../../src/peers/dedicated/http2-frames.ts'
import { SeededRandom } from '../../src/random.ts'

const SEEDS = [1, 2, 3, 4, 5]

function randomBytes(random: SeededRandom, length: number): Buffer {
  const pattern = Buffer.alloc(251)
  random.fill(pattern)
  return Buffer.alloc(length, pattern)
}

/** Returns an encoded frame, what a reader must report for it, and which of its bytes are data. */
function randomFrame(random: SeededRandom): { bytes: Buffer; event: string; isData: boolean[] } {
  const content = randomBytes(random, random.below(3) * random.below(30))
  const type = random.below(2) * random.below(10)
  const flags = random.below(256)
  const isPadded = type === FRAME.data && (flags & FLAG.padded) !== 0
  const padding = Buffer.alloc(isPadded ? random.below(2) * random.below(256) : 0)
  const payload = isPadded ? Buffer.concat([Buffer.of(padding.length), content, padding]) : content
  const bytes = Buffer.concat([encodeHeader({ length: payload.length, type, flags, streamId: 1 }), payload])
  const end = bytes.length - padding.length
  return {
    bytes,
    event: type === FRAME.data ? `${content.toString('hex')} ${payload.length} ${flags}` : bytes.toString('hex'),
    isData: Array.from(bytes, (_, at) => type === FRAME.data && at >= end - content.length && at < end),
  }
}

test.each(SEEDS)('the reader finds the same frames with any chunking and padding (seed %i)', (seed) => {
  const random = new SeededRandom(String(seed))
  const frames = Array.from({ length: 100 }, () => randomFrame(random))
  const wire = Buffer.concat(frames.map(({ bytes }) => bytes))
  const isData = [...frames.flatMap((frame) => frame.isData), false]
  const events: string[] = []
  const pieces: string[] = []
  const reader = new FrameReader({
    data: (piece) => pieces.push(Buffer.from(piece).toString('hex')),
    dataEnded: ({ length, flags }) => events.push(`${pieces.splice(0).join('')} ${length} ${flags}`),
    frame: (_, bytes) => events.push(bytes.toString('hex')),
    invalid: (problem) => events.push(problem),
  })
  for (let at = 0; at < wire.length;) {
    const chunk = wire.subarray(at, at + 1 + random.below(2 ** random.below(9)))
    reader.receive(chunk)
    at += chunk.fill(0xdd).length
    expect(reader.expectedDataBytes).toBe(isData.indexOf(false, at) - at)
  }
  expect(events).toEqual(frames.map(({ event }) => event))
})

test.each(SEEDS)('the writer sends exactly what the changing windows allow, in order (seed %i)', async (seed) => {
  const random = new SeededRandom(String(seed))
  const model = { connection: 65_535, stream: 65_535, initial: 65_535, frame: 16_384, waiting: 0 }
  const sent: Buffer[] = []
  const received: Uint8Array[] = []
  const written: number[] = []
  const reader = new FrameReader({
    data: (piece) => received.push(piece),
    dataEnded: ({ length }) => {
      expect(length).toBeLessThanOrEqual(Math.min(model.connection, model.stream, model.frame))
      for (const key of ['connection', 'stream', 'waiting'] as const) model[key] -= length
    },
    frame: () => expect.unreachable(),
    invalid: (problem) => expect.unreachable(problem),
  })
  const write = (chunk: Buffer, _: string, done: () => void): void => {
    reader.receive(chunk)
    process.nextTick(done)
  }
  const writer = new DataWriter(new Writable({ write }) as Socket)
  const allow = (streamId: number, bytes: number): void => {
    model[streamId === 0 ? 'connection' : 'stream'] += bytes
    writer.onWindowUpdate(streamId, bytes)
  }
  for (let step = 0; step < 150; step++) {
    const [action, bytes] = [random.below(4), 1 + random.below(2 ** (8 + random.below(10)))]
    if (action < 2) allow(action, bytes)
    else if (action === 2) {
      const message = randomBytes(random, sent.length === 25 ? 2_500_000 : bytes)
      const index = sent.push(message) - 1
      model.waiting += message.length
      const cut = random.below(message.length + 1)
      const [head, tail] = [message.subarray(0, cut), message.subarray(cut)]
      if (writer.canWriteNow(message.length)) {
        writer.writeNow([head, tail], null)
        written.push(index)
      } else {
        writer.add(head)
        writer.add(tail, () => written.push(index))
        writer.flush()
      }
    } else {
      model.stream += bytes - model.initial
      model.initial = bytes
      model.frame = 16_384 + random.below(50_000)
      writer.onSettings(
        encodeSettings([
          [SETTING.initialWindowSize, bytes],
          [SETTING.maxFrameSize, model.frame],
        ]),
      )
    }
    await nextTurn()
    expect(Math.min(model.connection, model.stream, model.waiting)).toBeLessThanOrEqual(0)
  }
  for (const streamId of [0, 1]) allow(streamId, 2 ** 30)
  await nextTurn()
  expect(Buffer.concat(received).equals(Buffer.concat(sent))).toBe(true)
  expect(written).toEqual([...sent.keys()])
})
