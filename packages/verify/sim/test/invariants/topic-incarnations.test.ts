import { encodeBatch, type MetadataRecord } from '@millrace/metadata'
import { OFFSETS_TOPIC, type Uuid } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { MARK, TopicIncarnations } from '../../src/invariants/topic-incarnations.ts'

const [OLD, NEW] = ['AAAAAAAAAAAAAAAAAAAAAQ', 'AAAAAAAAAAAAAAAAAAAAAg'] as const satisfies readonly Uuid[]

function created(topicId: Uuid, name = 'orders'): MetadataRecord {
  return { name: 'topic', value: { topicId, name } }
}

function partition(topicId: Uuid): MetadataRecord {
  const replicas = { replicas: [1], directories: [OLD], isr: [1], elr: [], lastKnownElr: [] }
  const moves = { addingReplicas: [], removingReplicas: [] }
  const epochs = { leader: 1, leaderEpoch: 0, partitionEpoch: 0, leaderRecovery: 0 }
  const line = {
    lastNonIsrElectionEpoch: 0,
    lostFromEpoch: 0,
    lostToEpoch: 0,
    keptEpochs: [],
    staleLeaderEpoch: 0,
    uncompared: [],
    rebuilding: [],
  }
  return { name: 'partition', value: { topicId, partition: 0, ...replicas, ...moves, ...epochs, ...line } }
}

function incarnationsAfter(...entries: readonly (readonly MetadataRecord[])[]): TopicIncarnations {
  let nowUs = 0
  const topics = new TopicIncarnations(() => nowUs)
  for (const records of entries) {
    nowUs++
    topics.entryCommitted(encodeBatch(records))
  }
  return topics
}

describe('the incarnations of topics', () => {
  it('succeed each other under the same name, even within one metadata entry', () => {
    const topics = incarnationsAfter([created(OLD)], [{ name: 'removeTopic', value: { topicId: OLD } }, created(NEW)])
    expect(topics.incarnations).toEqual([
      { name: 'orders', id: OLD, createdUs: 1, deletedUs: 2 },
      { name: 'orders', id: NEW, createdUs: 2, deletedUs: Infinity },
    ])
    expect([topics.isDeleted(OLD), topics.isDeleted(NEW)]).toEqual([true, false])
  })

  it('have the mark of the request that created them', () => {
    const marked = (value: string): MetadataRecord => ({
      name: 'config',
      value: { resourceKind: 2, resourceName: 'orders', name: MARK, value },
    })
    const topics = incarnationsAfter([
      created(OLD),
      marked('1'),
      { name: 'removeTopic', value: { topicId: OLD } },
      created(NEW),
      marked('2'),
    ])
    expect(topics.incarnations.map(({ mark }) => mark)).toEqual(['1', '2'])
  })

  it('CoordinatorsStay: the topic of group coordinators gets another partition', () => {
    expect(() => incarnationsAfter([created(OLD), partition(OLD)], [partition(OLD)])).not.toThrow()
    expect(() => incarnationsAfter([created(OLD, OFFSETS_TOPIC), partition(OLD)], [partition(OLD)])).toThrow(
      'CoordinatorsStay: ',
    )
  })
})
