import type { ClusterImage, MetadataRecord } from '@millrace/metadata'
import { describe, expect, it } from 'vitest'
import { removableByDemotion } from '../../src/invariants/demotion-checks.ts'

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

  it.each([{ fenced: 1 }, { fenced: 0 }, { shuttingDown: 1 }, { offlineDirectories: [] }, { fullDirectories: [] }])(
    'applies to the change %j of another broker',
    (change) => expect(removableByDemotion(image, [report, brokerChange(change)])).toEqual([3]),
  )
})
