import { compress } from '@millrace/records'
import { expect, test } from 'vitest'
import { computeContract, NodeCompute, untilReal } from '../src/index.ts'
import { holdTo } from './contracts.ts'

const compute = new NodeCompute()
holdTo(
  'decompression',
  computeContract(async () => ({ compute, until: untilReal, end: async () => {} })),
)

test.each(['gzip', 'zstd'] as const)(
  'more concurrent %s calls than threads all return their own result or error',
  async (codec) => {
    const sizes = Array.from({ length: 20 }, (_, at) => 1000 + at)
    const inflated = sizes.map((size, at) => {
      const bytes = at % 5 === 0 ? new Uint8Array(40) : compress(codec, new Uint8Array(size))
      return new Promise<number>((resolve) =>
        compute.inflate(codec, bytes, 10_000, (error, result) => resolve(error === null ? result.length : -1)),
      )
    })
    expect(await Promise.all(inflated)).toEqual(sizes.map((size, at) => (at % 5 === 0 ? -1 : size)))
  },
)
