import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode } from '@millrace/base'
import {
  AddOffsetsToTxnApi,
  AddPartitionsToTxnApi,
  DescribeTransactionsApi,
  EndTxnApi,
  InitProducerIdApi,
  ListOffsetsApi,
  ProduceApi,
  TxnOffsetCommitApi,
} from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { action, type Action } from '../action.ts'
import type { Producer, Fixture, TopicName } from '../scene.ts'
import { COMMITTER, committerOf } from './offsets.ts'

const LONG_MS = 600_000
/** A transaction timeout that is short enough to wait for, but longer than a request takes. */
const SHORT_MS = 400

/** Which producer ID and epoch to send: the current, the previous or the first. */
const IDENTITY = ['present', 'present', 'present', 'present', 'present', 'present', 'before', 'first'] as const
const NOBODY: Producer = { producerId: -1, producerEpoch: -1, sequences: new Map() }

function producerOf({ producers }: Fixture, which: (typeof IDENTITY)[number]): Producer {
  return producers.at({ present: -1, before: -2, first: 0 }[which]) ?? producers[0] ?? NOBODY
}

function identityOf({ producerId, producerEpoch }: Producer) {
  return { producerId, producerEpoch }
}

function learn({ producers }: Fixture, answer: { errorCode: number; producerId: number; producerEpoch: number }): void {
  const { errorCode, producerId, producerEpoch } = answer
  const isKnown = producers.some((known) => known.producerId === producerId && known.producerEpoch === producerEpoch)
  if (errorCode === 0 && producerId >= 0 && !isKnown)
    producers.push({ producerId, producerEpoch, sequences: new Map() })
}

async function initProducer(fixture: Fixture, producer: Producer, transactionTimeoutMs = LONG_MS) {
  const { transactionalId } = fixture
  const request = { transactionalId, transactionTimeoutMs, ...identityOf(producer) }
  const answer = await fixture.ask(InitProducerIdApi, 5, request, { to: { transactionalId } })
  learn(fixture, answer)
  if (answer.errorCode === 0) fixture.timesOutSoon = transactionTimeoutMs === SHORT_MS
  return answer
}

/** Sends InitProducerId, either as a new instance or to bump an existing producer's epoch. */
const init = action({ id: ['none', 'none', ...IDENTITY] }, async (fixture, { id }) => {
  const isLate = id !== 'none' && producerOf(fixture, id) !== producerOf(fixture, 'present')
  // Do not send an InitProducerId with a stale identity while a transaction is open. Both systems reject the request,
  // but only Kafka also aborts the transaction, so their states would diverge.
  if (isLate && (await stateOf(fixture)) === 'Ongoing') return 'not sent during a transaction'
  return initProducer(fixture, id === 'none' ? NOBODY : producerOf(fixture, id))
})

const PARTITIONS = ['t/0', 't/0', 't/1', 'u/0'] as const

const addPartitions = action(
  { id: IDENTITY, partition: [...PARTITIONS, 'missing/0'], version: [3, 3, 1] },
  (fixture, { id, partition, version }) => {
    const { transactionalId } = fixture
    const [topic = '', index] = partition.split('/')
    const request = {
      transactions: [],
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerOf(fixture, id).producerId,
      v3AndBelowProducerEpoch: producerOf(fixture, id).producerEpoch,
      v3AndBelowTopics: [{ name: fixture.nameOf(topic), partitions: [Number(index)] }],
    }
    return fixture.ask(AddPartitionsToTxnApi, version, request, { to: { transactionalId } })
  },
)

/** Writes one record. From Produce v12 on, the leader adds the partition to the transaction. */
const produce = action(
  {
    id: IDENTITY,
    partition: PARTITIONS,
    version: [13, 12, 12, 12, 11, 9],
    sequence: ['next', 'next', 'next', 'next', 'next', 'last', 'skips one'],
  },
  async (fixture, { id, partition, version, sequence }) => {
    const producer = producerOf(fixture, id)
    if (producer === NOBODY) return 'has no id'
    const [topic, index] = partition.split('/') as [TopicName, string]
    const topicId = fixture.topics.get(topic)?.present ?? ''
    const key = `${topicId}/${index}`
    const next = producer.sequences.get(key) ?? 0
    const baseSequence = Math.max(next + { next: 0, last: -1, 'skips one': 1 }[sequence], 0)
    const record = { timestamp: Date.now(), key: null, value: Buffer.from('x') }
    const records = encodeBatch([record], { ...identityOf(producer), baseSequence, transactional: true })
    const topicData = [{ name: fixture.nameOf(topic), topicId, partitionData: [{ index: Number(index), records }] }]
    const request = { transactionalId: fixture.transactionalId, acks: -1, timeoutMs: 5000, topicData }
    const to = { topic: fixture.nameOf(topic), partition: Number(index) }
    const answer = await fixture.ask(ProduceApi, version, request, { to })
    if (answer.responses[0]?.partitionResponses[0]?.errorCode === 0 && baseSequence === next)
      producer.sequences.set(key, next + 1)
    return answer
  },
)

