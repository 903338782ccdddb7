import { ErrorCode } from '@millrace/base'
import { DescribeTopicPartitionsApi } from '@millrace/protocol'
import type { DescribeTopicPartitionsResponse } from '@millrace/protocol'
import { describe, expect, test, vi } from 'vitest'
import { harness } from '../harness.ts'
import type { Harness } from '../harness.ts'

describe('DescribeTopicPartitions', () => {
  const ask = (
    of: Harness,
    names: readonly string[],
    limit = 2000,
    cursor: { topicName: string; partitionIndex: number } | null = null,
  ): DescribeTopicPartitionsResponse =>
    of.connect().ask(DescribeTopicPartitionsApi, 0, {
      topics: names.map((name) => ({ name })),
      responsePartitionLimit: limit,
      cursor,
    })

  test('returns all partitions page by page, ordered by topic name, each once', () => {
    const of = harness()
    of.broker.topic('b', 3)
    of.broker.topic('a', 4)
    of.broker.topic('c', 1)
    for (const limit of [1, 2, 3, 5, 2000]) {
      const seen: string[] = []
      let cursor: DescribeTopicPartitionsResponse['nextCursor'] = null
      do {
        const page = ask(of, [], limit, cursor)
        const count = page.topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
        expect(count).toBeLessThanOrEqual(limit)
        for (const { name, partitions } of page.topics)
          for (const { partitionIndex } of partitions) seen.push(`${name}-${partitionIndex}`)
        cursor = page.nextCursor
      } while (cursor !== null)
      expect(seen).toEqual(['a-0', 'a-1', 'a-2', 'a-3', 'b-0', 'b-1', 'b-2', 'c-0'])
    }
  })

  test('sorts the topics once for all pages, and again when a topic has replaced another', () => {
    const of = harness()
    const { image } = of.broker
    const topics = ['c', 'a', 'b'].map((name) => image.addTopic(name, [{}]))
    const listings = vi.spyOn(image.topics, 'values')
    vi.spyOn(image, 'topicByName').mockImplementation(
      (name) => [...image.topics].find(([, topic]) => topic.name === name)?.[1] ?? null,
    )
    const from = (topicName: string): unknown => ask(of, [], 1, { topicName, partitionIndex: 0 }).topics[0]?.name
    expect(['', 'aa', 'c', 'd'].map(from)).toEqual(['a', 'b', 'c', undefined])
    image.index++
    expect(from('b')).toBe('b')
    expect(listings).toHaveBeenCalledTimes(1)
    image.topics.delete(topics[2]!.id)
    image.addTopic('bb', [{}])
    expect(from('b')).toBe('bb')
  })

  test('returns every requested topic, unknown ones with an error', () => {
    const of = harness()
    of.broker.image.addTopic('t', [{ elr: [2], lastKnownElr: [3], leader: -1 }])
    const { topics, nextCursor } = ask(of, ['t', 'nowhere', '..'])
    expect(topics.map(({ name, errorCode }) => [name, errorCode])).toEqual([
      ['..', ErrorCode.INVALID_TOPIC_EXCEPTION],
      ['nowhere', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
      ['t', 0],
    ])
    expect(topics[2]?.partitions[0]).toMatchObject({
      errorCode: 5,
      leaderId: -1,
      eligibleLeaderReplicas: [2],
      lastKnownElr: [3],
    })
    expect(nextCursor).toBeNull()
  })
})
