import { DecodeError } from '@millrace/codec'
import { describe, expect, inject, test } from 'vitest'
import { decodeRequest, decodeResponse, encodeRequest, encodeResponse } from '../src/index.ts'
import { goldenFrames } from './golden/frames.ts'
import type { GoldenFrame } from './golden/frames.ts'

/** The number of damaged copies per recorded frame. */
const MUTANTS = 8 * inject('depth')
const SEED = Number(process.env['MILLRACE_SEED'] ?? 20_261_123)

/** The random generator of "Numerical Recipes", so that a seed repeats the run. */
function random(seed: number): (below: number) => number {
  let state = seed >>> 0
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((state / 0x1_0000_0000) * below)
  }
}

const EXTREMES = [0x00, 0x01, 0x7f, 0x80, 0xff, 0xfe]

function mutant(frame: Uint8Array, below: (n: number) => number): Uint8Array {
  const bytes = [...frame]
  for (let changes = 1 + below(3); changes > 0; changes--) {
    const at = below(bytes.length || 1)
    const kind = below(6)
    if (kind === 0) bytes[at] = (bytes[at] ?? 0) ^ (1 << below(8))
    else if (kind === 1) bytes[at] = EXTREMES[below(EXTREMES.length)] as number
    else if (kind === 2) bytes.splice(at, 1 + below(4))
    else if (kind === 3) bytes.splice(at, 0, ...bytes.slice(at, at + 1 + below(8)))
    else if (kind === 4) bytes.length = at
    else for (let i = 0; i < 4; i++) bytes[at + i] = EXTREMES[below(EXTREMES.length)] as number
  }
  return Uint8Array.from(bytes)
}

/** Decodes a frame and encodes the value again. Returns false if the frame was refused. */
function survives({ api, version, direction }: GoldenFrame, bytes: Uint8Array): boolean {
  try {
    if (direction === 'request') {
      const { header, value } = decodeRequest(bytes)
      if (header.supported) encodeRequest(header.api, header.apiVersion, header.correlationId, header.clientId, value)
    } else {
      const { correlationId, value } = decodeResponse(api, version, bytes)
      encodeResponse(api, version, correlationId, value)
    }
    return true
  } catch (error) {
    if (error instanceof DecodeError) return false
    throw new Error(`seed ${SEED}: ${api.name} ${version} ${direction} ${Buffer.from(bytes).toString('hex')}`, {
      cause: error,
    })
  }
}

describe(`recorded frames, damaged (seed ${SEED})`, () => {
  const frames = goldenFrames().filter(({ api, version }) => version <= api.versions[1])

  test('either decode to a value that can be encoded, or throw a DecodeError', { timeout: 600_000 }, () => {
    const below = random(SEED)
    const before = process.memoryUsage().rss
    let refused = 0
    let decoded = 0
    for (const golden of frames)
      for (let i = 0; i < MUTANTS; i++) {
        if (survives(golden, mutant(golden.frame, below))) decoded++
        else refused++
      }
    expect(refused).toBeGreaterThan(frames.length)
    expect(decoded).toBeGreaterThan(frames.length)
    // Memory would have grown by gigabytes if the decoder had trusted a corrupted length.
    expect(process.memoryUsage().rss - before).toBeLessThan(400 * 1024 * 1024)
  })

  test('are refused if they are cut short at any byte', () => {
    for (const golden of frames.filter(({ frame }) => frame.length < 300))
      for (let end = 0; end < golden.frame.length; end++)
        expect(survives(golden, golden.frame.subarray(0, end))).toBe(false)
  })
})
