import { expect, test } from 'vitest'
import { compress, freeInflated, inflate, inflateToFree } from '../src/index.ts'

const CODECS = ['gzip', 'snappy', 'lz4', 'zstd'] as const
const SIZES = [1, 5000, Buffer.poolSize / 2 - 1, Buffer.poolSize, 300_000]

test.each(CODECS)('what %s has decompressed to be freed is freed, whatever its size', (codec) => {
  for (const size of SIZES) {
    const bytes = Buffer.alloc(size, 'records')
    const inflated = inflateToFree(codec, compress(codec, bytes), size)
    expect(bytes.equals(inflated)).toBe(true)
    freeInflated(codec, inflated)
    expect(inflated.length).toBe(0)
  }
})

test.each(['none', ...CODECS] as const)('freeing leaves the input and the pool of buffers alone: %s', (codec) => {
  for (const size of [0, ...SIZES]) {
    const packed = compress(codec, Buffer.alloc(size, 'records'))
    const { length } = packed
    const before = Buffer.from('before')
    const inflated = inflate(codec, packed, size)
    const after = Buffer.from('after')
    freeInflated(codec, inflated)
    expect([packed.length, before.toString(), after.toString()]).toEqual([length, 'before', 'after'])
  }
})
