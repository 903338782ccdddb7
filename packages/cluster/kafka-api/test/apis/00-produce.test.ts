import { ErrorCode, overrideLimits } from '@millrace/base'
import type { TopicImage } from '@millrace/metadata'
import { ApiVersionsApi, ProduceApi } from '@millrace/protocol'
import type { ProduceResponse } from '@millrace/protocol'
import { crcMatches, isLogAppendTime, maxTimestamp, recordCount } from '@millrace/records'
import { describe, expect, test } from 'vitest'
import { idOf } from '../fake-image.ts'
import type { FakeReplica } from '../fake-replica.ts'
import { batch, harness, NOW, produce, producedPartition, produceRequest, setTopicSetting } from '../harness.ts'

describe('Produce', () => {
  test.each([3, 4, 5, 6, 7, 8, 9, 10, 11, 12])(
    'in version %i appends the batch unchanged and returns its offset',
    (version) => {
      const { broker, connect } = harness()
      const [replica] = broker.topic('t')
      const client = connect()
      const sent = batch(['a', 'b'])
      expect(produce(client, sent, { version })).toMatchObject({ errorCode: 0, baseOffset: 0, logAppendTimeMs: -1 })
      expect(produce(client, batch(['c']), { version })).toMatchObject({ errorCode: 0, baseOffset: 2 })
      expect(replica?.batches.map((stored) => recordCount(stored, 0))).toEqual([2, 1])
      // The broker changes only the base offset and the leader epoch, which are in the first 16 bytes.
      expect(Buffer.from(replica?.batches[0] as Uint8Array).subarray(16)).toEqual(Buffer.from(sent).subarray(16))
    },
  )

  test('with acks=1 times out after 30 s at the earliest if the disk hangs', () => {
    const { world, broker, connect } = harness()
    for (const replica of broker.topic('t')) replica.append = () => {}
    const client = connect()
    client.send(ProduceApi, 9, produceRequest('t', batch(['a']), { acks: 1, timeoutMs: 0 }))
    world.time.pass(29_000)
    expect(client.receive()).toEqual([])
    world.time.pass(2_000)
    expect(producedPartition(client.receive()[0]?.value as ProduceResponse).errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
  })

  test('does not copy the batch', () => {
    const { broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    const frame = client.frame(ProduceApi, 9, produceRequest('t', batch(['a'])))
    client.end.send(frame)
    expect(replica?.batches[0]?.buffer).toBe(frame.buffer)
  })

  test.each([
    ['reuses the memory of a large request whose batch is written', false, null, 1],
    ['does not reuse it while the batch is staged', true, null, 2],
    ['does not reuse that of a transactional producer', false, 'id', 2],
  ])('%s', (_name, hasStaged, transactionalId, buffers) => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t') as [FakeReplica]
    replica.hasStaged = hasStaged
    const client = connect()
    for (const letter of 'ab') {
      const request = { ...produceRequest('t', batch([letter.repeat(100_000)])), transactionalId }
      const frame = client.frame(ProduceApi, 9, request)
      client.end.send(frame.subarray(0, 1_000), frame.subarray(1_000))
      world.time.pass(1)
    }
    expect([replica.batches.length, new Set(replica.batches.map(({ buffer }) => buffer)).size]).toEqual([2, buffers])
  })

  test('reuses the memory of a request that has waited for the disk once its batch is written', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t') as [FakeReplica]
    const behind: (() => void)[] = (replica.behind = [])
    const client = connect()
    const send = (): unknown => {
      const frame = client.frame(ProduceApi, 9, produceRequest('t', batch(['a'.repeat(100_000)])))
      client.end.send(frame.subarray(0, 1_000), frame.subarray(1_000))
      world.time.pass(1)
      return replica.batches.at(-1)?.buffer
    }
    const buffers = new Set([send(), send()])
    for (const drained of behind.splice(0)) drained()
    expect([buffers.size, buffers.has(send())]).toEqual([2, true])
  })

  describe('lets others be served while it checks many records', () => {
    /** Creates a node on which validating each partition takes five milliseconds. */
    const slow = () => {
      const node = harness()
      const replicas = node.broker.topic('t', 10)
      const { find } = node.broker.replicas
      node.broker.replicas.find = (topic, partition) => {
        node.world.time.sleep(5)
        return find(topic, partition)
      }
      const partitionData = replicas.map(({ partition: index }) => ({ index, records: batch(['a']) }))
      const request = (acks: number) => {
        const { topicData, ...rest } = produceRequest('t', null, { acks })
        return { ...rest, topicData: topicData.map((topic) => ({ ...topic, partitionData })) }
      }
      return { ...node, replicas, request, appended: () => replicas.map(({ batches }) => batches.length) }
    }
    const of = (count: number) => Array.from({ length: 10 }, () => count)

    test('and appends the batches of several requests in their order', () => {
      const { world, connect, request, appended } = slow()
      const client = connect()
      client.end.send(Buffer.concat([1, 2].map(() => client.frame(ProduceApi as never, 9, request(-1) as never))))
      expect(appended()).toEqual(of(0))
      expect(
        connect().ask(ApiVersionsApi, 3, { clientSoftwareName: 'a', clientSoftwareVersion: '1' }, 5).errorCode,
      ).toBe(0)
      expect(appended()).toEqual(of(0))
      world.time.pass(200)
      const answers = client.receive().map(({ value }) => (value as ProduceResponse).responses[0]?.partitionResponses)
      expect(answers.map((all) => all?.map(({ baseOffset }) => baseOffset))).toEqual([of(0), of(1)])
    })

    test('and still appends the batches of a client that has disconnected', () => {
      const { world, connect, request, appended } = slow()
      const client = connect()
      client.send(ProduceApi, 9, request(0))
      client.end.hangUp()
      expect(appended()).toEqual(of(0))
      world.time.pass(200)
      expect(appended()).toEqual(of(1))
    })
  })

  test('returns the topics and partitions in the order of the request, each with its own error', () => {
    const { broker, connect } = harness()
    broker.topic('t', 2)
    broker.image.addTopic('elsewhere', [{ leader: 2 }])
    const client = connect()
    const data = (index: number) => ({ index, records: batch(['x']) })
    const answer = client.ask(ProduceApi, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 1000,
      topicData: [
        { name: 't', topicId: idOf('t'), partitionData: [data(1), data(7), data(0)] },
        { name: 'nowhere', topicId: idOf('nowhere'), partitionData: [data(0)] },
        { name: 'elsewhere', topicId: idOf('elsewhere'), partitionData: [data(0)] },
      ],
    })
    expect(
      answer.responses.map(({ name, partitionResponses }) => [
        name,
        partitionResponses.map(({ index, errorCode }) => [index, errorCode]),
      ]),
    ).toEqual([
      [
        't',
        [
          [1, 0],
          [7, 3],
          [0, 0],
        ],
      ],
      ['nowhere', [[0, 3]]],
      ['elsewhere', [[0, 6]]],
    ])
  })

  test('without topics returns no topics', () => {
    const { connect } = harness()
    const answer = connect().ask(ProduceApi, 9, { transactionalId: null, acks: 1, timeoutMs: 0, topicData: [] })
    expect(answer.responses).toEqual([])
  })

  test.each([-2, 2, 32767])('with acks=%i is INVALID_REQUIRED_ACKS and appends nothing', (acks) => {
    const { broker, connect } = harness()
    const [replica] = broker.topic('t')
    expect(produce(connect(), batch(['a']), { acks }).errorCode).toBe(ErrorCode.INVALID_REQUIRED_ACKS)
    expect(replica?.batches).toEqual([])
  })

  test('with acks=all waits for the high watermark', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    if (replica === undefined) throw new Error('no replica')
    replica.hasNoFollowers = false
    const client = connect()
    client.send(ProduceApi, 9, produceRequest('t', batch(['a']), { timeoutMs: 30_000 }))
    world.time.pass(1000)
    expect(client.receive()).toEqual([])
    replica.replicate()
    expect(client.receive()).toHaveLength(1)
    world.time.pass(60_000)
    expect(client.receive()).toEqual([])
  })

  test('with acks=all is REQUEST_TIMED_OUT for partitions that are not replicated in time, and keeps their batches', () => {
    const { world, broker, connect } = harness()
    const [fast, slow] = broker.topic('t', 2)
    if (slow !== undefined) slow.hasNoFollowers = false
    const client = connect()
    client.send(ProduceApi, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 200,
      topicData: [
        { name: 't', topicId: idOf('t'), partitionData: [0, 1].map((index) => ({ index, records: batch(['x']) })) },
      ],
    })
    world.time.pass(190)
    expect(client.receive()).toEqual([])
    world.time.pass(30)
    const [answer] = client.receive()
    const errors = (answer?.value as ProduceResponse | undefined)?.responses[0]?.partitionResponses.map(
      ({ errorCode }) => errorCode,
    )
    expect(errors).toEqual([ErrorCode.NONE, ErrorCode.REQUEST_TIMED_OUT])
    expect([fast?.endOffset, slow?.endOffset]).toEqual([1, 1])
    // Replication after the timeout sends no second response.
    slow?.replicate()
    expect(client.receive()).toEqual([])
  })

  test('with acks=0 has no response, and the next request has one', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    client.send(ProduceApi, 9, produceRequest('t', batch(['a']), { acks: 0 }))
    client.forgetFirst()
    world.time.turn()
    expect(client.end.receivedBytes).toBe(0)
    expect(replica?.endOffset).toBe(1)
    expect(produce(client, batch(['b'])).baseOffset).toBe(1)
  })

  test('with acks=0 is held back while the disk does not keep up', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    const behind: (() => void)[] = []
    Object.assign(replica as object, { behind })
    for (let i = 0; i < 200; i++) client.send(ProduceApi, 9, produceRequest('t', batch(['a']), { acks: 0 }))
    world.time.turn()
    // The connection stops at its limit of 64 pending requests.
    expect(replica?.endOffset).toBe(64)
    Object.assign(replica as object, { behind: null })
    for (const done of behind) done()
    for (let i = 0; i < 4; i++) {
      world.time.pass(0)
      client.end.deliver()
    }
    expect(replica?.endOffset).toBe(200)
  })

  test('with acks=0 is held back while the coordinator confirms its transaction', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t') as [FakeReplica]
    const confirmed: (() => void)[] = []
    const { append } = replica.transactions
    replica.transactions.append = (...batchOfTransaction) => void confirmed.push(() => append(...batchOfTransaction))
    const client = connect()
    const records = batch(['a'], { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true })
    for (let i = 0; i < 200; i++)
      client.send(ProduceApi, 9, produceRequest('t', records, { acks: 0, transactionalId: 'tx' }))
    const go = (): void => {
      for (let i = 0; i < 4; i++) {
        world.time.pass(0)
        client.end.deliver()
      }
    }
    go()
    expect(confirmed).toHaveLength(64)
    for (const confirm of confirmed.slice()) confirm()
    go()
    expect(confirmed).toHaveLength(128)
    expect(client.end.receivedBytes).toBe(0)
  })

  test.each(['before the append', 'after the append'])('with acks=0 closes the connection when it fails %s', (when) => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    if (replica !== undefined) replica.appendError = ErrorCode.NOT_LEADER_OR_FOLLOWER
    const client = connect()
    const topic = when === 'before the append' ? 'nowhere' : 't'
    client.send(ProduceApi, 9, produceRequest(topic, batch(['a']), { acks: 0 }))
    world.time.pass(5)
    expect(client.end.receivedBytes).toBe(0)
    expect(client.end.closedByServer).toBe(true)
  })

  test('returns record errors and messages only from version 8 on', () => {
    const of = harness()
    of.broker.topic('t')
    setTopicSetting(of, 'cleanup.policy', 'compact')
    const refused = produce(of.connect(), batch(['a'], { key: null }), { version: 7 })
    expect(refused).toMatchObject({ errorCode: ErrorCode.INVALID_RECORD, recordErrors: [], errorMessage: null })
  })

  test('to a topic with LogAppendTime sets the timestamp, updates the CRC and returns the timestamp', () => {
    const of = harness()
    const [replica] = of.broker.topic('t')
    setTopicSetting(of, 'message.timestamp.type', 'LogAppendTime')
    if (replica !== undefined) replica.logAppendTime = true
    of.world.time.pass(5000)
    expect(produce(of.connect(), batch(['a']))).toMatchObject({ errorCode: 0, logAppendTimeMs: NOW + 5000 })
    const stored = replica?.batches[0] as Uint8Array
    expect(isLogAppendTime(stored, 0)).toBe(true)
    expect(maxTimestamp(stored, 0)).toBe(NOW + 5000)
    expect(crcMatches(stored, 0)).toBe(true)
  })

  test('to an internal topic is accepted only from the client id __admin_client', () => {
    const { broker, connect } = harness()
    broker.topic('__consumer_offsets')
    const client = connect()
    const topic = '__consumer_offsets'
    expect(produce(client, batch(['a']), { topic }).errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
    client.clientId = '__admin_client'
    expect(produce(client, batch(['a']), { topic }).errorCode).toBe(ErrorCode.NONE)
  })

  test.each(['a/b', '..', '\u0000', 'x'.repeat(250), '__proto__', 'constructor', ''])(
    'to a topic named %j is UNKNOWN_TOPIC_OR_PARTITION',
    (topic) => {
      const { broker, connect } = harness()
      broker.topic('t')
      expect(produce(connect(), batch(['a']), { topic }).errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    },
  )

  test('to a broker that is not the leader returns the leader and its address from version 10 on', () => {
    const { broker, connect } = harness()
    broker.image.addBroker(2)
    broker.image.addTopic('moved', [{ leader: 2, leaderEpoch: 9 }])
    const client = connect()
    const answer = client.ask(ProduceApi, 10, produceRequest('moved', batch(['a'])))
    expect(producedPartition(answer)).toMatchObject({ errorCode: 6, currentLeader: { leaderId: 2, leaderEpoch: 9 } })
    expect(answer.nodeEndpoints).toEqual([{ nodeId: 2, host: 'host-2', port: 9092, rack: 'rack-2' }])
    const older = client.ask(ProduceApi, 9, produceRequest('moved', batch(['a'])))
    expect(producedPartition(older)).toMatchObject({ errorCode: 6, currentLeader: { leaderId: -1 } })
    expect(older.nodeEndpoints).toEqual([])
  })

  test('to a failed disk is KAFKA_STORAGE_ERROR from version 4 on', () => {
    const { broker, connect } = harness()
    const [replica] = broker.topic('t')
    if (replica !== undefined) replica.appendError = ErrorCode.KAFKA_STORAGE_ERROR
    const client = connect()
    expect(produce(client, batch(['a']), { version: 3 }).errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    expect(produce(client, batch(['a']), { version: 4 }).errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
  })
})

describe('Produce with topic ids', () => {
  test('appends to the topic with the id, and returns UNKNOWN_TOPIC_ID for an unknown one', () => {
    const { broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    const [known] = client.ask(ProduceApi, 13, produceRequest('t', batch(['a']))).responses
    expect(known).toMatchObject({ name: '', topicId: idOf('t'), partitionResponses: [{ errorCode: 0, baseOffset: 0 }] })
    expect(replica?.batches).toHaveLength(1)
    const [unknown] = client.ask(ProduceApi, 13, produceRequest('nowhere', batch(['a']))).responses
    expect(unknown).toMatchObject({
      topicId: idOf('nowhere'),
      partitionResponses: [{ errorCode: ErrorCode.UNKNOWN_TOPIC_ID }],
    })
    const [index] = client.ask(ProduceApi, 13, produceRequest('t', batch(['a']), { index: 7 })).responses
    expect(index?.partitionResponses[0]?.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })

  test('does not append to a recreated topic after waiting behind another request', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    // Force decompression onto another thread.
    using _ = overrideLimits({ syncCompressedBytes: 0 })
    client.send(ProduceApi, 13, produceRequest('t', batch(['x'.repeat(300_000)], { codec: 'gzip' })))
    client.send(ProduceApi, 13, produceRequest('t', batch(['a'])))
    const { topics } = broker.image
    const topic = topics.get(idOf('t')) as TopicImage
    topics.delete(topic.id)
    topics.set(idOf('next'), { ...topic, id: idOf('next') })
    world.time.pass(1000)
    const errors = client.receive().map(({ value }) => producedPartition(value as ProduceResponse).errorCode)
    expect(errors).toEqual([ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_ID])
    expect(replica?.batches).toHaveLength(1)
  })
})
