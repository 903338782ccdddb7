import { compress } from '@millrace/records'
import { expect, test, vi } from 'vitest'
import { inflateBlocking, NodeCompute } from '../src/index.ts'
import { computeContract, untilReal } from './contract/index.ts'
import { holdTo } from './contracts.ts'

const compute = new NodeCompute()
holdTo(
  'decompression',
  computeContract(async () => ({ compute, until: untilReal, end: async () => {} })),
)

test.each(['gzip', 'zstd'] as const)(
  'each %s call returns its own result or error when there are more calls than threads',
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

test('a lack of memory does not count as invalid data', () => {
  const bytes = compress('snappy', new Uint8Array(100_000))
  const codes: unknown[] = []
  const allocate = vi.spyOn(Buffer, 'allocUnsafeSlow').mockImplementation(() => {
    throw new RangeError('Array buffer allocation failed')
  })
  try {
    inflateBlocking('snappy', bytes, 100_000, (error) => codes.push(error?.code))
  } finally {
    allocate.mockRestore()
  }
  inflateBlocking('snappy', bytes.subarray(0, 10), 10_000, (error) => codes.push(error?.code))
  expect(codes).toEqual(['ENOMEM', 'EIO'])
})

test.each(['gzip', 'zstd', 'lz4', 'snappy'] as const)(
  'large %s results do not pile up while they are compressed again, and a small one does not wait for all of them',
  async (codec) => {
    const size = 9 << 20
    const large = compress(codec, new Uint8Array(size))
    const held = { now: 0, most: 0, ended: 0 }
    const recompress = (resolve: (length: number) => void): void =>
      compute.inflate(codec, large, size, (_, inflated) => {
        held.most = Math.max(held.most, ++held.now)
        compute.compress('zstd', inflated, () => {
          held.now--
          held.ended++
          resolve(inflated.length)
        })
      })
    const lengths = Promise.all([1, 2, 3, 4].map(() => new Promise(recompress)))
    await new Promise((resolve) => compute.inflate(codec, compress(codec, new Uint8Array(9)), size, resolve))
    expect(held.ended).toBeLessThan(4)
    expect(await lengths).toEqual([size, size, size, size])
    expect(held.most).toBe(1)
  },
)

test('producers whose uncompressed batches are being compressed do not hold back decompression', async () => {
  const bytes = new Uint8Array(1 << 20)
  let left = 200
  const produce = async (): Promise<void> => {
    while (left-- > 0) await new Promise((resolve) => compute.compress('gzip', bytes, resolve))
  }
  const producers = Promise.all(Array.from({ length: 20 }, produce))
  await new Promise((resolve) => compute.inflate('snappy', compress('snappy', new Uint8Array(9)), 9, resolve))
  expect(left).toBeGreaterThan(0)
  await producers
})

test('a result that is compressed again does not make decompression wait for uncompressed batches', async () => {
  const size = 9 << 20
  const [large, small] = [compress('lz4', new Uint8Array(size)), compress('lz4', new Uint8Array(9))]
  const bytes = new Uint8Array(1 << 20)
  const events: string[] = []
  const produce = (): Promise<unknown> =>
    new Promise((resolve) => compute.compress('gzip', bytes, resolve)).then(() => events.push('compressed'))
  const producers = Promise.all(Array.from({ length: 200 }, produce))
  await new Promise<void>((resolve) =>
    compute.inflate('lz4', large, size, (_, inflated) => resolve(compute.compress('lz4', inflated, () => {}))),
  )
  await new Promise((resolve) => compute.inflate('lz4', small, 9, resolve))
  expect(events.length).toBeLessThan(190)
  await producers
})
