import { overrideLimits } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { ImageTopics } from '../../../src/coordinators/groups/topics.ts'
import { MetadataDelta } from '../../../src/controller-link/metadata-delta.ts'
import { FakeImage } from '../../../../kafka-api/test/fake-image.ts'

function view() {
  const image = new FakeImage()
  image.addBroker(1, { rack: 'a' })
  image.addBroker(2, { rack: 'b' })
  image.addBroker(3, { rack: null })
  const topic = image.addTopic('t', [{ replicas: [1, 2] }, { replicas: [3] }])
  const topics = new ImageTopics(() => image)
  const follow = (fill: (changes: MetadataDelta) => void): boolean => {
    const changes = new MetadataDelta()
    fill(changes)
    return topics.applyChanges(changes)
  }
  follow((changes) => (changes.all = true))
  const touched = (changes: MetadataDelta): void => {
    const now = image.topics.get(topic.id)!
    changes.add({
      all: false,
      partitions: now.partitions,
      createdTopics: [],
      deletedTopics: [],
      brokers: [],
      configs: [],
    })
  }
  return { image, topic, topics, follow, touched }
}

describe('the topics that groups see', () => {
  test('come from the cluster image', () => {
    const { topics, topic } = view()
    expect([...topics.names()]).toEqual(['t'])
    expect(topics.byName('t')).toMatchObject({ id: topic.id, name: 't', partitions: 2 })
    expect(topics.byId(topic.id)).toEqual(topics.byName('t'))
    expect(topics.byName('none')).toBe(null)
  })

  test('do not change when leaders, replicas or racks change', () => {
    const { image, topic, topics, follow, touched } = view()
    const { version } = topics
    const partitions = topic.partitions.map((current) => ({
      ...current,
      leader: 2,
      isr: [2],
      leaderEpoch: 9,
      replicas: [2, 3],
    }))
    image.topics.set(topic.id, { ...topic, partitions })
    expect(follow(touched)).toBe(false)
    image.addBroker(3, { rack: 'c' })
    expect(follow((changes) => changes.brokers.add(3))).toBe(false)
    expect(topics.version).toBe(version)
  })

  test('change with the number of partitions, and when a topic is created or deleted', () => {
    const { image, topic, topics, follow, touched } = view()
    let { version } = topics
    const rises = (changed: boolean): void => {
      expect(changed).toBe(true)
      expect(topics.version).toBeGreaterThan(version)
      version = topics.version
    }
    const grown = [...topic.partitions, { ...topic.partitions[0]!, partition: 2 }]
    image.topics.set(topic.id, { ...topic, partitions: grown })
    rises(follow(touched))
    const other = image.addTopic('other', [{}])
    rises(
      follow((changes) =>
        changes.add({
          all: false,
          partitions: [],
          createdTopics: [other],
          deletedTopics: [],
          brokers: [],
          configs: [],
        }),
      ),
    )
    image.topics.delete(other.id)
    rises(follow((changes) => changes.deletedTopics.set(other.id, 'other')))
  })

  test('name what has changed since a version, unless that is long ago or a snapshot was loaded', () => {
    using _ = overrideLimits({ recentTopicChanges: 2 })
    const { topics, follow } = view()
    const since = (version: number): string | undefined => {
      const names = topics.changedSince(version)
      return names === null ? undefined : [...names].join('')
    }
    const first = topics.version
    for (const name of 'abc') follow((changes) => changes.deletedTopics.set(name, name))
    expect([first - 1, first, first + 2, first + 3].map(since)).toEqual([undefined, 'abc', 'c', ''])
    follow((changes) => changes.deletedTopics.set('d', 'd'))
    expect([first + 3, first + 2, first + 1].map(since)).toEqual(['d', 'cd', undefined])
    follow((changes) => (changes.all = true))
    expect([first + 4, topics.version].map(since)).toEqual([undefined, ''])
  })
})
