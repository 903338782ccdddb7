import { encodeGap, setBaseOffset, setLeaderEpoch, writeInt32 } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { checkReplicatedBatches } from '../../src/replicas/batch-check.ts'
import { batchOf } from '../cluster.ts'

const EXPECTED = { endOffset: 10, lastEpoch: 3, maxEpoch: 5, empty: false }

function at(offset: number, epoch: number, values: readonly string[] = ['a', 'b']): Uint8Array {
  const batch = batchOf(values)
  setBaseOffset(batch, 0, offset)
  setLeaderEpoch(batch, 0, epoch)
  return batch
}

function joined(...parts: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(parts.flatMap((part) => [...part]))
}

describe('batches from a leader', () => {
  it('are accepted if they continue the log, however they are distributed over the parts of a message', () => {
    const [one, two, three] = [at(10, 4), at(12, 4), at(14, 5)]
    const checked = checkReplicatedBatches([joined(one, two), three], EXPECTED)
    expect(checked.problem).toBeNull()
    expect(checked.batches.map((batch) => [...batch])).toEqual([one, two, three].map((batch) => [...batch]))
    expect([checked.endOffset, checked.lastEpoch]).toEqual([16, 5])
    expect(checked.bytes).toBe(one.length + two.length + three.length)
  })

  it('are refused if one overlaps with the log, or leaves a gap', () => {
    expect(checkReplicatedBatches([at(9, 4)], EXPECTED).problem).toMatch('does not continue')
    expect(checkReplicatedBatches([at(11, 4)], EXPECTED).problem).toMatch('does not continue')
    const gap = encodeGap({ baseOffset: 10, lastOffset: 19, leaderEpoch: 4 })
    expect(checkReplicatedBatches([gap, at(20, 4)], EXPECTED)).toMatchObject({ problem: null, endOffset: 22 })
  })

  it('may start an empty log with a batch that begins below the log start, but only the first one', () => {
    const empty = { ...EXPECTED, empty: true }
    expect(checkReplicatedBatches([at(9, 4), at(11, 4)], empty).problem).toBeNull()
    expect(checkReplicatedBatches([at(8, 4)], empty).problem).toMatch('does not continue')
    expect(checkReplicatedBatches([at(9, 4), at(10, 4)], empty).problem).toMatch('does not continue')
  })

  it('are refused if their leader epochs go down, or exceed that of the session', () => {
    expect(checkReplicatedBatches([at(10, 2)], EXPECTED).problem).toMatch(
      'epoch 2, which is lower than that of the batch before it (3)',
    )
    expect(checkReplicatedBatches([at(10, 6)], EXPECTED).problem).toMatch(
      'epoch 6, which is higher than that of the session (5)',
    )
  })

  it('are refused if a bit flipped, or a batch is incomplete or invalid', () => {
    const flipped = at(10, 4)
    flipped[flipped.length - 1] = (flipped[flipped.length - 1] as number) ^ 1
    expect(checkReplicatedBatches([flipped], EXPECTED).problem).toMatch('CRC')
    const whole = at(10, 4)
    expect(checkReplicatedBatches([whole.subarray(0, whole.length - 1)], EXPECTED).problem).toMatch(
      'incomplete or invalid batch',
    )
    expect(checkReplicatedBatches([joined(whole, whole.subarray(0, 30))], EXPECTED).problem).toMatch(
      'incomplete or invalid batch',
    )
    expect(checkReplicatedBatches([new Uint8Array(100)], EXPECTED).problem).toMatch('incomplete or invalid batch')
    const huge = at(10, 4)
    writeInt32(huge, 8, 0x7fffffff)
    expect(checkReplicatedBatches([huge], EXPECTED).problem).toMatch('incomplete or invalid batch')
    const backwards = at(10, 4)
    writeInt32(backwards, 23, -5)
    expect(checkReplicatedBatches([backwards], EXPECTED).problem).toMatch('invalid last offset')
    expect(checkReplicatedBatches([], EXPECTED).problem).toMatch('the message has no batch')
  })
})
