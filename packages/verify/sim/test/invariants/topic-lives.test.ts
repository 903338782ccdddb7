import { encodeBatch, type MetadataRecord } from '@millrace/metadata'
import { OFFSETS_TOPIC, type Uuid } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { MARK, TopicLives } from '../../src/invariants/topic-lives.ts'

const [OLD, NEW] = ['AAAAAAAAAAAAAAAAAAAAAQ', 'AAAAAAAAAAAAAAAAAAAAAg'] as const satisfies readonly Uuid[]

function created(topicId: Uuid, name = 'orders'): MetadataRecord {
  return { name: 'topic', value: { topicId, name } }
}

function partition(topicId: Uuid): MetadataRecord {
  const replicas = { replicas: [1], directories: [OLD], isr: [1], elr: [], lastKnownElr: [] }
  const moves = { addingReplicas: [], removingReplicas: [] }
  const epochs = { leader: 1, leaderEpoch: 0, partitionEpoch: 0, leaderRecovery: 0 }
  const line = {
    lineEpoch: 0,
    lostFromEpoch: 0,
    lostToEpoch: 0,
    keptEpochs: [],
    doubtEpoch: 0,
    uncompared: [],
    rebuilding: [],
  }
  return { name: 'partition', value: { topicId, partition: 0, ...replicas, ...moves, ...epochs, ...line } }
}

function livesAfter(...entries: readonly (readonly MetadataRecord[])[]): TopicLives {
  let nowUs = 0
  const topics = new TopicLives(() => nowUs)
  for (const records of entries) {
    nowUs++
    topics.entryCommitted(encodeBatch(records))
  }
  return topics
}

describe('the lives of topics', () => {
  it('follow each other under one name, also within one entry', () => {
    const topics = livesAfter([created(OLD)], [{ name: 'removeTopic', value: { topicId: OLD } }, created(NEW)])
    expect(topics.lives).toEqual([
      { name: 'orders', id: OLD, createdUs: 1, deletedUs: 2 },
      { name: 'orders', id: NEW, createdUs: 2, deletedUs: Infinity },
    ])
    expect([topics.isOver(OLD), topics.isOver(NEW)]).toEqual([true, false])
  })

  it('have the mark of the request that created them', () => {
    const marked = (value: string): MetadataRecord => ({
      name: 'config',
      value: { resourceKind: 2, resourceName: 'orders', name: MARK, value },
    })
    const topics = livesAfter([
      created(OLD),
      marked('1'),
      { name: 'removeTopic', value: { topicId: OLD } },
      created(NEW),
      marked('2'),
    ])
    expect(topics.lives.map(({ mark }) => mark)).toEqual(['1', '2'])
  })

  it('CoordinatorsStay: the topic of group coordinators gets another partition', () => {
    expect(() => livesAfter([created(OLD), partition(OLD)], [partition(OLD)])).not.toThrow()
    expect(() => livesAfter([created(OLD, OFFSETS_TOPIC), partition(OLD)], [partition(OLD)])).toThrow(
      'CoordinatorsStay: ',
    )
  })
})
