import { BrokenInvariant, ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { initIdempotentProducer, nextEpoch, ProducerIds } from '../src/index.ts'

const nobody = { producerId: -1, producerEpoch: -1 }

describe('the producer ids of a broker', () => {
  test('come from its block, each once', () => {
    const ids = new ProducerIds()
    ids.add(5000, 1000)
    const taken = Array.from({ length: 1000 }, () => ids.take())
    expect(taken).toEqual(Array.from({ length: 1000 }, (_, i) => 5000 + i))
    expect(ids.take()).toBeNull()
  })

  test('are requested before the block is used up, one block at a time', () => {
    const ids = new ProducerIds()
    expect(ids.needsBlock).toBe(true)
    ids.markRequested()
    expect(ids.needsBlock).toBe(false)
    ids.add(0, 1000)
    expect(ids.needsBlock).toBe(false)
    for (let i = 0; i < 900; i++) ids.take()
    expect(ids.needsBlock).toBe(true)
    ids.markRequested()
    ids.add(7000, 1000)
    expect(ids.needsBlock).toBe(false)
    const rest = Array.from({ length: 101 }, () => ids.take())
    expect(rest.slice(-2)).toEqual([999, 7000])
  })

  test('are requested again when the controller returned none', () => {
    const ids = new ProducerIds()
    ids.markRequested()
    ids.failed()
    expect(ids.needsBlock).toBe(true)
  })

  test('are not replaced by a block that was not requested', () => {
    const ids = new ProducerIds()
    ids.add(0, 10)
    ids.add(20, 10)
    expect(() => ids.add(40, 10)).toThrow(BrokenInvariant)
    expect(() => new ProducerIds().add(5, 0)).toThrow(BrokenInvariant)
  })
})

describe('InitProducerId without a transactional id', () => {
  test('returns a new id with epoch 0', () => {
    const ids = new ProducerIds()
    ids.add(40, 2)
    expect(initIdempotentProducer(nobody, ids)).toEqual({ error: ErrorCode.NONE, producerId: 40, producerEpoch: 0 })
    expect(initIdempotentProducer(nobody, ids)).toEqual({ error: ErrorCode.NONE, producerId: 41, producerEpoch: 0 })
  })

  test('returns a new id even if the producer sends its current one, as Apache Kafka does', () => {
    const ids = new ProducerIds()
    ids.add(40, 2)
    const answer = initIdempotentProducer({ producerId: 12, producerEpoch: 3 }, ids)
    expect(answer).toEqual({ error: ErrorCode.NONE, producerId: 40, producerEpoch: 0 })
  })

  test('returns an error that clients retry while there is no block', () => {
    expect(initIdempotentProducer(nobody, new ProducerIds())).toEqual({
      error: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
      ...nobody,
    })
  })

  test.each([
    [7, -1],
    [-1, 0],
  ])('is refused with id %i and epoch %i, because one of them is missing', (producerId, producerEpoch) => {
    const ids = new ProducerIds()
    ids.add(0, 1)
    expect(initIdempotentProducer({ producerId, producerEpoch }, ids)).toEqual({
      error: ErrorCode.INVALID_REQUEST,
      ...nobody,
    })
    expect(ids.take()).toBe(0)
  })
})

test('the last epoch of an id is reserved for fencing the producer', () => {
  expect(nextEpoch({ producerId: 3, producerEpoch: 0 })).toEqual({ producerId: 3, producerEpoch: 1 })
  expect(nextEpoch({ producerId: 3, producerEpoch: 32765 })).toEqual({ producerId: 3, producerEpoch: 32766 })
  expect(nextEpoch({ producerId: 3, producerEpoch: 32766 })).toBeNull()
})
