import type { ClusterImage, MetadataRecord, PartitionImage } from '@millrace/metadata'
import { describe, expect, it } from 'vitest'
import { afterRemoval, removableByDemotion } from '../../src/invariants/demotion-checks.ts'

const demoted = { id: 3, demotion: { stage: 'demoted' }, fullDirectories: [] }
const image = { brokers: new Map([[3, demoted]]) } as unknown as ClusterImage
const SAME = { fenced: -1, shuttingDown: -1, directories: null, offlineDirectories: null, fullDirectories: null }

function brokerChange(change: object): MetadataRecord {
  return { name: 'brokerChange', value: { brokerId: 1, brokerEpoch: 8, ...SAME, generations: null, ...change } }
}

describe('the check of the ISR floor', () => {
  const report = brokerChange({ generations: [] })

  it('does not take a report of directory generations for a change of state', () => {
    expect(removableByDemotion(image, [report])).toEqual([])
  })

  it('judges the ISR that the removal left, although another replica fails in the same entry', () => {
    const now = { topicId: 'id', partition: 0, isr: [1] } as unknown as PartitionImage
    const changes = (...isrs: number[][]) =>
      isrs.map((isr) => ({ name: 'partitionChange', value: { ...now, isr } }) as unknown as MetadataRecord)
    expect(afterRemoval(now, 3, changes([1, 2], [1])).isr).toEqual([1, 2])
    expect(afterRemoval(now, 3, changes([1, 3], [1])).isr).toEqual([1])
  })

  it.each([{ fenced: 1 }, { fenced: 0 }, { shuttingDown: 1 }, { offlineDirectories: [] }, { fullDirectories: [] }])(
    'applies to the change %j of another broker',
    (change) => expect(removableByDemotion(image, [report, brokerChange(change)])).toEqual([3]),
  )
})
