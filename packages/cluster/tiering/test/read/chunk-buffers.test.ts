import { overrideLimits } from '@millrace/base'
import { expect, it } from 'vitest'
import { ChunkBuffers } from '../../src/read/chunk-buffers.ts'

it.each([
  [700, false],
  [800, true],
  [1020, true],
  [1100, false],
])('a chunk of %i bytes reuses the buffer of one with 1000: %s', (bytes, isReused) => {
  const buffers = new ChunkBuffers()
  const first = buffers.take(1000)
  buffers.release(first)
  const second = buffers.take(bytes)
  expect([second.length, second.buffer === first.buffer]).toEqual([bytes, isReused])
})

it.each([
  [1, 1],
  [13_000, 3],
])('with %i bytes for chunks, %i of ten free buffers are kept', (remoteChunkMemoryBytes, kept) => {
  using _ = overrideLimits({ remoteChunkMemoryBytes })
  const buffers = new ChunkBuffers()
  const takeTen = (): Uint8Array[] => Array.from({ length: 10 }, () => buffers.take(1000))
  const first = takeTen()
  for (const taken of first) buffers.release(taken)
  expect(new Set([...first, ...takeTen()].map(({ buffer }) => buffer)).size).toBe(20 - kept)
})
