import { ErrorCode } from '@millrace/base'
import { DescribeProducersApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { harness } from '../harness.ts'
import type { FakeReplica } from '../fake-replica.ts'

const PRODUCER = {
  producerId: 7,
  producerEpoch: 2,
  lastSequence: 41,
  lastTimestamp: 1_700_000_000_000,
  coordinatorEpoch: -1,
  txnStartOffset: -1,
  batches: [],
}

test('DescribeProducers returns the producers of each partition once', () => {
  const { broker, connect } = harness()
  const [first] = broker.topic('t', 2) as [FakeReplica]
  first.producers = [PRODUCER]
  const topics = [[0, 1, 0], [1]].map((partitionIndexes) => ({ name: 't', partitionIndexes }))
  expect(connect().ask(DescribeProducersApi, 0, { topics }).topics).toEqual([
    {
      name: 't',
      partitions: [
        {
          partitionIndex: 0,
          errorCode: 0,
          errorMessage: null,
          activeProducers: [
            {
              producerId: 7,
              producerEpoch: 2,
              lastSequence: 41,
              lastTimestamp: 1_700_000_000_000,
              coordinatorEpoch: -1,
              currentTxnStartOffset: -1,
            },
          ],
        },
        { partitionIndex: 1, errorCode: 0, errorMessage: null, activeProducers: [] },
      ],
    },
  ])
})

test('DescribeProducers returns an error for followers, partitions of other brokers and unknown topics', () => {
  const { broker, connect } = harness()
  const [follower] = broker.topic('t') as [FakeReplica]
  follower.error = ErrorCode.NOT_LEADER_OR_FOLLOWER
  broker.image.addTopic('elsewhere', [{}])
  const topics = ['t', 'elsewhere', 'none'].map((name) => ({ name, partitionIndexes: [0] }))
  const answer = connect().ask(DescribeProducersApi, 0, { topics })
  expect(answer.topics.map(({ partitions }) => partitions[0]?.errorCode)).toEqual([
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ])
})

test('DescribeProducers lists at most 10,000 producers of a partition, and says so', () => {
  const { broker, connect } = harness()
  const [replica] = broker.topic('t') as [FakeReplica]
  replica.producers = Array.from({ length: 10_001 }, () => PRODUCER)
  const { topics } = connect().ask(DescribeProducersApi, 0, { topics: [{ name: 't', partitionIndexes: [0] }] })
  const { errorCode, errorMessage, activeProducers } = topics[0]!.partitions[0]!
  expect([errorCode, activeProducers.length]).toEqual([ErrorCode.NONE, 10_000])
  expect(errorMessage).toContain('more than 10000 producers')
})
