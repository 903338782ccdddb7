import { describe, expect, test } from 'vitest'
import { FrameAssembler, InvalidFrameLength } from '../../src/connections/frames.ts'

function framed(...bodies: readonly Uint8Array[]): Buffer {
  return Buffer.concat(
    bodies.flatMap((body) => {
      const length = Buffer.alloc(4)
      length.writeInt32BE(body.length)
      return [length, body]
    }),
  )
}

function bodyOf(length: number, seed = 1): Buffer {
  const period = Uint8Array.from({ length: 256 }, (_, at) => at * 31 + seed)
  return Buffer.alloc(length, period)
}

function all(frames: FrameAssembler): Buffer[] {
  const found: Buffer[] = []
  for (let frame = frames.next(); frame !== null; frame = frames.next()) found.push(Buffer.from(frame))
  return found
}

describe('the frame assembler', () => {
  test('returns the same frames however the bytes are divided into chunks', () => {
    const bodies = [bodyOf(8), bodyOf(100, 2), bodyOf(9, 3), bodyOf(1000, 4)]
    const bytes = framed(...bodies)
    for (const size of [1, 2, 3, 5, 7, 11, 64, 500, bytes.length]) {
      const frames = new FrameAssembler(2000)
      const found: Buffer[] = []
      for (let at = 0; at < bytes.length; at += size) {
        frames.push(bytes.subarray(at, at + size))
        found.push(...all(frames))
      }
      expect(found).toEqual(bodies)
      expect(frames.heldBytes).toBe(0)
      expect(frames.hasBufferedBytes).toBe(false)
    }
  })

  test.each([1, 2, 5])(
    'lets a stream read into a frame, also if frames are taken only after every %i chunks',
    (every) => {
      const bodies = [bodyOf(300_000), bodyOf(9, 2), bodyOf(200_000, 3)]
      const bytes = framed(...bodies)
      const frames = new FrameAssembler(bytes.length)
      const borrowed = Buffer.alloc(10_001)
      const found: Buffer[] = []
      let inPlace = 0
      for (let at = 0, chunks = 1; at < bytes.length; chunks++) {
        const into = frames.readTarget() ?? borrowed
        // Simulate a paused connection that resumes between two reads.
        if (chunks % every === 0) found.push(...all(frames))
        const count = bytes.copy(into, 0, at, at + borrowed.length)
        frames.push(into.subarray(0, count))
        if (chunks % every === 0) found.push(...all(frames))
        frames.copyRemaining()
        borrowed.fill(0xdd)
        at += count
        if (into !== borrowed) inPlace += count
      }
      expect(framed(...found, ...all(frames)).equals(bytes)).toBe(true)
      expect(inPlace).toBeGreaterThan((0.8 * bytes.length) / every)
    },
  )

  test.each([0, 1, 2, 3])('does not use the memory of a chunk after copyRemaining, called after %i frames', (taken) => {
    const bodies = [bodyOf(100), bodyOf(300, 2), bodyOf(50, 3), bodyOf(9, 4)]
    const bytes = framed(...bodies)
    for (const size of [7, 110, 150, 450, bytes.length]) {
      const frames = new FrameAssembler(2000)
      const found: Uint8Array[] = []
      const take = (most: number): void => {
        for (let count = 0; count < most; count++) {
          const frame = frames.next()
          if (frame === null) return
          found.push(frame)
        }
      }
      for (let at = 0; at < bytes.length; at += size) {
        const lent = Buffer.from(bytes.subarray(at, at + size))
        frames.push(lent)
        take(taken)
        frames.copyRemaining()
        lent.fill(0xdd)
      }
      take(bodies.length)
      expect(found.map((frame) => Buffer.from(frame))).toEqual(bodies)
      expect(frames.heldBytes).toBe(0)
    }
  })

  test('accepts the largest frame and refuses one more byte', () => {
    const frames = new FrameAssembler(1000)
    frames.push(framed(bodyOf(1000)))
    expect(frames.next()?.length).toBe(1000)
    frames.push(framed(bodyOf(1001)))
    expect(() => frames.next()).toThrow(InvalidFrameLength)
  })

  test.each([-1, 0, 7, 2 ** 31 - 1, -(2 ** 31)])('refuses the length %i without allocating memory', (length) => {
    const frames = new FrameAssembler(100 * 1024 * 1024)
    const prefix = Buffer.alloc(4)
    prefix.writeInt32BE(length)
    frames.push(prefix)
    expect(() => frames.next()).toThrow(InvalidFrameLength)
    expect(frames.heldBytes).toBe(0)
  })

  test('allocates memory for what has arrived of a large frame, not for its length', () => {
    const frames = new FrameAssembler(100 * 1024 * 1024)
    const prefix = Buffer.alloc(4)
    prefix.writeInt32BE(100 * 1024 * 1024)
    frames.push(prefix)
    expect(frames.next()).toBeNull()
    expect(frames.heldBytes).toBe(0)
    for (let i = 0; i < 1000; i++) {
      frames.push(new Uint8Array(1))
      frames.next()
    }
    expect(frames.heldBytes).toBeLessThanOrEqual(64 * 1024)
    for (let i = 0; i < 20; i++) frames.push(new Uint8Array(64 * 1024))
    frames.next()
    expect(frames.heldBytes).toBeLessThanOrEqual(5 * 20 * 64 * 1024)
  })

  test.each([
    [800_000, 800_000],
    [8_000_000, 1024 * 1024],
  ])('after a frame of %i bytes allocates %i bytes for the next one at once', (size, given) => {
    const frames = new FrameAssembler(100 * 1024 * 1024)
    const bytes = framed(bodyOf(size))
    for (const end of [bytes.length, 5]) {
      for (let at = 0; at < end; at += 64 * 1024) {
        frames.push(bytes.subarray(at, Math.min(at + 64 * 1024, end)))
        expect(frames.next() !== null).toBe(at + 64 * 1024 >= bytes.length)
      }
    }
    expect(frames.heldBytes).toBe(given)
  })

  test('copies the bytes of a large frame a bounded number of times', () => {
    const frames = new FrameAssembler(64 * 1024 * 1024)
    const prefix = Buffer.alloc(4)
    prefix.writeInt32BE(32 * 1024 * 1024)
    frames.push(prefix)
    let capacity = 0
    let copied = 0
    const chunk = new Uint8Array(16 * 1024)
    let frame: Uint8Array | null = null
    for (let sent = 0; sent < 32 * 1024 * 1024; sent += chunk.length) {
      frames.push(chunk)
      frame = frames.next()
      if (frames.heldBytes > capacity) {
        copied += capacity
        capacity = frames.heldBytes
      }
    }
    expect(frame?.length).toBe(32 * 1024 * 1024)
    expect(copied).toBeLessThan(32 * 1024 * 1024)
  })

  test.each([
    ['GET / HTTP/1.1\r\n', /HTTP/],
    ['PRI * HTTP/2.0\r\n', /HTTP/],
    ['\u0016\u0003\u0001\u0002\u0000\u0001', /TLS/],
    ['garbage\r\n', /larger than/],
  ])('explains %j', (text, hint) => {
    const frames = new FrameAssembler(100 * 1024 * 1024)
    frames.push(Buffer.from(text, 'latin1'))
    expect(() => frames.next()).toThrow(hint)
  })
})
