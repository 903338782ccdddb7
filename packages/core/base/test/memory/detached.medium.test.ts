import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { detachedBytes, detachedText } from '../../src/index.ts'

test('a view or Buffer slice is copied, but an array that owns its buffer is not', () => {
  const own = detachedBytes(Buffer.from('abc'))
  expect([...new Uint8Array(own.buffer)]).toEqual([97, 98, 99])
  expect(detachedBytes(own)).toBe(own)
})

test('a detached substring does not retain its source string', () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const before = process.memoryUsage().heapUsed
  const parts = Array.from({ length: 100 }, (_, at) => detachedText(`${at}`.padEnd(1_000_000, 'x').slice(0, 20)))
  collect()
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(30_000_000)
  expect(parts[7]).toBe('7'.padEnd(20, 'x'))
})
