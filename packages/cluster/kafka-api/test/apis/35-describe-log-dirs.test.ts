import { ErrorCode } from '@millrace/base'
import { DescribeLogDirsApi, ProduceApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { batch, harness, produceRequest } from '../harness.ts'

describe('DescribeLogDirs', () => {
  test('returns the replicas and sizes of each directory, and the error of a failed one', () => {
    const { broker, connect } = harness()
    broker.topic('t', 2)
    const client = connect()
    client.ask(ProduceApi, 9, produceRequest('t', batch(['a'])))
    const size = batch(['a']).length
    const all = client.ask(DescribeLogDirsApi, 4, { topics: null })
    expect(all.results[0]).toMatchObject({
      errorCode: 0,
      logDir: '/data/a',
      usableBytes: 1000,
      topics: [
        {
          name: 't',
          partitions: [
            { partitionIndex: 0, partitionSize: size, offsetLag: 0, isFutureKey: false, remote: null },
            { partitionIndex: 1, partitionSize: 0 },
          ],
        },
      ],
    })
    expect(all.results[1]).toMatchObject({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR, topics: [] })
    const some = client.ask(DescribeLogDirsApi, 1, { topics: [{ topic: 't', partitions: [1] }] })
    expect(some.results[0]?.topics[0]?.partitions.map(({ partitionIndex }) => partitionIndex)).toEqual([1])
    expect(client.ask(DescribeLogDirsApi, 2, { topics: [] }).results[0]?.topics).toEqual([])
  })
  test('reports which directories are cordoned', () => {
    const { broker, connect } = harness()
    const client = connect()
    const cordoned = () =>
      client.ask(DescribeLogDirsApi, 5, { topics: null }).results.map(({ isCordoned }) => isCordoned)
    expect(cordoned()).toEqual([false, false])
    const directories = broker.replicas.directories().map((directory, at) => ({ ...directory, isCordoned: at === 0 }))
    broker.replicas.directories = () => directories
    expect(cordoned()).toEqual([true, false])
  })
})