/** Sends EndTxn. From v5 on, each transaction has its own epoch. */
const end = action({ id: IDENTITY, version: [5, 5, 4, 1], commit: [true, false] }, async (fixture, chosen) => {
  const { transactionalId } = fixture
  const request = { transactionalId, ...identityOf(producerOf(fixture, chosen.id)), committed: chosen.commit }
  const answer = await fixture.ask(EndTxnApi, chosen.version, request, { to: { transactionalId } })
  learn(fixture, answer)
  if (answer.errorCode === 0) await endOfTransaction(fixture)
  return answer
})

const commitOffsets = action(
  {
    id: IDENTITY,
    version: [5, 5, 4, 3],
    adds: [true, true, true, false],
    who: COMMITTER,
    slot: [0, 1],
    offset: [3, 9],
  },
  async (fixture, { id, version, adds, who, slot, offset }) => {
    const { transactionalId, group: groupId } = fixture
    const producer = identityOf(producerOf(fixture, id))
    const transaction = { transactionalId, ...producer, groupId }
    const added =
      version < 5 && adds
        ? await fixture.ask(AddOffsetsToTxnApi, version, transaction, { to: { transactionalId } })
        : null
    const committer = committerOf(fixture, who, slot)
    const partition = { partitionIndex: 0, committedOffset: offset, committedLeaderEpoch: -1, committedMetadata: '' }
    const committed = await fixture.ask(TxnOffsetCommitApi, version, {
      ...transaction,
      generationId: committer.generation,
      memberId: committer.memberId,
      groupInstanceId: committer.groupInstanceId,
      topics: [{ name: fixture.nameOf('t'), partitions: [partition] }],
    })
    return { added, committed }
  },
)

/** Starts a transaction and lets it time out. */
const timeOut = action({ id: ['none', 'present'] }, async (fixture, { id }) => {
  const begun = await initProducer(fixture, id === 'none' ? NOBODY : producerOf(fixture, id), SHORT_MS)
  const { transactionalId } = fixture
  const added = await fixture.ask(
    AddPartitionsToTxnApi,
    3,
    {
      transactions: [],
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: begun.producerId,
      v3AndBelowProducerEpoch: begun.producerEpoch,
      v3AndBelowTopics: [{ name: fixture.nameOf('t'), partitions: [0] }],
    },
    { to: { transactionalId } },
  )
  return { begun, added }
})

/** Reads the end offsets for both isolation levels. */
const readEnds = action({}, async (fixture) => {
  const ends: Record<string, number> = {}
  for (const isolationLevel of [0, 1])
    for (const topic of ['t', 'u'] as const)
      for (const partitionIndex of topic === 't' ? [0, 1] : [0]) {
        const name = fixture.nameOf(topic)
        const partitions = [{ partitionIndex, currentLeaderEpoch: -1, timestamp: -1 }]
        const request = { replicaId: -1, isolationLevel, topics: [{ name, partitions }], timeoutMs: 0 }
        const answer = await fixture.ask(ListOffsetsApi, 5, request, { to: { topic: name, partition: partitionIndex } })
        const found = answer.topics[0]?.partitions[0]
        const key = `${topic}/${partitionIndex}${isolationLevel === 1 ? ' committed' : ''}`
        ends[key] = found?.errorCode === 0 ? found.offset : -(found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR)
      }
  return ends
})

export const TRANSACTIONS: Readonly<Record<string, Action>> = {
  initProducer: init,
  addPartitions: untilTimeout(addPartitions),
  produce: untilTimeout(produce),
  endTransaction: end,
  commitOffsetsInTransaction: untilTimeout(commitOffsets),
  timeOut: untilTimeout(timeOut),
  readEnds,
}

/**
 * Wraps an action so that, if the open transaction has a short timeout, the action waits for that transaction to time
 * out. The next response then does not depend on timing.
 */
function untilTimeout({ choices, waits, play }: Action): Action {
  const playToEnd: Action['play'] = async (fixture, chosen) => {
    const answer = await play(fixture, chosen)
    if (fixture.timesOutSoon) await endOfTransaction(fixture, ['Ongoing'])
    return answer
  }
  return { choices, waits, play: playToEnd }
}

/**
 * Waits until the markers are written. Until then the system responds to many requests with CONCURRENT_TRANSACTIONS.
 */
async function endOfTransaction(fixture: Fixture, open: readonly string[] = []): Promise<void> {
  for (;;) {
    const state = await stateOf(fixture)
    if (!state.startsWith('Prepare') && !open.includes(state)) return
    await sleep(5)
  }
}

async function stateOf(fixture: Fixture): Promise<string> {
  const { transactionalId } = fixture
  const request = { transactionalIds: [transactionalId] }
  const answer = await fixture.ask(DescribeTransactionsApi, 0, request, { to: { transactionalId } })
  return answer.transactionStates[0]?.transactionState ?? ''
}
