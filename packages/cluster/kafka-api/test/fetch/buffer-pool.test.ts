import { describe, expect, test } from 'vitest'
import { BUFFER_BYTES, BufferPool } from '../../src/fetch/buffer-pool.ts'
import { FetchMemory } from '../../src/fetch/fetch-memory.ts'
import { VirtualTime } from '@millrace/sim-world'

const MIB = 1024 * 1024

function pool(maxBuffers: number): { time: VirtualTime; pool: BufferPool; returned: Uint8Array[] } {
  const time = new VirtualTime()
  const returned: Uint8Array[] = []
  return { time, returned, pool: new BufferPool(time, { maxBuffers, onReturn: (buffer) => returned.push(buffer) }) }
}

describe('the buffer pool', () => {
  test('allocates up to its limit, and lends the buffer first that was returned last', () => {
    const { pool: buffers } = pool(2)
    const [one, other] = [buffers.borrow() as Uint8Array, buffers.borrow() as Uint8Array]
    expect(one.length).toBe(BUFFER_BYTES)
    expect(buffers.borrow()).toBeNull()
    expect(buffers.available).toBe(0)
    buffers.release(one)
    buffers.release(other)
    expect(buffers.allocatedBytes).toBe(2 * BUFFER_BYTES)
    expect(buffers.borrow()).toBe(other)
    expect(buffers.borrow()).toBe(one)
  })

  test('accepts a returned buffer once', () => {
    const { pool: buffers, returned } = pool(2)
    const one = buffers.borrow() as Uint8Array
    buffers.release(one)
    buffers.release(one)
    buffers.release(new Uint8Array(BUFFER_BYTES))
    expect(returned).toHaveLength(1)
    expect(returned[0]).toBe(one)
    expect(buffers.borrow()).toBe(one)
    expect(buffers.borrow() === one).toBe(false)
  })

  test('leaves a buffer to a borrower that keeps it for seconds, and replaces it', () => {
    const { time, pool: buffers, returned } = pool(2)
    const slow = buffers.borrow() as Uint8Array
    time.pass(1500)
    const quick = buffers.borrow() as Uint8Array
    time.pass(1000)
    buffers.trim()
    expect(buffers.available).toBe(1)
    const another = buffers.borrow()
    expect(another === slow || another === quick).toBe(false)
    buffers.release(slow)
    expect(returned).toEqual([])
    buffers.release(quick)
    expect(returned).toHaveLength(1)
    expect(returned[0]).toBe(quick)
    expect(buffers.allocatedBytes).toBe(2 * BUFFER_BYTES)
  })

  test('frees buffers that were not needed in the last seconds', () => {
    const { time, pool: buffers } = pool(8)
    const use = (count: number): void => {
      const out = Array.from({ length: count }, () => buffers.borrow() as Uint8Array)
      for (const buffer of out) buffers.release(buffer)
    }
    use(8)
    for (let second = 0; second < 25; second++) {
      use(3)
      time.pass(1000)
      buffers.trim()
    }
    expect(buffers.allocatedBytes).toBe(3 * BUFFER_BYTES)
    for (let second = 0; second < 25; second++) {
      time.pass(1000)
      buffers.trim()
    }
    expect(buffers.allocatedBytes).toBe(0)
  })
})

describe('the memory of a fetch', () => {
  test('puts small reads into one buffer without overlap', () => {
    const { pool: buffers, returned } = pool(4)
    const memory = new FetchMemory(buffers)
    const taken = Array.from({ length: 300 }, (_, i) => memory.take(1 + ((i * 37) % 3000)).fill(i & 0xff))
    expect(buffers.available).toBe(3)
    for (const [i, bytes] of taken.entries()) expect(bytes.every((byte) => byte === (i & 0xff))).toBe(true)
    memory.release()
    expect(returned).toHaveLength(1)
    expect(buffers.available).toBe(4)
  })

  test('borrows up to its limit, and allocates memory for more and for larger reads', () => {
    const { pool: buffers } = pool(32)
    const memory = new FetchMemory(buffers)
    expect(memory.allowance).toBe(8 * MIB)
    expect(memory.take(BUFFER_BYTES + 1)).toHaveLength(BUFFER_BYTES + 1)
    expect(buffers.available).toBe(32)
    for (let i = 0; i < 10; i++) expect(memory.take(MIB)).toHaveLength(MIB)
    expect(buffers.available).toBe(24)
    expect(memory.allowance).toBe(MIB)
    memory.release()
    expect(buffers.available).toBe(32)
  })

  test('allows a fetch less while others use the pool, but at least 1 MiB', () => {
    const { pool: buffers } = pool(3)
    const [first, second] = [new FetchMemory(buffers), new FetchMemory(buffers)]
    first.take(MIB)
    expect(second.allowance).toBe(2 * MIB)
    first.take(MIB)
    first.take(MIB)
    expect(second.allowance).toBe(MIB)
    expect(second.take(MIB)).toHaveLength(MIB)
    second.release()
    expect(buffers.available).toBe(0)
  })

  test('gives back what it has borrowed from the tail cache once, when it is released', () => {
    const memory = new FetchMemory(pool(4).pool)
    let givenBack = 0
    memory.addBorrow(() => givenBack++)
    expect(givenBack).toBe(0)
    memory.release()
    memory.release()
    expect(givenBack).toBe(1)
  })

  test('returns its buffers only after the last read into them, also when the fetch is cancelled', () => {
    const { pool: buffers, returned } = pool(4)
    const memory = new FetchMemory(buffers)
    memory.readStarted()
    memory.take(MIB)
    memory.readStarted()
    memory.take(MIB)
    memory.release()
    memory.readEnded()
    expect(returned).toEqual([])
    // A restarted read takes additional memory.
    memory.take(MIB)
    memory.readEnded()
    expect(returned).toHaveLength(3)
    memory.release()
    expect(returned).toHaveLength(3)
    expect(buffers.available).toBe(4)
  })
})
