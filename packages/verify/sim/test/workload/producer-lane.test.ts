import { ZERO_UUID } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { Lane, type SequencedBatch } from '../../src/workload/producer-lane.ts'
import type { Batch } from '../../src/workload/produce-request.ts'

const ID = { producerId: 4, epoch: 0 }

function newLane(): Lane {
  return new Lane({ topic: 'topic', topicId: ZERO_UUID, partition: 0, leader: 1, epoch: 0 })
}

function add(lane: Lane): SequencedBatch {
  return lane.add({} as Batch, 1_000)
}

describe('the batches of an idempotent producer for one partition', () => {
  it('are consecutive, and start at 0 in a new epoch after all earlier batches have ended', () => {
    const lane = newLane()
    expect(lane.number(3, ID)).toEqual({ ...ID, sequence: 0 })
    const first = add(lane)
    expect(lane.number(2, { ...ID, epoch: 1 })).toEqual({ ...ID, sequence: 3 })
    lane.remove(first)
    expect(lane.number(1, { ...ID, epoch: 1 })).toEqual({ producerId: 4, epoch: 1, sequence: 0 })
  })

  it('are sent without waiting for the first, unless it must be retried', () => {
    const lane = newLane()
    const first = add(lane)
    expect(lane.mayTake(5)).toBe(true)
    first.waiting = true
    expect(lane.mayTake(5)).toBe(false)
  })

  it('allow a new batch only when the oldest one has ended', () => {
    const lane = newLane()
    const [first, second] = [add(lane), add(lane)]
    expect(lane.mayTake(2)).toBe(false)
    lane.remove(second)
    expect(lane.mayTake(2)).toBe(false)
    lane.remove(first)
    expect(lane.mayTake(2)).toBe(true)
  })

  it('wait after a batch was given up until all others have ended', () => {
    const lane = newLane()
    const [first, second] = [add(lane), add(lane)]
    expect([lane.isNext(first), lane.isNext(second)]).toEqual([true, false])
    lane.broken = true
    lane.remove(first)
    expect([lane.mayTake(5), lane.isNext(second)]).toEqual([false, false])
    lane.remove(second)
    expect(lane.mayTake(5)).toBe(true)
  })
})
